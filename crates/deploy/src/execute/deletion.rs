//! Deletes the very object that was read, and waits until it is gone.

use std::time::Duration;

use serde_json::Value;
use skep_api::{
    ConditionStatus, Node, PersistentVolume, Pod,
    stack::{SERVICE, STACK},
};
use skep_client::{
    Context, Header,
    errors::{self, ErrorKind},
    live, reads,
    writes::{delete_if_present, deletion},
};
use skep_deploy_plan::Item;
use skep_proto::{DeleteRequest, Propagation};

/// The interval of checks whether a deleted object is gone.
pub(crate) const POLL: Duration = Duration::from_millis(100);
/// After this time, a wait for a deletion is announced, and its reason is looked up again.
const NOTICE_DELAY: Duration = Duration::from_secs(3);

/// Requests the deletion; `with_pods` keeps the object until its pods are gone. False if another object has its name by now.
pub(crate) async fn delete(ctx: &Context, old: &Item, with_pods: bool) -> anyhow::Result<bool> {
    let mut request = DeleteRequest {
        uid: old.header().uid().to_owned(),
        ..deletion(&old.id)
    };
    if with_pods {
        request.set_propagation(Propagation::Foreground);
    }
    match delete_if_present(ctx, request).await {
        Err(error) if ErrorKind::of(&error) == ErrorKind::Conflict => Ok(false),
        result => result.map(|()| true),
    }
}

/// Waits until the object is gone, and says so under this name if that takes long.
pub(crate) async fn gone(ctx: &Context, old: &Item, name: &str) -> anyhow::Result<()> {
    let is_same = |object: Value| Header::of(&object).uid() == old.header().uid();
    let mut waited = Duration::ZERO;
    let mut announced = String::new();
    while reads::find(ctx, &old.id).await?.is_some_and(is_same) {
        if waited == NOTICE_DELAY {
            let reason = lost_node(ctx, old).await?.map(|node| {
                format!(": node {node} does not answer; bring it back, or if it is gone for good: skep node remove {node}")
            });
            let notice = format!("waiting for {name} to end{}", reason.unwrap_or_default());
            if notice != announced {
                ctx.note(format_args!("{notice}"));
            }
            announced = notice;
            waited = Duration::ZERO;
        }
        tokio::time::sleep(POLL).await;
        waited += POLL;
    }
    Ok(())
}

/// A lost node that holds up the deletion, as far as the user may know: that of a volume, or of a pod of a stack's service.
async fn lost_node(ctx: &Context, old: &Item) -> anyhow::Result<Option<String>> {
    if let Some(name) = old.get::<PersistentVolume>().and_then(PersistentVolume::manager) {
        let nodes = errors::if_permitted(reads::list::<Node>(ctx).await)?.unwrap_or_default();
        let is_lost = nodes
            .iter()
            .any(|node| node.metadata.name == name && !node.is_ready());
        return Ok(is_lost.then(|| name.to_owned()));
    }
    let Some((stack, service)) = old.label(STACK).zip(old.label(SERVICE)) else {
        return Ok(None);
    };
    let pods = live::list_as::<Pod>(ctx, stack, &format!("{STACK}={stack},{SERVICE}={service}")).await;
    let is_overdue = |pod: &Pod| {
        let overdue = skep_api::Condition::find(&pod.status.conditions, Pod::OVERDUE);
        overdue.is_some_and(|condition| condition.status == ConditionStatus::True)
    };
    let mut pods = errors::if_permitted(pods)?.into_iter().flatten();
    Ok(pods.find(is_overdue).map(|pod| pod.spec.node_name.clone()))
}
