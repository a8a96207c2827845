//! Replication controllers.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{
    LabelSelector, ObjectMeta, PodTemplateSpec, ReplicaSetStatus, default,
    errors::Errors,
    is_default,
    kind::{Rules, Selectable},
    path::Path,
    validate,
};

/// Keeps a number of identical pods running; the predecessor of ReplicaSet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ReplicationController {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: ReplicationControllerSpec,
    /// Observed state.
    pub status: ReplicaSetStatus,
}

/// Desired state of a replication controller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ReplicationControllerSpec {
    /// How many pods there should be; 1 where not stated.
    pub replicas: i32,
    /// Seconds a pod must have been ready to count as available.
    #[serde(skip_serializing_if = "is_default")]
    pub min_ready_seconds: i32,
    /// Labels of its pods; those of the template where not stated.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-map-type" = "atomic")))]
    pub selector: BTreeMap<String, String>,
    /// Template for new pods.
    pub template: PodTemplateSpec,
}

impl Default for ReplicationControllerSpec {
    fn default() -> Self {
        Self {
            replicas: 1,
            min_ready_seconds: 0,
            selector: BTreeMap::new(),
            template: PodTemplateSpec::default(),
        }
    }
}

impl ReplicationControllerSpec {
    /// The selector in the form that other workloads have.
    pub fn label_selector(&self) -> LabelSelector {
        LabelSelector {
            match_labels: self.selector.clone(),
            ..LabelSelector::default()
        }
    }
}

impl Rules for ReplicationController {
    const SELECTABLE: &'static [Selectable<Self>] = &[("status.replicas", |controller| {
        controller.status.replicas.to_string().into()
    })];

    fn apply_defaults(&mut self, warnings: &mut Vec<String>) {
        for labels in [&mut self.spec.selector, &mut self.metadata.labels] {
            if labels.is_empty() {
                labels.clone_from(&self.spec.template.metadata.labels);
            }
        }
        default::pod::spec(
            &mut self.spec.template.spec,
            &Path::ROOT.field("spec.template.spec"),
            warnings,
        );
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        let spec = &self.spec;
        let path = root.field("spec");
        validate::meta::non_negative(spec.replicas, &path.field("replicas"), errors);
        validate::meta::non_negative(spec.min_ready_seconds, &path.field("minReadySeconds"), errors);
        validate::workload::pods(&spec.label_selector(), &spec.template, &path, errors);
    }
}
