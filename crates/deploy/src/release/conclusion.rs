//! The end of an installation: the wait for its workloads, and the pruning that depends on it.

use std::time::Duration;

use skep_api::ApplicationObject;

use super::{Installation, Session, charts::ChartRelease};
use crate::{
    app::{self, Pruning, Record, entry},
    rollout,
};

/// Short, as the next revision waits meanwhile; the pruning is tried again when the release is healthy again.
const RELAPSE_TIMEOUT: Duration = Duration::from_secs(5);

impl Installation<'_> {
    /// Waits for the workloads, and prunes. If an object `is_moving` out of a chart, that chart goes first.
    pub(super) async fn conclude(
        &mut self,
        wanted: (&[ApplicationObject], &[String]),
        is_moving: bool,
    ) -> anyhow::Result<()> {
        let Self {
            session,
            record,
            objects,
            all,
            content,
            pruning,
            ..
        } = self;
        let options = session.options;
        let print_line = |line: &str| session.print_line(line);
        let pruned = if is_moving || !(options.wait || options.postpones_pruning) {
            session
                .retry(async || app::prune(record, wanted, *pruning, print_line).await)
                .await?
        } else {
            session
                .retry(async || app::prune_conflicting(record, wanted, all, *pruning, print_line).await)
                .await?
        };
        if is_moving {
            objects.apply(session).await?;
        }
        session
            .retry(async || app::absorb(record, wanted.1).await)
            .await?;
        if options.wait {
            super::snapshot::wait(session, content).await?;
            objects.wait(session).await.inspect_err(|_| if pruned.is_pending && !options.roll_back {
                session.ctx.note("Pruning is not finished; if the release needs the room, --wait=false prunes at once.");
            })?;
            session
                .prune_when_steady(record, wanted, pruned.is_pending.then_some(*pruning), print_line)
                .await?;
        } else if pruned.is_pending {
            session.retry(async || record.postpone_pruning().await).await?;
        }
        Ok(())
    }

    /// Only prunes, as the deployed release with this number. False if its workloads do not stay ready.
    pub(crate) async fn prune_as(mut self, number: i32) -> anyhow::Result<bool> {
        let session = self.session;
        let documents = self.objects.documents(session.ctx, true).await?;
        let mut wanted = Vec::from_iter(documents.iter().map(|document| entry(&document.id)));
        for chart in &self.charts {
            wanted.extend(chart.entries(session).await?);
        }
        let names = Vec::from_iter(self.charts.iter().map(ChartRelease::name));
        if rollout::until_steady(session.ctx, &wanted, RELAPSE_TIMEOUT)
            .await
            .is_err()
        {
            return Ok(false);
        }
        self.record.resume(number);
        app::prune(&mut self.record, (&wanted, &names), self.pruning, |line| {
            session.print_line(line)
        })
        .await
        .map(|_| true)
    }
}

impl Session<'_> {
    /// The end of a release whose workloads are ready. They have to stay so if a rollback or the `pending` pruning depends on it.
    /// Returns the number of deletions.
    pub(crate) async fn prune_when_steady(
        &self,
        record: &mut Record<'_>,
        wanted: (&[ApplicationObject], &[String]),
        pending: Option<Pruning>,
        print_line: impl Fn(&str) -> anyhow::Result<()> + Copy,
    ) -> anyhow::Result<usize> {
        if self.options.roll_back || pending.is_some() {
            let steady = async || rollout::until_steady(self.ctx, wanted.0, self.options.timeout).await;
            self.retry(steady).await?;
        }
        let Some(pruning) = pending else { return Ok(0) };
        let prune = async || app::prune(record, wanted, pruning, print_line).await;
        Ok(self.retry(prune).await?.deleted)
    }
}
