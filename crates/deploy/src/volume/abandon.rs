//! Has a claim give up its volume, which is kept, and replaces the pods that have it.

use anyhow::bail;
use serde_json::Value;
use skep_api::{
    ConditionStatus, Kind, Node, NodeCondition, NodeConditionType, PersistentVolumeClaim, Pod, Resource,
    convert, well_known::ABANDONED_VOLUME,
};
use skep_client::{
    Context, Header, ResourceId,
    errors::if_permitted,
    live,
    writes::{delete_if_present, request_id, write_options},
};
use skep_proto::{DeleteRequest, UpdateRequest, Validation};

use super::find;

/// Writes the claim without its volume, and replaces the pods that have that volume.
///
/// # Errors
/// If a pod would not come back, or a write is refused.
pub async fn abandon(ctx: &Context, claim: PersistentVolumeClaim) -> anyhow::Result<()> {
    let volume = claim.spec.volume_name.clone();
    let pods = unbind(ctx, claim).await?;
    if !volume.is_empty() {
        ctx.print(&format!("volume {volume} is released, and not erased\n"))?;
    }
    replace(ctx, &pods).await
}

/// Writes the claim without its volume; returns the pods that still have that volume.
pub(super) async fn unbind(ctx: &Context, mut claim: PersistentVolumeClaim) -> anyhow::Result<Vec<Pod>> {
    let pods = replaceable_pods(ctx, &claim).await?;
    let volume = std::mem::take(&mut claim.spec.volume_name);
    let abandoned = claim
        .metadata
        .annotations
        .entry(ABANDONED_VOLUME.to_owned())
        .or_default();
    // A claim that has got no volume since an earlier attempt still names the one that it gave up then.
    if !volume.is_empty() {
        *abandoned = volume;
    }
    update(ctx, claim).await.map(|()| pods)
}

pub(super) async fn update(ctx: &Context, claim: PersistentVolumeClaim) -> anyhow::Result<()> {
    let request = UpdateRequest {
        object: Some(convert::to_struct(&claim.into())),
        options: Some(write_options(Validation::Strict, false)),
        ..UpdateRequest::default()
    };
    ctx.client().await?.update(request).await?;
    Ok(())
}

/// The pods that have the claim's volume, if their owners will create all of them again.
///
/// # Errors
/// If one would not come back.
pub async fn replaceable_pods(ctx: &Context, claim: &PersistentVolumeClaim) -> anyhow::Result<Vec<Pod>> {
    let mut pods = live::list_as::<Pod>(ctx, &claim.metadata.namespace, "").await?;
    // The pod in which an image's volume was created does not list its claim.
    let volumes = [
        claim.spec.volume_name.as_str(),
        claim.abandoned().unwrap_or_default(),
    ];
    let is_origin = |pod: &Pod| {
        volumes
            .iter()
            .any(|name| name.starts_with(&format!("skep-{}-", pod.metadata.uid)))
    };
    pods.retain(|pod| {
        !pod.spec.node_name.is_empty()
            && !pod.is_terminal()
            && (pod.claims().any(|key| key == claim.key()) || is_origin(pod))
    });
    if let Some(pod) = pods
        .iter()
        .find(|pod| pod.metadata.controller().is_none() && !pod.metadata.is_deleting())
    {
        bail!(
            "pod {} uses the volume, and nobody would create it again: delete it first",
            pod.metadata.name
        );
    }
    Ok(pods)
}

/// Deletes the pods, at once on a silent node.
///
/// # Errors
/// If a deletion is refused.
pub async fn replace(ctx: &Context, pods: &[Pod]) -> anyhow::Result<()> {
    for pod in pods {
        let node = find::<Node>(ctx, &ResourceId::new(Kind::Node, "", &pod.spec.node_name)).await;
        // A node that the user may not read is not known to be silent: its pod ends gracefully.
        let is_silent = if_permitted(node)?.is_some_and(|node| {
            let ready = node
                .as_ref()
                .and_then(|node| NodeCondition::find(&node.status.conditions, NodeConditionType::Ready));
            ready.is_none_or(|ready| ready.status == ConditionStatus::Unknown)
        });
        let id = ResourceId::new(Kind::Pod, &pod.metadata.namespace, &pod.metadata.name);
        let request = DeleteRequest {
            r#ref: Some(id.to_ref()),
            grace_period_seconds: is_silent.then_some(0),
            uid: pod.metadata.uid.clone(),
            request_id: request_id(),
            ..DeleteRequest::default()
        };
        delete_if_present(ctx, request).await?;
        ctx.print(&if is_silent {
            format!(
                "pod {} is given up: switch node {} off if it still runs\n",
                id.name, pod.spec.node_name
            )
        } else {
            format!("pod {} is replaced\n", id.name)
        })?;
    }
    Ok(())
}

/// As [`replace`], and returns once the pods are gone.
pub(super) async fn replace_and_wait(ctx: &Context, pods: &[Pod]) -> anyhow::Result<()> {
    replace(ctx, pods).await?;
    for pod in pods {
        let key = ResourceId::new(Kind::Pod, &pod.metadata.namespace, &pod.metadata.name);
        let is_gone =
            |found: Option<&Value>| found.is_none_or(|found| Header::of(found).uid() != pod.metadata.uid);
        live::follow(ctx, &key, async |found| Ok(is_gone(found).then_some(()))).await?;
    }
    Ok(())
}
