//! The workload that an autoscaler scales: a built-in one, or a custom object with the subresource `scale`.

use std::borrow::Cow;

use serde_json::{Value, json};
use skep_api::{HorizontalPodAutoscaler, Kind, LabelSelector, Object, ObjectKey, Pod};
use skep_state::{Change, State};

use crate::pods::is_active;

/// A workload that can be scaled.
pub struct Target<'a> {
    /// The desired number of pods.
    pub replicas: i32,
    object: &'a Object,
    /// `None` for a custom object that publishes none.
    pub selector: Option<Cow<'a, LabelSelector>>,
    /// Such as `.spec.replicas`.
    replicas_path: &'a str,
    state: &'a State,
}

/// An autoscaler that sets the replicas of this object.
pub fn autoscaler_of<'a>(state: &'a State, object: &Object) -> Option<&'a HorizontalPodAutoscaler> {
    let meta = object.meta();
    let mut autoscalers = state.list::<HorizontalPodAutoscaler>(Some(&meta.namespace));
    let found = autoscalers.find(|one| {
        one.spec.scale_target_ref.name == meta.name && kind_of(state, one) == Some(object.kind())
    })?;
    state.get(&found.metadata.key())
}

impl<'a> Target<'a> {
    /// The autoscaler's workload.
    ///
    /// # Errors
    /// Why it cannot be scaled, for people.
    pub fn of(state: &'a State, autoscaler: &HorizontalPodAutoscaler) -> Result<Self, String> {
        let wanted = &autoscaler.spec.scale_target_ref;
        let kind = kind_of(state, autoscaler).ok_or_else(|| {
            format!(
                "`{}` in `{}` is not a kind of this cluster",
                wanted.kind, wanted.api_version
            )
        })?;
        let key = ObjectKey::new(&autoscaler.metadata.namespace, &wanted.name);
        let object = state
            .object(kind, &key)
            .ok_or_else(|| format!("there is no {kind} {key}"))?;
        if let Some(owner) = object
            .meta()
            .controller()
            .filter(|owner| owner.kind == Kind::Deployment.as_str())
        {
            return Err(format!(
                "Deployment {} sets the replicas of {kind} {key}: scale that instead",
                owner.name
            ));
        }
        Self::new(state, object).ok_or_else(|| format!("{kind} {key} has no replicas to scale"))
    }

    /// `None` if the object has no replicas.
    pub fn new(state: &'a State, object: &'a Object) -> Option<Self> {
        let mut selector = object.pod_selector();
        let mut replicas_path = ".spec.replicas";
        let replicas = match object {
            Object::Deployment(deployment) => deployment.spec.replicas,
            Object::ReplicaSet(set) => set.spec.replicas,
            Object::ReplicationController(set) => set.spec.replicas,
            Object::StatefulSet(set) => set.spec.replicas,
            Object::Custom(custom) => {
                let kind = object.kind();
                let scale = state
                    .catalog()
                    .definition(kind)?
                    .version(kind.version())?
                    .scale()?;
                let field = |path: &str| custom.field(path.trim_start_matches('.'));
                let labels = field(&scale.label_selector_path)
                    .and_then(Value::as_str)
                    .filter(|text| !text.is_empty());
                selector = labels.and_then(|text| text.parse().ok()).map(Cow::Owned);
                replicas_path = &scale.spec_replicas_path;
                i32::try_from(field(replicas_path)?.as_u64()?).ok()?
            }
            _ => return None,
        };
        Some(Self {
            replicas,
            object,
            selector,
            replicas_path,
            state,
        })
    }

    /// The selected pods that have not ended and are not being deleted.
    pub fn pods(&self) -> Vec<&Pod> {
        let Some(selector) = &self.selector else {
            return Vec::new();
        };
        let namespace = &self.object.meta().namespace;
        let counts = |pod: &&Pod| is_active(pod) && selector.matches(&pod.metadata.labels);
        if selector.match_labels.is_empty() {
            return self.state.list::<Pod>(Some(namespace)).filter(counts).collect();
        }
        self.state
            .pods_labelled(namespace, &selector.match_labels)
            .filter(counts)
            .collect()
    }

    /// The name of another autoscaler for the same workload, or for the same pods.
    pub(super) fn conflicting_autoscaler(&self, autoscaler: &'a HorizontalPodAutoscaler) -> Option<&'a str> {
        let all = self
            .state
            .list::<HorizontalPodAutoscaler>(Some(&autoscaler.metadata.namespace));
        let overlaps = |other: Self| {
            other.object.meta().uid == self.object.meta().uid || self.selects(&other) || other.selects(self)
        };
        all.filter(|other| other.metadata.name != autoscaler.metadata.name)
            .find(|other| Self::of(self.state, other).is_ok_and(overlaps))
            .map(|other| other.metadata.name.as_str())
    }

    fn selects(&self, other: &Self) -> bool {
        let both = self.selector.as_ref().zip(other.object.pod_template());
        both.is_some_and(|(selector, (template, _))| selector.matches(&template.metadata.labels))
    }

    /// # Errors
    /// If the definition of a custom object does not allow this number.
    pub(super) fn scale(&self, replicas: i32) -> Result<Change, String> {
        let mut object = self.object.clone();
        match &mut object {
            Object::Deployment(deployment) => deployment.spec.replicas = replicas,
            Object::ReplicaSet(set) => set.spec.replicas = replicas,
            Object::ReplicationController(set) => set.spec.replicas = replicas,
            Object::StatefulSet(set) => set.spec.replicas = replicas,
            custom => {
                let mut document = self.state.catalog().document(custom, custom.kind().version());
                if let Some(field) = document.pointer_mut(&self.replicas_path.replace('.', "/")) {
                    *field = json!(replicas);
                }
                let decoded = self.state.decode(document, skep_api::admit::Validation::Strict);
                *custom = decoded
                    .map_err(|causes| causes.first().map_or_default(ToString::to_string))?
                    .object;
                custom.meta_mut().clone_from(self.object.meta());
            }
        }
        Ok(Change::update(object))
    }
}

fn kind_of(state: &State, autoscaler: &HorizontalPodAutoscaler) -> Option<Kind> {
    let wanted = &autoscaler.spec.scale_target_ref;
    let group = wanted.api_version.split_once('/').map_or("", |(group, _)| group);
    if ["", "apps", "extensions"].contains(&group) {
        return Kind::ALL
            .iter()
            .copied()
            .find(|kind| kind.as_str() == wanted.kind);
    }
    state
        .catalog()
        .kind_of(&json!({ "apiVersion": wanted.api_version, "kind": wanted.kind }))
        .ok()
}
