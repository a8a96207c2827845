//! `skep node lost`: gives up the pods of a node whose machine is off, so that others can take their place.

use anyhow::bail;
use clap::Args;
use serde_json::json;
use skep_api::{ConditionStatus, Kind, Node, NodeCondition, NodeConditionType, Pod};
use skep_client::{
    Context, ResourceId, live,
    reads::Listing,
    writes::{delete_if_present, request_id},
};
use skep_proto::DeleteRequest;

use crate::output;

#[derive(Args, Debug)]
pub(super) struct LostArgs {
    /// Names of the nodes
    #[arg(required = true)]
    pub(super) names: Vec<String>,
}

/// Removes the node's pods without waiting for their end, except those that nobody would create elsewhere.
///
/// # Errors
/// If the node still reports, or the server cannot be reached.
pub(super) async fn give_up(name: &str, ctx: &Context) -> anyhow::Result<()> {
    let node_id = ResourceId::new(Kind::Node, "", name);
    let node = live::get_as::<Node>(ctx, &node_id).await?;
    let ready = NodeCondition::find(&node.status.conditions, NodeConditionType::Ready);
    if ready.is_none_or(|ready| ready.status != ConditionStatus::Unknown) {
        bail!("node {name} still reports, so its pods can be ended properly: skep drain {name}");
    }
    let listing = Listing {
        field_selector: format!("spec.nodeName={name}"),
        ..Listing::new(Kind::Pod, "")
    };
    let mut given_up = Vec::new();
    for document in listing.objects(ctx).await? {
        let pod = live::typed::<Pod>(document)?;
        if !starts_elsewhere(&pod) {
            continue;
        }
        let id = ResourceId::new(Kind::Pod, &pod.metadata.namespace, &pod.metadata.name);
        let request = DeleteRequest {
            r#ref: Some(id.to_ref()),
            grace_period_seconds: Some(0),
            uid: pod.metadata.uid,
            request_id: request_id(),
            ..DeleteRequest::default()
        };
        delete_if_present(ctx, request).await?;
        given_up.push(pod.metadata.name);
    }
    if !node.status.volumes_in_use.is_empty() {
        // The volumes of CSI drivers are detached once neither this list nor a pod names them.
        live::merge(
            ctx,
            &node_id,
            "status",
            json!({ "status": { "volumesInUse": null } }),
        )
        .await?;
    }
    output::write(&told(name, &given_up))
}

/// True for a pod that its owner creates again on another node, or that is being deleted anyway.
fn starts_elsewhere(pod: &Pod) -> bool {
    let owner = pod.metadata.controller();
    pod.metadata.is_deleting() || owner.is_some_and(|owner| owner.kind != Kind::DaemonSet.as_str())
}

fn told(node: &str, pods: &[String]) -> String {
    if pods.is_empty() {
        return format!("node {node} has no pods that would start elsewhere\n");
    }
    format!(
        "node {node} is taken for lost: {} start elsewhere at once. If its machine still runs, they run twice until it reports again: \
         switch it off\n",
        pods.join(", ")
    )
}

#[cfg(test)]
mod tests {
    use skep_test_kit::{at, daemon_set, pod, stateful_set};

    use super::*;

    #[test]
    fn pods_that_nobody_would_make_elsewhere_stay() {
        let db = stateful_set("db", 1).build();
        let log = daemon_set("log").build();
        assert!(starts_elsewhere(&pod("db-0").owned_by(&db).build()));
        assert!(!starts_elsewhere(&pod("log-x").owned_by(&log).build()));
        assert!(!starts_elsewhere(&pod("alone").build()));
        assert!(starts_elsewhere(&pod("ending").deleting(at(9)).build()));
    }

    #[test]
    fn it_is_said_what_giving_up_means() {
        let told = told("a", &["db-0".to_owned(), "db-2".to_owned()]);
        assert!(told.starts_with("node a is taken for lost: db-0, db-2 start elsewhere at once."));
        assert!(told.ends_with("switch it off\n"));
    }
}
