//! The end of an installation: the wait for its workloads, and the pruning that depends on it.

use std::time::Duration;

use skep_api::ApplicationObject;

use super::{Installation, charts::ChartRelease};
use crate::{
    app::{self, entry},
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
            pruning,
            ..
        } = self;
        let options = session.options;
        let say = |line: &str| session.say(line);
        let pruned = if is_moving || !(options.wait || options.postpones_pruning) {
            session
                .retry(async || app::prune(record, wanted, *pruning, say).await)
                .await?
        } else {
            session
                .retry(async || app::make_way(record, wanted, all, *pruning, say).await)
                .await?
        };
        if is_moving {
            objects.apply(session).await?;
        }
        session
            .retry(async || app::absorb(record, wanted.1).await)
            .await?;
        if options.wait {
            objects.wait(session).await.inspect_err(|_| if pruned.is_pending && !options.roll_back {
                session.ctx.note("Pruning is not finished; if the release needs the room, --wait=false prunes at once.");
            })?;
        }
        if options.wait && (options.roll_back || pruned.is_pending) {
            let steady = async || rollout::until_steady(session.ctx, wanted.0, options.timeout).await;
            session.retry(steady).await?;
        }
        match (pruned.is_pending, options.wait) {
            (false, _) => Ok(()),
            (true, false) => session.retry(async || record.postpone_pruning().await).await,
            (true, true) => session
                .retry(async || app::prune(record, wanted, *pruning, say).await)
                .await
                .map(drop),
        }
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
            session.say(line)
        })
        .await
        .map(|_| true)
    }
}
