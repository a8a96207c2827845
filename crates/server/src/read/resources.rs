//! The kinds of the cluster, for `skep api-resources`.

use skep_api::Kind;
use skep_proto::{ApiResource, ApiResourcesResponse};
use skep_state::State;

const VERBS: [&str; 8] = [
    "apply", "create", "delete", "get", "list", "patch", "update", "watch",
];

/// The kinds that all servers support, sorted by name.
pub(crate) fn api_resources(state: &State) -> ApiResourcesResponse {
    let mut resources: Vec<_> = state.kinds().map(resource).collect();
    resources.sort_by_key(|resource| (resource.api_version != "v1", resource.name.clone()));
    ApiResourcesResponse { resources }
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
