//! The objects of stacks in the cluster: lists and deletes them.

use std::{collections::BTreeMap, time::Duration};

use anyhow::Context as _;
use futures::future::try_join_all;
use serde_json::Value;
use skep_api::{
    Condition, ConditionStatus, Container, Kind, Node, Object, PersistentVolume, Pod, PodTemplateSpec,
    Resource,
    health::Progress,
    rollout::RolloutStatus,
    stack::{IMAGE_PINS, ImagePin, SERVICE, STACK},
};
use skep_client::{
    Context, Header, ResourceId,
    errors::{self, ErrorKind},
    reads::{self, Listing},
    writes::{delete_if_present, request_id},
};
use skep_proto::{DeleteRequest, Propagation};

/// The kinds that run the services of a stack.
pub const WORKLOADS: [Kind; 4] = [Kind::Deployment, Kind::StatefulSet, Kind::DaemonSet, Kind::Job];
pub(super) const NETWORK: [Kind; 2] = [Kind::Service, Kind::NetworkPolicy];
pub(super) const CONTENT: [Kind; 2] = [Kind::Secret, Kind::ConfigMap];
/// In their order of deletion.
pub(super) const STORAGE: [Kind; 3] = [
    Kind::PersistentVolumeClaim,
    Kind::PersistentVolume,
    Kind::StorageClass,
];

/// The kinds beside workloads whose spec or status a stack reads.
const DECODED: [Kind; 6] = [
    Kind::PersistentVolumeClaim,
    Kind::Pod,
    Kind::Service,
    Kind::NetworkPolicy,
    Kind::PersistentVolume,
    Kind::StorageClass,
];

/// The interval of checks whether a deleted object is gone.
pub(super) const POLL: Duration = Duration::from_millis(100);
/// After this time, a wait for a deletion is announced, and its reason is looked up again.
const NOTICE_DELAY: Duration = Duration::from_secs(3);

/// An object with its id.
#[derive(Clone, Debug)]
pub struct Item {
    /// Its kind, namespace and name.
    pub id: ResourceId,
    /// The whole document, which writes send: it may have fields that this client does not know.
    pub object: Value,
    /// The decoded document, for workloads and the kinds in `DECODED`.
    typed: Option<Object>,
}

impl Item {
    pub(super) fn new(object: Value) -> anyhow::Result<Self> {
        let id = ResourceId::of_document(&object).context("the object is of an unknown kind")?;
        let is_decoded = WORKLOADS.contains(&id.kind) || DECODED.contains(&id.kind);
        let typed = is_decoded
            .then(|| Object::from_value(object.clone()))
            .transpose()
            .with_context(|| format!("cannot decode {id}"))?;
        Ok(Self { id, object, typed })
    }

    /// The object as a workload, Pod, Service, NetworkPolicy, claim, PersistentVolume or StorageClass; `None` if it is of another kind.
    pub fn get<K: Resource>(&self) -> Option<&K> {
        K::from_object(self.typed.as_ref()?)
    }

