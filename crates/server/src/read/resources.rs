//! The kinds of the cluster, for `skep api-resources`.

use skep_api::{Kind, custom::Definition};
use skep_proto::{ApiResource, ApiResourcesResponse};
use skep_state::State;

const VERBS: [&str; 8] = [
    "apply", "create", "delete", "get", "list", "patch", "update", "watch",
];

/// The kinds that all servers support, sorted by name.
pub(crate) fn api_resources(state: &State) -> ApiResourcesResponse {
    let mut kinds: Vec<_> = state.kinds().collect();
    kinds.sort_by_key(|kind| (kind.api_version() != "v1", kind.plural()));
    let (namesakes, others): (Vec<_>, Vec<_>) = kinds.into_iter().partition(|kind| is_namesake(state, *kind));
    ApiResourcesResponse {
        resources: others.into_iter().map(resource).collect(),
        namesakes: namesakes.into_iter().map(resource).collect(),
    }
}

/// Released clients would prefer such a kind to the built-in one, so it is in a list that they do not read.
fn is_namesake(state: &State, kind: Kind) -> bool {
    state
        .catalog()
        .definition(kind)
        .is_some_and(Definition::is_bundled)
        && Kind::from_alias(kind.plural()).is_some()
}

fn resource(kind: Kind) -> ApiResource {
    let owned = |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect();
    ApiResource {
        name: kind.plural().to_owned(),
        singular: kind.singular().to_owned(),
        short_names: owned(kind.short_names()),
        api_version: kind.api_version().to_owned(),
        kind: kind.as_str().to_owned(),
        namespaced: kind.namespaced(),
        categories: owned(kind.categories()),
        verbs: owned(&VERBS),
    }
}
