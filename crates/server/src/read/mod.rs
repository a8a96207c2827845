//! Read requests: get, list, table, watch.

mod budget;
mod documents;
mod facts;
mod filter;
mod list;
mod names;
mod pages;
mod quorum;
mod reach;
mod resources;
mod watch;
mod watcher;

use std::sync::Arc;

use skep_api::{Kind, ObjectKey, default};
use skep_state::State;

use crate::{authorize::Authorizer, failure::Failure, replica::Replica, streams::Streams};
pub(crate) use budget::{ANSWER_BYTES_MAX, Budget};
pub(crate) use documents::{Document, Documents};
pub(crate) use facts::facts_of;
pub(crate) use filter::Filter;
pub(crate) use list::{list, list_response, page, paging, table, table_response};
pub(crate) use names::resolve_name;
pub(crate) use pages::Pages;
pub(crate) use quorum::Quorum;
pub(crate) use reach::can_reach;
pub(crate) use resources::api_resources;
pub(crate) use watch::watch;
pub(crate) use watcher::Watcher;

/// Lists and watches, with their caches.
pub(crate) struct Reader {
    pub replica: Arc<Replica>,
    pub authorizer: Arc<Authorizer>,
    /// For conversion webhooks.
    pub streams: Arc<Streams>,
    pub pages: Pages,
    pub documents: Arc<Documents>,
    pub quorum: Quorum,
}

/// Finds a kind by any of its names.
pub(crate) fn kind_named(state: &State, name: &str) -> Result<Kind, Failure> {
    state.catalog().find(name).ok_or_else(|| {
        // KIND.GROUP of a custom kind: its objects are gone with the definition, which deleting clients have to learn.
        if name.matches('.').count() >= 2 {
            return Failure::NotFound(Kind::CustomResourceDefinition, ObjectKey::cluster(name));
        }
        Failure::BadRequest(format!(
            "the server has no resource type \"{name}\": `skep api-resources` lists what it has"
        ))
    })
}

/// Kind and key of a reference; the namespace defaults to `default`.
pub(crate) fn resolve(
    state: &State,
    reference: Option<&skep_proto::ObjectRef>,
) -> Result<(Kind, ObjectKey), Failure> {
    let reference = reference.ok_or_else(|| Failure::BadRequest("ref: say which object".to_owned()))?;
    let kind = kind_named(state, &reference.kind)?;
    if reference.name.is_empty() {
        return Err(Failure::BadRequest(format!(
            "ref.name: say which {}",
            kind.singular()
        )));
    }
    let key = match (kind.namespaced(), reference.namespace.as_str()) {
        (false, _) => ObjectKey::cluster(&reference.name),
        (true, "") => ObjectKey::new(default::NAMESPACE, &reference.name),
        (true, namespace) => ObjectKey::new(namespace, &reference.name),
    };
    Ok((kind, key))
}
