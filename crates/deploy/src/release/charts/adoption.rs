//! Takes existing objects into a Helm release. Helm's own `--take-ownership` would also take those of other releases.

use anyhow::bail;
use serde_json::{Value, json};
use skep_api::{
    Kind,
    merge::{LAST_APPLIED, last_applied},
};
use skep_client::{Context, Header, ResourceId, errors::if_permitted, live, reads};
use tokio::process::Command;

use super::ChartRelease;
use crate::{
    chart::{
        helm::{HelmError, capture},
        revision,
    },
    release::session::Session,
    untyped::items,
};

const RELEASE: &str = "meta.helm.sh/release-name";
const NAMESPACE: &str = "meta.helm.sh/release-namespace";

/// The field managers of Argo CD, Fleet and Flux for the objects of a chart.
const PREDECESSORS: [&str; 3] = ["argocd-controller", "fleetagent", "helm-controller"];

impl ChartRelease {
    pub(super) fn adopts(&self) -> bool {
        self.chart.settings.is_some() && self.is_run_as_user()
    }

    /// Runs an installation or an upgrade. Helm checks the ownership before it changes an object or runs a hook.
    pub(super) async fn run_adopting(
        &self,
        session: &Session<'_>,
        command: &mut Command,
        is_upgrade: bool,
    ) -> anyhow::Result<()> {
        match capture(command).await {
            Err(error) if self.adopts() && error.downcast_ref().is_some_and(HelmError::is_of_ownership) => {
                self.adopt(session, is_upgrade).await?;
                capture(command).await.map(drop)
            }
            result => result.map(drop),
        }
    }

    /// Takes the objects that another program has installed as this release, which Helm accepts as they are. The release may have no
    /// record here: Flux keeps it in the namespace of the HelmRelease.
    pub(super) async fn inherit(&self, session: &Session<'_>) -> anyhow::Result<()> {
        let ctx = session.ctx;
        for document in revision::documents(ctx, &self.namespace, self.objects(session).await?).await? {
            if let Some(Some(live)) = if_permitted(reads::find(ctx, &document.id).await)?
                && release_of(&live) == Some((self.chart.release.as_str(), self.namespace.as_str()))
            {
                self.take_over(ctx, &document.id, &live).await?;
            }
        }
        Ok(())
    }

    async fn adopt(&self, session: &Session<'_>, is_upgrade: bool) -> anyhow::Result<()> {
        let ctx = session.ctx;
        let own = (self.chart.release.as_str(), self.namespace.as_str());
        let mut existing = Vec::new();
        let objects = self.preview(session, is_upgrade).await?;
        for document in revision::documents(ctx, &self.namespace, objects).await? {
            let Some(live) = reads::find(ctx, &document.id).await? else {
                continue;
            };
            match release_of(&live) {
                // Charts share those of their `crds`. Helm refuses one among the templates.
                Some(_) if document.id.kind == Kind::CustomResourceDefinition => {}
                Some(other @ (release, namespace)) if other != own => bail!(
                    "{} belongs to the Helm release {release} in {namespace}: to take that over, name it in spec.source.helm.releaseName and targetNamespace",
                    document.id
                ),
                _ => existing.push((document.id, live)),
            }
        }
        for (id, live) in existing {
            self.take_over(ctx, &id, &live).await?;
        }
        Ok(())
    }

    /// Changes only metadata, so no pod restarts.
    async fn take_over(&self, ctx: &Context, id: &ResourceId, live: &Value) -> anyhow::Result<()> {
        let live = reads::with_managed_fields(ctx, id.kind, live).await?;
        let metadata = json!({
            "labels": { "app.kubernetes.io/managed-by": "Helm" },
            // The check for drift would take the fields of an earlier client-side apply for dropped ones.
            "annotations": { RELEASE: self.chart.release, NAMESPACE: self.namespace, LAST_APPLIED: null },
            "managedFields": without_predecessors(&live["metadata"]["managedFields"]),
        });
        live::merge(ctx, id, "", json!({ "metadata": metadata }))
            .await
            .map(drop)
    }
}

/// The name and the namespace of the Helm release that has the object.
fn release_of(live: &Value) -> Option<(&str, &str)> {
    let annotation = |name: &str| Header::of(live).annotation(name);
    annotation(RELEASE).zip(annotation(NAMESPACE))
}

/// Server-side apply keeps a field that the chart drops for as long as another manager has it. Helm inherits the fields that a
/// predecessor has applied, but not those of its updates, which include defaults.
fn without_predecessors(entries: &Value) -> Value {
    let (former, mut kept): (Vec<_>, Vec<_>) = items(entries).cloned().partition(|entry| {
        let manager = entry["manager"].as_str().unwrap_or_default();
        PREDECESSORS.contains(&manager) || manager.ends_with(last_applied::MANAGER_SUFFIX)
    });
    let is_apply = |entry: &Value| entry["operation"] == "Apply";
    if !kept
        .iter()
        .any(|entry| is_apply(entry) && entry["manager"] == "helm")
        && let Some(mut entry) = former.into_iter().find(is_apply)
    {
        entry["manager"] = "helm".into();
        kept.push(entry);
    }
    // An empty list would keep the stored entries.
    if kept.is_empty() { json!([{}]) } else { kept.into() }
}
