//! The sysctls that switch IPv6 and its forwarding on.

use std::{fs, path::Path};

use crate::{Error, error::OperationContext, links::networks::is_virtual, settings};

pub(crate) const INTERFACES: &str = "/proc/sys/net/ipv6/conf";

/// Switches forwarding on. A forwarding machine ignores router advertisements unless `accept_ra` is 2, and would lose its
/// addresses and default route.
pub(crate) fn forward() -> Result<(), Error> {
    let has = |interface: &str, name: &str, value: &str| {
        let file = Path::new(INTERFACES).join(interface).join(name);
        fs::read_to_string(file).is_ok_and(|there| there.trim() == value)
    };
    if has("all", "forwarding", "1") {
        return Ok(());
    }
    for entry in fs::read_dir(INTERFACES)
        .doing("list the interfaces with IPv6")?
        .flatten()
    {
        let name = entry.file_name().to_string_lossy().into_owned();
        let is_own = !is_virtual(&name) && !name.starts_with("veth") && !["all", "default"].contains(&&*name);
        if is_own && has(&name, "accept_ra", "1") {
            settings::set_ipv6(&name, "accept_ra", "2")?;
        }
    }
    settings::set_ipv6("all", "forwarding", "1")
}

/// Switches IPv6 on for one of the node's own interfaces, without a link-local address.
pub(crate) fn enable(interface: &str) -> Result<(), Error> {
    const NO_ADDRESS: &str = "1";
    settings::set_ipv6(interface, "addr_gen_mode", NO_ADDRESS)?;
    settings::set_ipv6(interface, "accept_ra", "0")?;
    settings::set_ipv6(interface, "disable_ipv6", "0")
}

/// Switches it off, with the interface's routes and neighbours: a link-local address would be a way past all rules.
pub(crate) fn disable(interface: &str) -> Result<(), Error> {
    settings::set_ipv6(interface, "disable_ipv6", "1")
}
