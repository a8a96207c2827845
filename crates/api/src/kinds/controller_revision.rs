//! Controller revisions.

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

use crate::{ObjectMeta, PodTemplateSpec, Shared, is_default, object::drop_nulls};

/// An immutable snapshot of a controller's state. Those of stateful sets and daemon sets serve `skep rollout undo`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ControllerRevision {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Any JSON. Stateful sets and daemon sets keep their pod template in `spec.template`.
    pub data: ControllerRevisionData,
    /// The revision's number; the highest is the newest.
    #[serde(skip_serializing_if = "is_default")]
    pub revision: i64,
}

/// The data of a revision: any JSON, of which skep reads the pod template.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ControllerRevisionData {
    /// Empty if the data has no pod template.
    pub spec: ControllerRevisionSpec,
    /// The data as it was written, unless `spec` reproduces it.
    stated: Option<Shared<Value>>,
}

/// Fields from the spec of a set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ControllerRevisionSpec {
    /// Template for the pods.
    pub template: PodTemplateSpec,
}

/// The document of data that is only a template.
#[derive(Serialize)]
struct Typed<'a> {
    spec: &'a ControllerRevisionSpec,
}

impl ControllerRevisionData {
    /// The data as it was written; `None` if it is only a pod template in skep's own spelling.
    pub fn stated(&self) -> Option<&Value> {
        self.stated.as_deref()
    }

    /// True if the data has a pod template.
    pub fn has_template(&self) -> bool {
        !self.spec.template.spec.containers.is_empty()
    }

    fn of(stated: Value) -> Self {
        let mut template = stated["spec"]["template"].clone();
        drop_nulls(&mut template);
        let spec = ControllerRevisionSpec {
            template: serde_json::from_value(template).unwrap_or_default(),
        };
        let is_exact = serde_json::to_value(Typed { spec: &spec }).is_ok_and(|typed| typed == stated);
        Self {
            spec,
            stated: (!is_exact).then(|| stated.into()),
        }
    }
}

impl From<ControllerRevisionSpec> for ControllerRevisionData {
    fn from(spec: ControllerRevisionSpec) -> Self {
        Self { spec, stated: None }
    }
}

impl Serialize for ControllerRevisionData {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match &self.stated {
            Some(stated) => stated.serialize(serializer),
            None => Typed { spec: &self.spec }.serialize(serializer),
        }
    }
}

impl<'de> Deserialize<'de> for ControllerRevisionData {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Value::deserialize(deserializer).map(Self::of)
    }
}
