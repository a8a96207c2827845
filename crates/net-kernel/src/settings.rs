//! Network sysctls, in the network namespace of the caller.

use std::{fs, io, num::NonZero, path::Path, thread};

use crate::{Error, error::OperationContext};

const HOUR_SECONDS: usize = 3600;

/// Sets the sysctls that the pod network needs; those of conntrack are kube-proxy's defaults.
pub(crate) fn apply() -> Result<(), Error> {
    set("ipv4/ip_forward", "1")?;
    // Packets that conntrack considers invalid bypass NAT, and the client would reset its connection.
    set("netfilter/nf_conntrack_tcp_be_liberal", "1")?;
    // NAT ends with the entry. The kernel's 60 s lose a late answer to a client that has closed its sending side.
    raise(&conntrack("tcp_timeout_close_wait"), HOUR_SECONDS)?;
    raise(&conntrack("tcp_timeout_established"), 24 * HOUR_SECONDS)?;
    raise_connections()
}

/// False if the kernel is known not to forward IPv4.
pub(crate) fn is_forwarding() -> bool {
    !fs::read_to_string("/proc/sys/net/ipv4/ip_forward").is_ok_and(|value| value.trim() == "0")
}

/// Raises the size of the conntrack table: when it is full, the kernel drops packets of all pods.
fn raise_connections() -> Result<(), Error> {
    const FOR_EACH_CORE: usize = 32 << 10;
    const LEAST: usize = 128 << 10;
    const FOR_EACH_BUCKET: usize = 4;
    let cores = thread::available_parallelism().map_or(1, NonZero::get);
    let wanted = LEAST.max(cores * FOR_EACH_CORE);
    raise(&conntrack("max"), wanted)?;
    raise(&conntrack("buckets"), wanted / FOR_EACH_BUCKET)
}

/// Raises the limits of the neighbour tables, which all network namespaces share. The permanent entries of pods do not count
/// against the default of 1,024, but those for the multicast groups of their interfaces do.
pub(crate) fn raise_neighbours() -> Result<(), Error> {
    const ENTRIES: usize = 16 << 10;
    ["ipv4", "ipv6"].into_iter().try_for_each(|family| {
        raise(&format!("{family}/neigh/default/gc_thresh3"), ENTRIES)?;
        raise(&format!("{family}/neigh/default/gc_thresh2"), ENTRIES / 2)
    })
}

fn conntrack(name: &str) -> String {
    format!("netfilter/nf_conntrack_{name}")
}

/// Sets a sysctl unless it is at least that already, or the kernel does not have it.
fn raise(name: &str, least: usize) -> Result<(), Error> {
    let file = Path::new("/proc/sys/net").join(name);
    let there = fs::read_to_string(&file)
        .ok()
        .and_then(|there| there.trim().parse().ok());
    if there.is_none_or(|there: usize| there >= least) {
        return Ok(());
    }
    match fs::write(file, least.to_string()) {
        // Only the machine's own namespace may change the table's size, for all.
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Ok(()),
        written => written.doing(format_args!("set net.{} to {least}", name.replace('/', "."))),
    }
}

/// Sets an IPv6 setting of an interface.
pub(crate) fn set_ipv6(interface: &str, name: &str, value: &str) -> Result<(), Error> {
    set(&format!("ipv6/conf/{interface}/{name}"), value)
}

/// Invalidates the routes that sockets and tunnels have cached.
pub(crate) fn flush_route_cache() -> Result<(), Error> {
    fs::write("/proc/sys/net/ipv4/route/flush", "1").doing("flush the route cache")
}

/// Writes a sysctl if its value differs, as some reset others when written. Ignores sysctls that the kernel does not have.
fn set(name: &str, value: &str) -> Result<(), Error> {
    let file = Path::new("/proc/sys/net").join(name);
    let doing = || format!("set net.{} to {value}", name.replace('/', "."));
    match fs::read_to_string(&file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        found if found.as_ref().is_ok_and(|found| found.trim() == value) => Ok(()),
        _ => fs::write(file, value).doing(doing()),
    }
}
