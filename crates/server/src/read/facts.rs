//! Builds the network planner's input from a state.

use skep_api::Kind;
use skep_net_plan::{dns_config::DnsConfig, facts::Facts};
use skep_state::State;

/// The objects of these kinds and the DNS configuration, as the network sees them.
pub(crate) fn facts_of(state: &State, kinds: &[Kind]) -> Facts {
    let mut facts = Facts::default();
    facts.begin_snapshot();
    for object in kinds.iter().flat_map(|kind| state.objects(*kind, None)) {
        facts.set(object);
    }
    if let Some(map) = state.object(Kind::ConfigMap, &DnsConfig::key()) {
        facts.set(map);
    }
    facts.end_snapshot();
    facts
}
