//! State shared by the steps of an installation, and their retries on a link that comes and goes.

use std::time::{Duration, Instant};

use skep_api::Kind;
use skep_client::{Context, ResourceId, errors, reads};
use skep_image_registry::Error;

use super::InstallOptions;
use crate::chart::helm::HelmError;

const RETRY_DELAY: Duration = Duration::from_secs(2);

pub(crate) struct Session<'a> {
    pub ctx: &'a Context,
    pub options: &'a InstallOptions,
}

impl Session<'_> {
    pub(crate) fn print_line(&self, text: &str) -> anyhow::Result<()> {
        if self.options.quiet || text.is_empty() {
            return Ok(());
        }
        self.ctx.print(&format!("{}\n", text.trim_start()))
    }

    /// Repeats an idempotent step while the cluster is unavailable, up to the timeout.
    pub(crate) async fn retry<T>(&self, step: impl AsyncFnMut() -> anyhow::Result<T>) -> anyhow::Result<T> {
        self.resume(|| 0, step).await
    }

    /// As [`Self::retry`]; the timeout starts again whenever the transfer's `position` has advanced.
    pub(crate) async fn resume<T>(
        &self,
        position: impl Fn() -> u64,
        step: impl AsyncFnMut() -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        self.repeat(is_transient, position, step).await
    }

    /// As [`Self::resume`], for the errors that `may_pass`.
    pub(crate) async fn repeat<T>(
        &self,
        may_pass: impl Fn(&anyhow::Error) -> bool,
        position: impl Fn() -> u64,
        mut step: impl AsyncFnMut() -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        let mut furthest = None;
        let mut stalled_since = Instant::now();
        loop {
            let error = match step().await {
                Err(error) if may_pass(&error) => error,
                result => return result,
            };
            if Some(position()) > furthest {
                (furthest, stalled_since) = (Some(position()), Instant::now());
                self.ctx
                    .warn(format_args!("trying again after: {}", errors::message(&error)));
            }
            if !self.options.timeout.is_zero() && stalled_since.elapsed() >= self.options.timeout {
                self.ctx
                    .note("The installation is incomplete; the same command resumes it.");
                return Err(error);
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }
}

/// True if the cluster may answer the same request later.
pub fn is_transient(error: &anyhow::Error) -> bool {
    errors::is_retryable(error)
        || error.downcast_ref().is_some_and(HelmError::is_connection_lost)
        || matches!(error.downcast_ref(), Some(Error::Unavailable(_)))
}

/// False also for a user who may not read namespaces, and so could hardly create one.
pub(super) async fn lacks_namespace(ctx: &Context, name: &str) -> anyhow::Result<bool> {
    match reads::find(ctx, &ResourceId::new(Kind::Namespace, "", name)).await {
        Err(error) if is_transient(&error) => Err(error),
        found => Ok(matches!(found, Ok(None))),
    }
}