    pub(super) fn header(&self) -> Header<'_> {
        Header::of(&self.object)
    }

    /// The template of a workload's pods.
    pub(super) fn template(&self) -> Option<&PodTemplateSpec> {
        Some(self.typed.as_ref()?.pod_template()?.0)
    }

    /// The annotation with pinned images in a workload's template.
    pub(super) fn template_pins(&self) -> Option<&str> {
        self.template()?
            .metadata
            .annotations
            .get(IMAGE_PINS)
            .map(String::as_str)
    }

    /// The pinned images of a workload's new pods, by container.
    pub(super) fn pins(&self) -> BTreeMap<String, ImagePin> {
        ImagePin::parse_all(
            self.template_pins()
                .or(self.annotation(IMAGE_PINS))
                .unwrap_or_default(),
        )
    }

    /// Replaces a workload's template with that of another workload.
    pub(super) fn copy_template(&mut self, from: &Self) {
        self.object["spec"]["template"] = from.object["spec"]["template"].clone();
        let own = self.typed.as_mut().and_then(Object::pod_template_mut);
        if let Some((own, other)) = own.zip(from.template()) {
            own.clone_from(other);
        }
    }

    /// The containers of a pod, or of a workload's template.
    pub fn containers(&self) -> &[Container] {
        match self.typed.as_ref().and_then(Object::pod_spec) {
            Some((spec, _)) => &spec.containers,
            None => &[],
        }
    }

    /// `None` for a Job, and for kinds other than workloads.
    pub(super) fn progress(&self) -> Option<Progress> {
        self.typed.as_ref()?.progress()
    }

    pub(super) fn rollout(&self) -> Option<&RolloutStatus> {
        self.typed.as_ref()?.rollout()
    }

    /// The value of a label.
    pub fn label(&self, key: &str) -> Option<&str> {
        self.header().label(key)
    }

    /// The value of an annotation.
    pub fn annotation(&self, key: &str) -> Option<&str> {
        self.header().annotation(key)
    }

    /// The condition of this type, if it has this status.
    pub fn condition(&self, name: &str, status: ConditionStatus) -> Option<&Condition> {
        let conditions = match self.typed.as_ref()? {
            Object::Deployment(deployment) => &deployment.status.conditions,
            Object::StatefulSet(set) => &set.status.conditions,
            Object::DaemonSet(set) => &set.status.conditions,
            Object::Job(job) => &job.status.conditions,
            Object::Pod(pod) => &pod.status.conditions,
            Object::Service(service) => &service.status.conditions,
            _ => return None,
        };
        Condition::find(conditions, name).filter(|condition| condition.status == status)
    }

    pub(super) fn is_in(&self, stack: &str) -> bool {
        self.label(STACK) == Some(stack)
    }

    /// True if it is of one of these kinds.
    pub fn is_any(&self, kinds: &[Kind]) -> bool {
        kinds.contains(&self.id.kind)
    }

    /// True for the NetworkAttachmentDefinition of a macvlan or ipvlan network.
    pub(super) fn is_network_definition(&self) -> bool {
        self.id.kind == skep_deploy_compose::network_definition_kind()
    }

    /// True if any of its values is this text.
    pub(super) fn mentions(&self, name: &str) -> bool {
        mentions(&self.object, name)
    }

    /// True once its deletion has begun.
    pub fn is_deleting(&self) -> bool {
        self.header().is_deleting()
    }

    /// Requests the deletion. A workload stays until its pods are gone.
    pub(super) async fn delete(&self, ctx: &Context) -> anyhow::Result<()> {
        let propagation = if self.is_any(&WORKLOADS) {
            Propagation::Foreground
        } else {
            Propagation::Background
        };
        let request = DeleteRequest {
            r#ref: Some(self.id.to_ref()),
            uid: self.header().uid().to_owned(),
            propagation: propagation.into(),
            request_id: request_id(),
            ..DeleteRequest::default()
        };
        match delete_if_present(ctx, request).await {
            // Another object has its name by now.
            Err(error) if ErrorKind::of(&error) == ErrorKind::Conflict => Ok(()),
            result => result,
        }
    }

    /// Waits until the object is gone.
    pub(super) async fn gone(&self, ctx: &Context) -> anyhow::Result<()> {
        let is_same = |object: Value| Header::of(&object).uid() == self.header().uid();
        let mut waited = Duration::ZERO;
        let mut announced = String::new();
        while reads::find(ctx, &self.id).await?.is_some_and(is_same) {
            if waited == NOTICE_DELAY {
                let reason = self.lost_node(ctx).await?.map(|node| {
                    format!(": node {node} does not answer; bring it back, or if it is gone for good: skep node remove {node}")
                });
                let notice = format!("waiting for {} to end{}", self.id, reason.unwrap_or_default());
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

    /// A lost node that holds up the object's deletion, as far as the user may know: that of a volume, or of one of its pods.
    async fn lost_node(&self, ctx: &Context) -> anyhow::Result<Option<String>> {
        if let Some(name) = self.get::<PersistentVolume>().and_then(PersistentVolume::manager) {
            let nodes = errors::if_permitted(reads::list::<Node>(ctx).await)?.unwrap_or_default();
            let is_lost = nodes
                .iter()
                .any(|node| node.metadata.name == name && !node.is_ready());
            return Ok(is_lost.then(|| name.to_owned()));
        }
        let Some(stack) = self.label(STACK) else {
            return Ok(None);
        };
        let pods = errors::if_permitted(list(ctx, &[Kind::Pod], stack, &selector(stack)).await)?;
        let overdue = pods.iter().flatten().find(|pod| {
            pod.label(SERVICE) == self.label(SERVICE)
                && pod.condition(Pod::OVERDUE, ConditionStatus::True).is_some()
        });
        Ok(overdue
            .and_then(Item::get::<Pod>)
            .map(|pod| pod.spec.node_name.clone()))
    }
}

/// The objects of these kinds in a namespace (empty: all) that match a label selector, in the order of the kinds.
pub async fn list(
    ctx: &Context,
    kinds: &[Kind],
    namespace: &str,
    selector: &str,
) -> anyhow::Result<Vec<Item>> {
    let listings: Vec<Listing> = kinds
        .iter()
        .map(|kind| Listing {
            label_selector: selector.to_owned(),
            ..Listing::new(*kind, namespace)
        })
        .collect();
    let lists = try_join_all(listings.iter().map(|listing| listing.objects(ctx))).await?;
    lists.into_iter().flatten().map(Item::new).collect()
}

/// A stack's objects of these kinds, without the cluster-wide kinds that the user may not list.
pub(super) async fn of_stack(ctx: &Context, kinds: &[Kind], stack: &str) -> anyhow::Result<Vec<Item>> {
    let selector = &selector(stack);
    let of_kind = async |kind: &Kind| match list(ctx, &[*kind], stack, selector).await {
        result if kind.namespaced() => result,
        result => errors::if_permitted(result).map(Option::unwrap_or_default),
    };
    Ok(try_join_all(kinds.iter().map(of_kind)).await?.concat())
}

/// The NetworkAttachmentDefinitions of a namespace; none if the server is too old for them, or the user may not list them.
pub(super) async fn network_definitions(
    ctx: &Context,
    stack: &str,
    selector: &str,
) -> anyhow::Result<Vec<Item>> {
    match list(
        ctx,
        &[skep_deploy_compose::network_definition_kind()],
        stack,
        selector,
    )
    .await
    {
        Err(error) if matches!(ErrorKind::of(&error), ErrorKind::NotFound | ErrorKind::Forbidden) => {
            Ok(Vec::new())
        }
        result => result,
    }
}

/// The label selector of a stack's objects.
pub fn selector(stack: &str) -> String {
    format!("{STACK}={stack}")
}

pub(super) fn no_such_stack(stack: &str) -> anyhow::Error {
    anyhow::anyhow!("nothing found in stack {stack}: `skep stack ls` lists the stacks")
}

fn mentions(value: &Value, name: &str) -> bool {
    match value {
        Value::Array(items) => items.iter().any(|item| mentions(item, name)),
        Value::Object(fields) => fields.values().any(|field| mentions(field, name)),
        other => other == name,
    }
}
