//! Takes existing objects into a Helm release. Helm's own `--take-ownership` would also take those of other releases.

use anyhow::bail;
use serde_json::json;
use skep_client::{Header, live, reads};
use tokio::process::Command;

use super::ChartRelease;
use crate::{
    chart::{
        helm::{HelmError, capture},
        revision,
    },
    release::session::Session,
};

const RELEASE: &str = "meta.helm.sh/release-name";
const NAMESPACE: &str = "meta.helm.sh/release-namespace";

impl ChartRelease {
    pub(super) fn adopts(&self) -> bool {
        self.chart.settings.is_some()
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

    /// Changes only metadata, so no pod restarts.
    async fn adopt(&self, session: &Session<'_>, is_upgrade: bool) -> anyhow::Result<()> {
        let ctx = session.ctx;
        let own = (self.chart.release.as_str(), self.namespace.as_str());
        let mut existing = Vec::new();
        let objects = self.preview(session, is_upgrade).await?;
        for document in revision::documents(ctx, &self.namespace, objects).await? {
            let Some(live) = reads::find(ctx, &document.id).await? else {
                continue;
            };
            let annotation = |name: &str| Header::of(&live).annotation(name);
            match annotation(RELEASE).zip(annotation(NAMESPACE)) {
                // Charts share those of their `crds`. Helm refuses one among the templates.
                Some(_) if document.id.kind == skep_api::Kind::CustomResourceDefinition => {}
                Some(other @ (release, namespace)) if other != own => bail!(
                    "{} belongs to the Helm release {release} in {namespace}: to take that over, name it in spec.source.helm.releaseName and targetNamespace",
                    document.id
                ),
                _ => existing.push(document.id),
            }
        }
        let metadata = json!({
            "labels": { "app.kubernetes.io/managed-by": "Helm" },
            "annotations": { RELEASE: own.0, NAMESPACE: own.1 },
        });
        for id in existing {
            live::merge(ctx, &id, "", json!({ "metadata": metadata })).await?;
        }
        Ok(())
    }
}
