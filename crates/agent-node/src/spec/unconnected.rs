//! Host name and DNS settings for a container that the agent, not the engine, connects.

use std::net::Ipv4Addr;

use skep_agent_runtime::{ContainerSpec, NetworkMode};
use skep_api::Pod;
use skep_net_plan::names::ResolvConf;

use super::{OwnNetwork, SpecError, names::hostname};

/// Longest host name the kernel takes.
const HOSTNAME_MAX: usize = 64;

/// Sets the pod's DNS configuration and host name.
pub(super) fn apply(
    spec: &mut ContainerSpec,
    pod: &Pod,
    address: Option<Ipv4Addr>,
    own: OwnNetwork<'_>,
) -> Result<(), SpecError> {
    spec.dns = dns(own.dns);
    let (NetworkMode::None, Some(address)) = (&spec.network, address) else {
        return Ok(());
    };
    let short = hostname(pod);
    let full = full_hostname(pod, own.domain);
    // The engine writes no line for a container that it connects to nothing.
    let names = full.iter().chain([&short]).cloned().collect::<Vec<_>>();
    spec.extra_hosts
        .insert(0, format!("{}:{address}", names.join(" ")));
    spec.hostname = full
        .filter(|_| pod.spec.set_hostname_as_fqdn == Some(true))
        .unwrap_or(short);
    if spec.hostname.len() > HOSTNAME_MAX {
        return Err(SpecError::LongHostname(spec.hostname.clone()));
    }
    Ok(())
}

/// In the engine's terms.
fn dns(conf: &ResolvConf) -> (Vec<String>, Vec<String>, Vec<String>) {
    let ResolvConf {
        nameservers,
        searches,
        options,
    } = conf.clone();
    // A lone dot keeps the engine from adding the node's domains.
    let searches = if searches.is_empty() {
        vec![".".to_owned()]
    } else {
        searches
    };
    (nameservers, searches, options)
}

/// The name that the pod's headless service gives it; `None` where it names none.
pub(super) fn full_hostname(pod: &Pod, domain: &str) -> Option<String> {
    let subdomain = &pod.spec.subdomain;
    let namespace = &pod.metadata.namespace;
    let full = || format!("{}.{subdomain}.{namespace}.svc.{domain}", hostname(pod));
    (!subdomain.is_empty() && pod.spec.hostname_override.is_none()).then(full)
}
