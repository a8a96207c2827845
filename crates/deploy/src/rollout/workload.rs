//! The workloads that have rollouts.

use anyhow::{Context as _, bail};
use serde_json::Value;
use skep_api::{Kind, LabelSelector, Object, ObjectMeta, PodTemplateSpec, rollout::Stage};
use skep_client::{Context, ResourceId, reads};

/// A deployment, stateful set or daemon set.
#[derive(Clone, Debug)]
pub struct Workload {
    /// The whole object.
    pub object: Object,
    /// The template of its pods.
    pub template: PodTemplateSpec,
    /// The selector of its pods.
    pub selector: LabelSelector,
}

impl Workload {
    /// Reads a workload.
    ///
    /// # Errors
    /// If it does not exist, or the server cannot be reached.
    pub async fn get(ctx: &Context, id: &ResourceId) -> anyhow::Result<Self> {
        Self::of(reads::get(ctx, id).await?)
    }

    /// The workload of a document.
    ///
    /// # Errors
    /// If the document is something else.
    pub fn of(document: Value) -> anyhow::Result<Self> {
        let object = Object::from_value(document)?;
        let (Some((template, _)), Some(selector)) = (object.pod_template(), object.pod_selector()) else {
            bail!("a {} has no rollouts", object.kind().singular());
        };
        let template = template.clone();
        let selector = selector.into_owned();
        Ok(Self {
            object,
            template,
            selector,
        })
    }

    /// The kind of workload.
    pub fn kind(&self) -> Kind {
        self.object.kind()
    }

    /// Its metadata.
    pub fn meta(&self) -> &ObjectMeta {
        self.object.meta()
    }

    /// The stage of its rollout.
    ///
    /// # Errors
    /// If its kind has pods, but no rollouts.
    pub fn stage(&self) -> anyhow::Result<Stage> {
        Stage::of(&self.object).with_context(|| format!("a {} has no rollouts", self.kind().singular()))
    }

    /// True if the status describes the current spec.
    pub fn is_observed(&self) -> bool {
        self.object.progress().is_none_or(|progress| progress.is_observed)
    }

    /// True for a deployment whose rollouts are paused.
    pub fn is_paused(&self) -> bool {
        matches!(&self.object, Object::Deployment(deployment) if deployment.spec.paused)
    }
}
