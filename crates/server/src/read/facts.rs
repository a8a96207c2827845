//! Builds the network planner's input from a state.

use skep_api::Kind;
use skep_net_plan::facts::Facts;
use skep_state::State;

/// The objects of these kinds, as the network sees them.
pub(crate) fn facts_of(state: &State, kinds: &[Kind]) -> Facts {
    let mut facts = Facts::default();
    facts.begin_snapshot();
    for object in kinds.iter().flat_map(|kind| state.objects(*kind, None)) {
        facts.set(object);
    }
    facts.end_snapshot();
    facts
}
