//! Warnings about amounts of resources.

use crate::{Quantity, ResourceList, path::Path};

/// The most warnings that are returned for one document.
pub(super) const WARNINGS_MAX: usize = 200;

/// Warns of fractions of a byte: `512m` of memory is half a byte, as `m` means thousandths.
pub(crate) fn parts_of_bytes(amounts: &ResourceList, path: &Path<'_>, warnings: &mut Vec<String>) {
    for (name, amount) in amounts {
        let bytes = name
            .strip_prefix("requests.")
            .or_else(|| name.strip_prefix("limits."))
            .unwrap_or(name);
        let counts_bytes = matches!(bytes, "memory" | "ephemeral-storage") || bytes.starts_with("hugepages-");
        if counts_bytes {
            part_of_a_byte(amount, &path.key(name), warnings);
        }
    }
}

pub(super) fn part_of_a_byte(amount: &Quantity, path: &Path<'_>, warnings: &mut Vec<String>) {
    if !amount.is_whole() && warnings.len() < WARNINGS_MAX {
        let meant = amount.to_string().replace('m', "Mi");
        warnings.push(format!(
            "{path}: {amount} is a part of a byte, as `m` stands for thousandths; write for example {meant}"
        ));
    }
}
