//! Tells one boot of the machine from another.

use std::{fs, sync::LazyLock};

/// The kernel's random id of this boot; empty without `/proc`.
pub fn boot_id() -> &'static str {
    static ID: LazyLock<String> =
        LazyLock::new(|| fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default());
    ID.trim()
}
