//! Applies the manifests and charts of a release, wave by wave. A release without annotations has one wave.

use std::time::Duration;

use anyhow::{Context as _, bail};
use skep_api::{Application, ApplicationObject, Kind, rollout::KINDS};
use skep_client::{ResourceId, errors::one_line};
use skep_deploy_plan::{
    Action, Item, Reuse, Stage, Step,
    sync_order::{Hook, Phase, Wave},
};
use tokio::time::{Instant, timeout_at};

use super::{
    Installation,
    hooks::{HookRun, Permanent, is_permanent},
    objects::entry_of,
    session::is_transient,
};
use crate::app;

/// How long a pull waits for a wave before it frees its slot, which the children in that wave may need.
const PULL_WAIT_MAX: Duration = Duration::from_secs(5);

/// Ends a pull whose wave is not healthy yet. The release stays pending, and the next pull resumes it.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct WaveNotReady(String);

/// True if the release is neither deployed nor has failed.
pub(super) fn is_unfinished(error: &anyhow::Error) -> bool {
    is_transient(error) || error.is::<WaveNotReady>()
}

impl Installation<'_> {
    /// Applies all waves and concludes the release; after a failure, runs the hooks for that.
    pub(super) async fn apply(&mut self) -> anyhow::Result<()> {
        let session = self.session;
        let mut run = HookRun::of(&self.record);
        if self.is_ordered {
            run.save(session, &self.record).await?;
        }
        let outcome = match Box::pin(self.apply_waves(&mut run)).await {
            Err(error) if is_unfinished(&error) => return Err(error),
            Err(failure) if self.is_ordered => Err(Box::pin(self.after_failure(&mut run, failure)).await),
            outcome => outcome,
        };
        // The next attempt after a refusal goes on with this run.
        let has_ended = outcome.as_ref().err().is_none_or(is_permanent);
        let annotations = &self.record.app().metadata.annotations;
        if has_ended && (self.is_ordered || annotations.contains_key(Application::SYNC_PROGRESS)) {
            session
                .retry(async || self.record.annotate(Application::SYNC_PROGRESS, None).await)
                .await?;
        }
        outcome
    }

    async fn apply_waves(&mut self, run: &mut HookRun) -> anyhow::Result<()> {
        let session = self.session;
        let names = self.chart_names();
        let mut wanted = self.objects.entries();
        let is_moving = wanted.iter().any(|object| self.leaves_chart(object));
        self.claim(&wanted).await?;
        let mut waves = Vec::from_iter(self.wanted.waves());
        waves.retain(|wave| wave.phase != Phase::SyncFail);
        let first_of_sync = waves.partition_point(|wave| wave.phase < Phase::Sync);
        for (index, &wave) in waves.iter().enumerate() {
            if index == first_of_sync {
                self.stop_predecessors().await?;
            }
            let mut documents = self.apply_wave(run, index, wave).await?;
            let mut entries = Vec::from_iter(documents.iter().map(entry_of));
            if wave == Wave::DEFAULT {
                entries.extend(Box::pin(self.apply_charts()).await?);
            }
            wanted.extend(entries.iter().cloned());
            if !self.is_ordered {
                continue;
            }
            let next = waves.get(index + 1);
            if wave.phase == Phase::Sync && next.is_some_and(|next| next.phase == Phase::PostSync) {
                self.prune_conflicting(&[&wanted[..], &self.wanted.entries].concat())
                    .await?;
            }
            documents.retain(|document| next.is_some() || Hook::of(&document.object).is_some());
            let advanced = run.complete_wave(session, index, &documents).await;
            if advanced.with_context(|| wave.to_string())? {
                run.save(session, &self.record).await?;
            }
            if self
                .plan
                .stage(Stage::Wave(wave))
                .any(|step| step.action == Action::Wait)
            {
                self.await_health(wave, &entries).await?;
                session
                    .retry(async || self.record.check_is_current().await)
                    .await?;
            }
        }
        run.delete_hooks(session, true).await?;
        if self.is_ordered {
            let lasting = session
                .retry(async || self.objects.lasting_entries(session.ctx).await)
                .await?;
            wanted.retain(|object| !object.dropped);
            wanted.extend(lasting);
        }
        Box::pin(self.conclude((&wanted, &names), is_moving)).await
    }

    /// Helm deletes an object that moves from a chart into the manifests.
    fn leaves_chart(&self, object: &ApplicationObject) -> bool {
        let spec = &self.record.app().spec;
        spec.position(object.identity())
            .is_ok_and(|at| !spec.objects[at].chart.is_empty())
    }

    pub(super) async fn claim(&mut self, objects: &[ApplicationObject]) -> anyhow::Result<()> {
        let session = self.session;
        session.retry(async || self.record.claim(objects).await).await?;
        session
            .retry(async || self.record.readopt_children(objects).await)
            .await
    }

    /// Stops the dropped children, and the dropped workloads whose claims, paths or ports the release needs.
    async fn stop_predecessors(&mut self) -> anyhow::Result<()> {
        let session = self.session;
        let names = self.chart_names();
        self.plan.check()?;
        let stop = async || {
            self.record.mark_children_dropped(&self.dropped_children).await?;
            app::stop_predecessors(
                &mut self.record,
                (&self.wanted.entries, &names),
                &self.wanted.manifests,
                self.pruning,
                |line| session.print_line(line),
            )
            .await
        };
        session.retry(stop).await
    }

    /// Returns the documents of the wave.
    async fn apply_wave(&mut self, run: &mut HookRun, index: usize, wave: Wave) -> anyhow::Result<Vec<Item>> {
        let session = self.session;
        let stage = Stage::Wave(wave);
        let planned = Vec::from_iter(
            self.plan
                .stage(stage)
                .filter(|step| step.written().is_some())
                .cloned(),
        );
        let mut documents = Vec::from_iter(planned.iter().filter_map(Step::written).cloned());
        session
            .run(&run.begin_wave(session, index, planned).await?)
            .await?;
        let late = self.objects.late_in(session.ctx, wave).await?;
        self.claim(&Vec::from_iter(late.iter().map(entry_of))).await?;
        let steps = self.plan_now(stage, &late).await?;
        session.run(&run.begin_wave(session, index, steps).await?).await?;
        documents.extend(late);
        Ok(documents)
    }

    /// Returns the entries of the charts' objects, and of the manifests that have waited for them.
    async fn apply_charts(&mut self) -> anyhow::Result<Vec<ApplicationObject>> {
        let session = self.session;
        let mut entries = Vec::new();
        for index in 0..self.charts.len() {
            let chart = &self.charts[index];
            session
                .retry(async || chart.deploy(session, self.content.is_foreign).await)
                .await?;
            if self.reuse != Reuse::None {
                let heal = async || {
                    let (documents, mut records) = chart.documents(session).await?;
                    records.extend(self.content.records.iter().cloned());
                    app::heal_chart(
                        session.ctx,
                        &chart.name(),
                        (documents, records),
                        session.options.consent(),
                    )
                    .await
                };
                session.print_line(session.retry(heal).await?.trim_end())?;
            }
            let deferred = self.objects.deferred_after(session.ctx, index).await?;
            let mut listed = session
                .retry(async || chart.entries(session, &self.record.app().spec).await)
                .await?;
            listed.extend(deferred.iter().map(entry_of));
            self.claim(&listed).await?;
            session
                .run(&self.plan_now(Stage::Wave(Wave::DEFAULT), &deferred).await?)
                .await?;
            entries.extend(listed);
        }
        Ok(entries)
    }

    /// Waits for the workloads and children of a wave. A pull stays only for those on which a rollback depends.
    async fn await_health(&self, wave: Wave, entries: &[ApplicationObject]) -> anyhow::Result<()> {
        let session = self.session;
        let options = session.options;
        let deadline = Instant::now() + PULL_WAIT_MAX;
        for object in entries {
            let is_child = self.record.app().is_child(object);
            let workload = KINDS.into_iter().find(|kind| object.is_of(*kind));
            let Some(kind) = workload.or(is_child.then_some(Kind::Application)) else {
                continue;
            };
            let id = ResourceId::new(kind, &object.namespace, &object.name);
            let ready = if !options.is_pull || !is_child && (options.roll_back || self.reuse != Reuse::None) {
                session.wait_for(&id).await
            } else if self.reuse != Reuse::None {
                // No pull would resume a rollback.
                continue;
            } else {
                // An object that is ready gets the time to say so.
                let deadline = deadline.max(Instant::now() + PULL_WAIT_MAX / 2);
                match timeout_at(deadline, session.until_ready(&id)).await {
                    Ok(ready) => ready,
                    Err(_) => bail!(WaveNotReady(format!("{wave} waits for {object}"))),
                }
            };
            ready.with_context(|| format!("{wave}: {id} is not ready, and later waves are not applied"))?;
        }
        Ok(())
    }

    /// Returns the failure, with the outcome of the `SyncFail` hooks.
    async fn after_failure(&mut self, run: &mut HookRun, failure: anyhow::Error) -> anyhow::Error {
        // The hooks belong to the other release then.
        if let Err(replaced) = self.record.check_is_current().await {
            return replaced;
        }
        match self.run_failure_hooks(run).await {
            Ok(false) => failure,
            Ok(true) => failure.context(Permanent("the SyncFail hooks have run".to_owned())),
            Err(error) => failure.context(Permanent(format!(
                "cleaning up has failed too ({})",
                one_line(&error)
            ))),
        }
    }

    /// False if there are none.
    async fn run_failure_hooks(&mut self, run: &mut HookRun) -> anyhow::Result<bool> {
        let session = self.session;
        run.delete_hooks(session, false).await?;
        let mut outcome = Ok(false);
        for (index, wave) in self.wanted.waves().into_iter().enumerate() {
            if wave.phase == Phase::SyncFail && outcome.is_ok() {
                let documents = self.apply_wave(run, index, wave).await?;
                outcome = run.complete_wave(session, index, &documents).await.map(|_| true);
            }
        }
        run.delete_hooks(session, outcome.is_ok()).await?;
        outcome
    }
}
