//! [`Item`]: a document with its id, and with its decoded object where plans read that.

use std::{
    collections::BTreeMap,
    ops::{Deref, DerefMut},
    sync::Arc,
};

use serde_json::Value;
use skep_api::{
    ApplicationObject, Condition, ConditionStatus, Container, Job, Kind, Object, PodTemplateSpec, Resource,
    health::Progress,
    rollout::RolloutStatus,
    stack::{IMAGE_PINS, ImagePin, STACK},
};
use skep_proto::{Header, ResourceId};

/// The kinds that run the services of a stack.
pub const WORKLOADS: [Kind; 4] = [Kind::Deployment, Kind::StatefulSet, Kind::DaemonSet, Kind::Job];

/// The kinds beside workloads whose spec or status a plan reads.
const DECODED: [Kind; 7] = [
    Kind::Application,
    Kind::PersistentVolumeClaim,
    Kind::Pod,
    Kind::Service,
    Kind::NetworkPolicy,
    Kind::PersistentVolume,
    Kind::StorageClass,
];

const TEMPLATE: &str = "/spec/template";

/// A wanted or a live object. Clones share their [`Parts`] until one is changed.
#[derive(Clone, Debug)]
pub struct Item(Arc<Parts>);

/// The content of an [`Item`].
#[derive(Clone, Debug)]
pub struct Parts {
    /// Its kind, namespace and name.
    pub id: ResourceId,
    /// The whole document, which writes send: it may have fields that this client does not know.
    pub object: Value,
    /// For workloads and the kinds in `DECODED`.
    typed: Option<Object>,
}

/// A document that is no valid object.
#[derive(Debug, thiserror::Error)]
pub enum Undecodable {
    /// It names no kind that this program knows.
    #[error("the object is of an unknown kind")]
    Kind,
    /// Its fields do not fit its kind.
    #[error("cannot decode {0}: {1}")]
    Fields(ResourceId, String),
}

/// The entry by which an application lists an object.
pub fn entry(id: &ResourceId) -> ApplicationObject {
    ApplicationObject::new(id.kind, &id.namespace, &id.name)
}

impl Deref for Item {
    type Target = Parts;

    fn deref(&self) -> &Parts {
        &self.0
    }
}

impl DerefMut for Item {
    fn deref_mut(&mut self) -> &mut Parts {
        Arc::make_mut(&mut self.0)
    }
}

impl Item {
    /// # Errors
    /// If the document is no valid object.
    pub fn new(object: Value) -> Result<Self, Undecodable> {
        let id = ResourceId::of_document(&object).ok_or(Undecodable::Kind)?;
        match is_decoded(id.kind)
            .then(|| Object::from_value(object.clone()))
            .transpose()
        {
            Ok(typed) => Ok(Self(Arc::new(Parts { id, object, typed }))),
            Err(error) => Err(Undecodable::Fields(id, error.to_string())),
        }
    }

    /// Also takes an invalid manifest, whose faults the server names.
    pub fn with_id(id: ResourceId, object: Value) -> Self {
        let typed = is_decoded(id.kind).then(|| Object::from_value(object.clone()).ok());
        Self(Arc::new(Parts {
            id,
            object,
            typed: typed.flatten(),
        }))
    }

    /// The object as a workload, or as one of the other kinds that are decoded; `None` if it is of another kind.
    pub fn get<K: Resource>(&self) -> Option<&K> {
        K::from_object(self.typed.as_ref()?)
    }

    /// Its kind and metadata.
    pub fn header(&self) -> Header<'_> {
        Header::of(&self.object)
    }

    /// The template of a workload's pods.
    pub fn template(&self) -> Option<&PodTemplateSpec> {
        Some(self.typed.as_ref()?.pod_template()?.0)
    }

    /// The annotation with pinned images in a workload's template.
    pub fn template_pins(&self) -> Option<&str> {
        self.template()?
            .metadata
            .annotations
            .get(IMAGE_PINS)
            .map(String::as_str)
    }

    /// The pinned images of a workload's new pods, by container.
    pub fn pins(&self) -> BTreeMap<String, ImagePin> {
        ImagePin::parse_all(
            self.template_pins()
                .or(self.annotation(IMAGE_PINS))
                .unwrap_or_default(),
        )
    }

    /// Replaces a workload's template with that of another workload.
    pub fn copy_template(&mut self, from: &Self) {
        if let Some((own, other)) = self
            .object
            .pointer_mut(TEMPLATE)
            .zip(from.object.pointer(TEMPLATE))
        {
            own.clone_from(other);
        }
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
    pub fn progress(&self) -> Option<Progress> {
        self.typed.as_ref()?.progress()
    }

    /// The state of a workload's update.
    pub fn rollout(&self) -> Option<&RolloutStatus> {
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

    /// True if it has the label of this stack.
    pub fn is_in(&self, stack: &str) -> bool {
        self.label(STACK) == Some(stack)
    }

    /// True if it is of one of these kinds.
    pub fn is_any(&self, kinds: &[Kind]) -> bool {
        kinds.contains(&self.id.kind)
    }

    /// True for the NetworkAttachmentDefinition of a macvlan or ipvlan network.
    pub fn is_network_definition(&self) -> bool {
        self.id.kind == skep_net_plan::attachment::definition_kind()
    }

    /// True if any of its values is this text.
    pub fn mentions(&self, name: &str) -> bool {
        mentions(&self.object, name)
    }

    /// True once its deletion has begun.
    pub fn is_deleting(&self) -> bool {
        self.header().is_deleting()
    }

    /// The names of [`Self::containers`].
    pub fn container_names(&self) -> Vec<String> {
        self.containers()
            .iter()
            .map(|container| container.name.clone())
            .collect()
    }

    /// True for a Job that has succeeded.
    pub fn has_completed(&self) -> bool {
        self.condition(Job::COMPLETE, ConditionStatus::True).is_some()
    }

    /// True for a Job that has failed for good.
    pub fn has_failed(&self) -> bool {
        self.condition(Job::FAILED, ConditionStatus::True).is_some()
    }

    /// True if its template differs from that of the other document.
    pub fn has_other_template(&self, other: &Value) -> bool {
        self.object.pointer(TEMPLATE) != other.pointer(TEMPLATE)
    }
}

fn is_decoded(kind: Kind) -> bool {
    WORKLOADS.contains(&kind) || DECODED.contains(&kind)
}

fn mentions(value: &Value, name: &str) -> bool {
    match value {
        Value::Array(items) => items.iter().any(|item| mentions(item, name)),
        Value::Object(fields) => fields.values().any(|field| mentions(field, name)),
        other => other == name,
    }
}
