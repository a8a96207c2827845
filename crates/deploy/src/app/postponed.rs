//! Pruning for a pull that does not wait for its workloads: the application carries a note until its release is healthy.

use serde_json::json;
use skep_api::Application;
use skep_client::{Context, live};

use super::{Origin, Record, pulled, store};
use crate::release::{InstallOptions, Installation, Request, Session};

impl Record<'_> {
    /// Leaves the pruning of this release to [`finish_pruning`].
    pub(crate) async fn postpone_pruning(&self) -> anyhow::Result<()> {
        let number = self.number().map(|number| number.to_string());
        self.annotate(Application::PRUNE_PENDING, number).await
    }

    /// Sets or removes an annotation of the application, if there is one.
    pub(crate) async fn annotate(&self, key: &str, value: Option<String>) -> anyhow::Result<()> {
        if self.exists() {
            annotate(self.ctx, &self.app, key, value).await?;
        }
        Ok(())
    }
}

/// Deletes what the last release has dropped, if that was postponed and the release is healthy now. Returns a line for each object.
///
/// # Errors
/// If the server or Helm refuses.
pub async fn finish_pruning(
    ctx: &Context,
    app: &Application,
    options: &InstallOptions,
) -> anyhow::Result<Vec<String>> {
    if !app.has_pending_pruning() {
        return Ok(Vec::new());
    }
    let app = &pulled::until(ctx, app, options, |app| app.health().is_some()).await?;
    let Some(release) = app.spec.releases.last().filter(|_| app.is_pruning_due()) else {
        return Ok(Vec::new());
    };
    let origin = Origin::next_of(app, release.method, String::new());
    let request = Request::stored(origin, store::read(ctx, app, release).await?);
    let session = Session { ctx, options };
    let installation = Installation::prepare(&session, request).await?;
    let lines = installation.prune_as(release.number).await?;
    if lines.is_some() {
        annotate(ctx, app, Application::PRUNE_PENDING, None).await?;
    }
    Ok(lines.unwrap_or_default())
}

async fn annotate(ctx: &Context, app: &Application, key: &str, value: Option<String>) -> anyhow::Result<()> {
    let patch = json!({"metadata": {"annotations": {key: value}}});
    live::merge(ctx, &pulled::id(app), "", patch).await.map(drop)
}
