//! Pruning for a pull that does not wait for its workloads: the application carries a note until its release is healthy.

use serde_json::{Value, json};
use skep_api::Application;
use skep_client::{Context, live};

use super::{Origin, Record, pulled, store};
use crate::release::{InstallOptions, Installation, Request, Session};

impl Record<'_> {
    /// Leaves the pruning of this release to [`finish_pruning`].
    pub(crate) async fn postpone_pruning(&self) -> anyhow::Result<()> {
        annotate(
            self.ctx,
            &self.app,
            json!(self.number().map(|number| number.to_string())),
        )
        .await
    }
}

/// Deletes what the last release has dropped, if that was postponed and the release is healthy now.
///
/// # Errors
/// If the server or Helm refuses.
pub async fn finish_pruning(
    ctx: &Context,
    app: &Application,
    options: &InstallOptions,
) -> anyhow::Result<()> {
    if !app.has_pending_pruning() {
        return Ok(());
    }
    let app = &pulled::until(ctx, app, options, |app| app.health().is_some()).await?;
    let Some(release) = app.spec.releases.last().filter(|_| app.is_pruning_due()) else {
        return Ok(());
    };
    let origin = Origin::next_of(app, release.method, String::new());
    let request = Request::stored(origin, store::read(ctx, app, release).await?);
    let session = Session { ctx, options };
    let installation = Installation::prepare(&session, request).await?;
    if installation.prune_as(release.number).await? {
        annotate(ctx, app, Value::Null).await?;
    }
    Ok(())
}

async fn annotate(ctx: &Context, app: &Application, release: Value) -> anyhow::Result<()> {
    let patch = json!({"metadata": {"annotations": {Application::PRUNE_PENDING: release}}});
    live::merge(ctx, &pulled::id(app), "", patch).await.map(drop)
}
