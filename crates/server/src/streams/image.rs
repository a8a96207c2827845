//! Passes on to a node the question which image a tag means. The caller gets no more than a pod of its own could find out.

use std::sync::Arc;

use skep_api::{ImagePolicy, Kind, Namespace, Node, ObjectKey, Secret, ServiceAccount, image::Reference};
use skep_image_registry::pull_credentials;
use skep_proto::{ImageLookup, ImageQuery, RegistryLogin, open_tunnel::Purpose};
use skep_state::State;

use super::target::Target;
use crate::failure::Failure;

/// The first format whose agents answer.
const FORMAT: u32 = 19;

/// Checks the query, chooses the node, and adds the logins of the pull secrets.
pub(super) fn task(state: &State, mut query: ImageQuery) -> Result<(Target, Purpose), Failure> {
    let refused = |why: &str| Failure::BadRequest(format!("image {:?}: {why}", query.image));
    let image = query
        .image
        .parse::<Reference>()
        .map_err(|error| refused(&error.to_string()))?;
    match query.lookup() {
        _ if query.namespace.is_empty() => return Err(refused("name a namespace")),
        ImageLookup::Deployed if !is_deployed(state, &query) => {
            return Err(refused("no workload of the namespace has it"));
        }
        ImageLookup::Deployed | ImageLookup::Present => {}
        ImageLookup::Pull => {
            if let Some(policy) = forbidding_policy(state, &query, &image) {
                return Err(refused(&format!(
                    "the ImagePolicy {policy} does not allow its registry"
                )));
            }
            let users = pull_credentials(&pull_secrets(state, &query), &image);
            query.logins.extend(users.into_iter().map(|user| RegistryLogin {
                username: user.username,
                password: user.password,
            }));
        }
    }
    let target = Target {
        node: choose_node(state, &query.nodes)?,
        ..Target::default()
    };
    Ok((target, Purpose::Image(query)))
}

fn is_deployed(state: &State, query: &ImageQuery) -> bool {
    [Kind::Deployment, Kind::StatefulSet, Kind::DaemonSet, Kind::Job]
        .into_iter()
        .flat_map(|kind| state.objects(kind, Some(&query.namespace)))
        .filter_map(|workload| workload.pod_spec())
        .flat_map(|(spec, _)| &spec.containers)
        .any(|container| container.image.split('@').next() == Some(&query.image))
}

/// A namespace that does not exist yet counts with the label of its name.
fn forbidding_policy(state: &State, query: &ImageQuery, image: &Reference) -> Option<String> {
    let labels = state
        .get::<Namespace>(&ObjectKey::cluster(&query.namespace))
        .map_or_else(
            || [("kubernetes.io/metadata.name".to_owned(), query.namespace.clone())].into(),
            |namespace| namespace.metadata.labels.clone(),
        );
    let policy = state.list::<ImagePolicy>(None).find(|ImagePolicy { spec, .. }| {
        spec.is_enforced()
            && spec.namespace_selector.matches(&labels)
            && spec.applies_to(&query.image)
            && !spec.allows_registry_of(image)
    });
    policy.map(|policy| policy.metadata.name.clone())
}

/// The named ones, and those of the namespace's default account.
fn pull_secrets(state: &State, query: &ImageQuery) -> Vec<Arc<Secret>> {
    let key = |name: &str| ObjectKey::new(&query.namespace, name);
    let account = state.get::<ServiceAccount>(&key("default"));
    let inherited = account
        .into_iter()
        .flat_map(|account| &account.image_pull_secrets);
    let names = query
        .pull_secrets
        .iter()
        .chain(inherited.map(|secret| &secret.name));
    names
        .filter_map(|name| state.get::<Secret>(&key(name)).cloned())
        .map(Arc::new)
        .collect()
}

fn choose_node(state: &State, preferred: &[String]) -> Result<String, Failure> {
    let ready = state.list::<Node>(None).filter(|node| node.is_ready());
    let best = ready.min_by_key(|node| {
        let rank = preferred.iter().position(|name| *name == node.metadata.name);
        (
            rank.unwrap_or(usize::MAX),
            !node.supports_format(FORMAT),
            node.spec.taints.len(),
        )
    });
    best.map(|node| node.metadata.name.clone())
        .ok_or_else(|| Failure::BadRequest("no node is ready: see `skep get nodes`".to_owned()))
}
