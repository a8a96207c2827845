//! Checks the cluster's DNS configuration, and points the authors of CoreDNS' ConfigMaps to it.

use skep_api::Object;
use skep_net_plan::dns_config::DnsConfig;

use crate::review::{Outcome, Review};

pub(crate) fn check(_: &Review<'_>, object: &Object) -> Outcome {
    let Object::ConfigMap(map) = object else {
        return Ok(Vec::new());
    };
    let meta = &map.metadata;
    let keys = || DnsConfig::KEYS.join(", ");
    if matches!(meta.name.as_str(), "coredns" | "coredns-custom")
        && meta.namespace == DnsConfig::key().namespace
    {
        return Ok(vec![format!(
            "skep's resolver reads no Corefile, but the keys {} of the ConfigMap {}",
            keys(),
            DnsConfig::key()
        )]);
    }
    if !DnsConfig::is_named(meta) || meta.is_deleting() {
        return Ok(Vec::new());
    }
    DnsConfig::of(map).map_err(|error| vec![error])?;
    let unknown = map
        .data
        .keys()
        .filter(|key| !DnsConfig::KEYS.contains(&key.as_str()));
    Ok(unknown
        .map(|key| format!("data[{key}]: has no effect; the keys are {}", keys()))
        .collect())
}
