//! Takes a node out of the cluster: its machine comes back with a new join token only.

use skep_api::{Kind, Node, NodeCondition, NodeConditionType, ObjectKey, Pod, names};
use skep_pki::Identity;
use skep_proto::{RemoveNodeRequest, RemoveNodeResponse};
use skep_state::{Change, DeleteOptions, Refusal, State};

use crate::{agent_registry::Agents, failure::Failure, join};

/// Pods whose end is written in one entry.
const PODS_MAX: usize = 512;

/// Refuses the node's certificates from now on, and removes it with its pods: their controllers recreate them elsewhere.
///
/// # Errors
/// If the node is ready and the removal is not forced, or the state cannot be read or written.
pub(crate) async fn remove(
    agents: &Agents,
    request: &RemoveNodeRequest,
) -> Result<RemoveNodeResponse, Failure> {
    let name = &request.name;
    if let Some(problem) = names::dns_subdomain(name) {
        return Err(Failure::BadRequest(format!("name: `{name}` {problem}")));
    }
    let key = ObjectKey::cluster(name);
    let state = agents.replica.read(false).await?;
    let known = state.get::<Node>(&key).is_some();
    check(agents, &state, request)?;
    join::revoke_identity(&agents.membership, &Identity::Node { name: name.clone() }).await?;
    let mut pods = 0;
    loop {
        let state = agents.replica.read(false).await?;
        let changes = changes(&state, &key);
        if changes.is_empty() {
            break;
        }
        for outcome in agents.replica.propose("", changes).await? {
            match outcome {
                Ok(applied) => pods += u32::from(applied.object.kind() == Kind::Pod),
                Err(Refusal::NotFound { .. } | Refusal::Conflict { .. }) => {}
                Err(refusal) => return Err(refusal.into()),
            }
        }
    }
    agents.sessions.end(name);
    tracing::info!(node = name, pods, "removed from the cluster");
    Ok(RemoveNodeResponse { known, pods })
}

fn check(agents: &Agents, state: &State, request: &RemoveNodeRequest) -> Result<(), Failure> {
    let name = &request.name;
    if agents.membership.identity.is_none() && agents.sessions.has(name) {
        // Its agent needs no certificate: nothing can keep it out.
        return Err(Failure::BadRequest(format!(
            "node {name} is this machine's own, and would be back at once: stop `skep up`"
        )));
    }
    let node = state.get::<Node>(&ObjectKey::cluster(name));
    let ready =
        node.is_some_and(|node| NodeCondition::is_true(&node.status.conditions, NodeConditionType::Ready));
    if ready && !request.even_if_ready {
        let pods = state.pods_on(name).filter(|pod| !pod.is_terminal()).count();
        return Err(Failure::BadRequest(format!(
            "node {name} is ready and runs {pods} pods, which are replaced elsewhere at once, while the machine runs them on until it \
             is stopped: drain it first (skep drain {name}), or confirm that it is to go (--yes)"
        )));
    }
    Ok(())
}

/// The end of the node, and of its next pods.
fn changes(state: &State, node: &ObjectKey) -> Vec<Change> {
    let options = || DeleteOptions {
        grace_seconds: Some(0),
        ..DeleteOptions::default()
    };
    let node_object = state.object(Kind::Node, node);
    let node_object = node_object.filter(|object| !object.meta().is_deleting());
    // An object that a finalizer holds is already being deleted.
    let is_left = |pod: &&Pod| pod.metadata.deletion_grace_period_seconds != Some(0);
    let pods = state.pods_on(&node.name).filter(is_left).take(PODS_MAX);
    let pods = pods.filter_map(|pod| state.object(Kind::Pod, &pod.metadata.key()));
    node_object
        .into_iter()
        .chain(pods)
        .map(|object| Change::delete(object, options()))
        .collect()
}
