//! The warnings of `skep status` about privileges, ports and routes.

use skep_admission::privileges;
use skep_api::{ConfigMap, Node};
use skep_net_plan::dns_config::DnsConfig;
use skep_state::State;

use crate::{attachment, gateway};

/// One line for each object with a privilege that its namespace does not grant, or that is not served as it is written.
pub fn status_warnings(state: &State) -> Vec<String> {
    let mut lines = gateway::warnings(state);
    lines.extend(attachment::warnings(state));
    lines.extend(dns_warning(state));
    privileges::warnings(state, lines)
}

/// An earlier release has stored any content, and its agents ignore the map.
fn dns_warning(state: &State) -> Option<String> {
    let key = DnsConfig::key();
    if let Err(error) = DnsConfig::of(state.get::<ConfigMap>(&key)?) {
        return Some(format!("ConfigMap {key}: has no effect: {error}"));
    }
    let node = state.list::<Node>(None).find(|node| {
        node.older_agent_format()
            .is_some_and(|format| format < DnsConfig::SINCE)
    })?;
    Some(format!(
        "ConfigMap {key}: has no effect on node {}: upgrade skep there",
        node.metadata.name
    ))
}
