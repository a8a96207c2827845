//! Puts the interfaces of pods into firewalld's zone `trusted`: other zones reject forwarded packets, which an accept in another
//! table cannot overrule. Interfaces are trusted instead of addresses, which other machines could forge. Only the runtime
//! configuration changes.
//!
//! Failures are logged, not returned: the table may be a leftover, or the administrator has chosen another zone.

use std::{io, process::Command};

use nix::sys::socket::SockProtocol;
use skep_net_plan::links::INTERFACE_PREFIX;

use crate::{filter::has_chain, netlink::Socket};

pub(crate) const TABLE: &str = "firewalld";
pub(crate) const CHAIN: &str = "filter_FORWARD";

/// The exit code of `firewall-cmd` for an interface that belongs to another zone.
const ZONE_CONFLICT: i32 = 18;

/// Trusts the interfaces of all owners, including their VXLAN devices.
pub(crate) fn trust() {
    if let Err(error) = change("add") {
        tracing::warn!("firewalld may reject the packets of pods: {error}");
    }
}

/// Undoes [`trust`].
pub(crate) fn withdraw() {
    if let Err(error) = change("remove") {
        tracing::warn!("firewalld may trust the interfaces of pods until it restarts: {error}");
    }
}

fn change(verb: &str) -> io::Result<()> {
    // The daemon also answers programs of other network namespaces, whose packets it does not filter.
    let mut socket = Socket::open(SockProtocol::NetlinkNetFilter)?;
    if !has_chain(&mut socket, libc::NFPROTO_INET, TABLE, CHAIN)? {
        return Ok(());
    }
    let arguments = [
        "--zone=trusted",
        &format!("--{verb}-interface={INTERFACE_PREFIX}+"),
    ];
    let cause = match Command::new("firewall-cmd").args(arguments).output() {
        Ok(output) if matches!(output.status.code(), Some(0 | ZONE_CONFLICT)) => return Ok(()),
        Ok(output) => String::from_utf8_lossy(&output.stderr).trim().to_owned(),
        Err(error) => error.to_string(),
    };
    Err(io::Error::other(format!(
        "`firewall-cmd {}` failed: {cause}",
        arguments.join(" ")
    )))
}
