//! Force-deletes the pods of a node whose machine is off, so that others can take their place.

use anyhow::bail;
use serde_json::json;
use skep_api::{ConditionStatus, Kind, Node, NodeCondition, NodeConditionType, Pod};
use skep_client::{
    Context, ResourceId, live,
    reads::Listing,
    writes::{delete_if_present, request_id},
};
use skep_proto::DeleteRequest;

/// Removes the node's pods without waiting for their end, except those that nobody would create elsewhere. Returns their names.
///
/// # Errors
/// If the node still reports, or the server cannot be reached.
pub async fn force_delete_pods(ctx: &Context, name: &str) -> anyhow::Result<Vec<String>> {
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
    let mut deleted = Vec::new();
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
        deleted.push(pod.metadata.name);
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
    Ok(deleted)
}

/// True for a pod that its owner creates again on another node, or that is being deleted anyway.
fn starts_elsewhere(pod: &Pod) -> bool {
    let owner = pod.metadata.controller();
    pod.metadata.is_deleting() || owner.is_some_and(|owner| owner.kind != Kind::DaemonSet.as_str())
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
}
