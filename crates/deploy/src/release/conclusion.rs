//! The end of an installation: the wait for its workloads, and the pruning that depends on it.

use std::{cell::RefCell, time::Duration};

use skep_api::ApplicationObject;
use skep_deploy_plan::{
    Stage, Step,
    sync_order::{Hook, Wave},
};

use super::{Installation, Session, objects::entry_of};
use crate::{
    app::{self, Pruning, Record},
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
        let session = self.session;
        let options = session.options;
        let print_line = |line: &str| session.print_line(line);
        let mut is_pending = if is_moving || !(options.wait || options.is_pull) {
            let prune = async || app::prune(&mut self.record, wanted, self.pruning, print_line).await;
            session.retry(prune).await?.is_pending
        } else {
            self.prune_conflicting(wanted.0).await?
        };
        let steps = self
            .plan
            .steps
            .iter()
            .filter(|step| step.stage != Stage::Namespaces);
        let ordinary = steps
            .filter_map(Step::written)
            .filter(|new| Hook::of(&new.object).is_none());
        let documents = Vec::from_iter(ordinary.cloned());
        if is_moving {
            session
                .run(&self.plan_now(Stage::Wave(Wave::DEFAULT), &documents).await?)
                .await?;
        }
        let record = &mut self.record;
        session
            .retry(async || app::absorb(record, wanted.1).await)
            .await?;
        if options.wait {
            super::snapshot::wait(session, &self.content).await?;
            let ready = session.wait_for_all(&self.plan).await;
            if ready.is_err() && is_pending && !options.roll_back {
                session.ctx.note(
                    "Pruning is not finished; if the release needs the room, --wait=false prunes at once.",
                );
            }
            ready?;
            if is_pending && !options.is_pull {
                record.await_children(options).await;
            }
            let pending = is_pending.then_some(self.pruning);
            let plain = Vec::from_iter(documents.iter().map(entry_of));
            is_pending = session
                .prune_when_steady(record, wanted, &plain, pending, print_line)
                .await?
                .is_pending;
        }
        self.postpone_pruning_if(is_pending).await
    }

    /// Only prunes: the settings for that may have changed, or a sibling has become readable.
    pub(super) async fn conclude_unchanged(&mut self) -> anyhow::Result<()> {
        let wanted = self.installed_entries().await?;
        self.record.mark_children_dropped(&self.dropped_children).await?;
        self.claim(&wanted).await?;
        let is_pending = self.prune_conflicting(&wanted).await?;
        self.postpone_pruning_if(is_pending).await
    }

    /// Deletes the dropped objects that could keep the release from getting healthy. True if others are left to delete.
    pub(super) async fn prune_conflicting(&mut self, objects: &[ApplicationObject]) -> anyhow::Result<bool> {
        let session = self.session;
        let names = self.chart_names();
        let print_line = |line: &str| session.print_line(line);
        let prune = async || {
            app::prune_conflicting(
                &mut self.record,
                (objects, &names),
                &self.wanted.manifests,
                self.pruning,
                print_line,
            )
            .await
        };
        Ok(session.retry(prune).await?.is_pending)
    }

    async fn postpone_pruning_if(&self, is_pending: bool) -> anyhow::Result<()> {
        let app = self.record.app();
        if is_pending && app.spec.source.is_some() {
            self.session
                .retry(async || self.record.postpone_pruning().await)
                .await?;
        } else if is_pending {
            self.session.ctx.warn(format_args!(
                "nothing is pruned until the release's applications are synced: then run {}",
                app.command("sync")
            ));
        }
        Ok(())
    }

    /// Only prunes, as the deployed release with this number, and returns a line for each dropped object. `None` if it is too early.
    pub(crate) async fn prune_as(mut self, number: i32) -> anyhow::Result<Option<Vec<String>>> {
        let wanted = self.installed_entries().await?;
        let names = self.chart_names();
        if rollout::until_steady(self.session.ctx, &wanted, RELAPSE_TIMEOUT)
            .await
            .is_err()
        {
            return Ok(None);
        }
        self.record.resume(number);
        let lines = RefCell::new(Vec::new());
        let collect = |line: &str| {
            lines.borrow_mut().push(line.to_owned());
            Ok(())
        };
        let pruned = app::prune(&mut self.record, (&wanted, &names), self.pruning, collect).await?;
        Ok((!pruned.is_pending).then(|| lines.take()))
    }

    /// The entries of a release that is applied.
    async fn installed_entries(&self) -> anyhow::Result<Vec<ApplicationObject>> {
        let mut entries = self.objects.lasting_entries(self.session.ctx).await?;
        for chart in &self.charts {
            entries.extend(chart.entries(self.session, &self.record.app().spec).await?);
        }
        Ok(entries)
    }
}

impl Session<'_> {
    /// The end of a release whose workloads are ready. They have to stay so if a rollback or the `pending` pruning depends on it.
    /// Otherwise those among its `plain` manifests only have to survive their start, and Helm's verdict stands for charts.
    pub(crate) async fn prune_when_steady(
        &self,
        record: &mut Record<'_>,
        wanted: (&[ApplicationObject], &[String]),
        plain: &[ApplicationObject],
        pending: Option<Pruning>,
        print_line: impl Fn(&str) -> anyhow::Result<()> + Copy,
    ) -> anyhow::Result<app::Pruned> {
        if self.options.roll_back || pending.is_some() {
            let steady = async || rollout::until_steady(self.ctx, wanted.0, self.options.timeout).await;
            self.retry(steady).await?;
        } else if !self.options.is_pull {
            let started = async || rollout::until_started(self.ctx, plain, self.options.timeout).await;
            self.retry(started).await?;
        }
        let Some(pruning) = pending else {
            return Ok(app::Pruned::default());
        };
        let prune = async || app::prune(record, wanted, pruning, print_line).await;
        self.retry(prune).await
    }
}
