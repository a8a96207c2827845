//! The text of a pod's `/etc/hosts`. Tools know by its first line that the node manages it.

use skep_api::{
    Pod,
    stack::{CONTAINER_OPTIONS, NetworkOptions, STACK},
};

use super::{names::hostname, unconnected::full_hostname};

const LOOPBACK: &str = "127.0.0.1\tlocalhost\n::1\tlocalhost ip6-localhost ip6-loopback\n\
    fe00::0\tip6-localnet\nfe00::0\tip6-mcastprefix\nfe00::1\tip6-allnodes\nfe00::2\tip6-allrouters\n";

/// Also for Compose, whose health checks often are `wget localhost`: busybox would try `::1` alone.
const IPV4_LOOPBACK: &str = "127.0.0.1\tlocalhost\n::1\tip6-localhost ip6-loopback\n";

/// For a pod with a network of its own. `domain` is the cluster's, where its names are answered.
pub fn hosts_file(pod: &Pod, addresses: &[String], domain: Option<&str>, has_ipv6_loopback: bool) -> String {
    let name = hostname(pod);
    let stated = NetworkOptions::of(&pod.metadata).unwrap_or_default().domain;
    let (full, short) = match name.split_once('.') {
        _ if !stated.is_empty() => (Some(format!("{name}.{stated}")), name.as_str()),
        Some((short, _)) if short.eq_ignore_ascii_case(&pod.spec.hostname) => (Some(name.clone()), short),
        _ => (
            domain.and_then(|domain| full_hostname(pod, domain)),
            name.as_str(),
        ),
    };
    let names: Vec<String> = full.into_iter().chain([short.to_owned()]).collect();
    let is_compose =
        pod.metadata.labels.contains_key(STACK) || pod.metadata.annotations.contains_key(CONTAINER_OPTIONS);
    let has_ipv6 = has_ipv6_loopback || addresses.iter().any(|address| address.contains(':'));
    let loopback = if is_compose || !has_ipv6 {
        IPV4_LOOPBACK
    } else {
        LOOPBACK
    };
    let own: String = addresses.iter().map(|address| line(address, &names)).collect();
    format!(
        "# Kubernetes-managed hosts file.\n{loopback}{own}{}",
        aliases(pod)
    )
}

/// For a pod on the node's network, from the text of the node's file.
pub fn hosts_file_of_node(pod: &Pod, of_node: &str) -> String {
    format!(
        "# Kubernetes-managed hosts file (host network).\n{of_node}{}",
        aliases(pod)
    )
}

fn aliases(pod: &Pod) -> String {
    if pod.spec.host_aliases.is_empty() {
        return String::new();
    }
    let aliases = pod.spec.host_aliases.iter();
    let lines: String = aliases.map(|alias| line(&alias.ip, &alias.hostnames)).collect();
    format!("\n# Entries added by HostAliases.\n{lines}")
}

/// The first name is the canonical one.
fn line(address: &str, names: &[String]) -> String {
    format!("{address}\t{}\n", names.join("\t"))
}
