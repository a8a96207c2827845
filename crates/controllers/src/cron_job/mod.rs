//! Cron jobs: start a job at each time of a schedule.
//!
//! Of several missed times, only the last one counts. A job's name contains the time that it was started for, and the time
//! is recorded in the same transaction, so that a run starts once, whatever happens to leaders and clocks.

mod due;
mod history;
mod start;

use skep_api::{CronJob, Job, Kind, ObjectKey, Resource};
use skep_state::{State, StateEvent};

use crate::{
    Context, Controller, Reconciled,
    pods::{dependents, owners_of_kind, status_change, versions},
};

pub(crate) use start::refusal;

const NAME: &str = "cronjob-controller";

/// Starts the jobs of each cron job, and removes old ones.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CronJobController;

impl Controller for CronJobController {
    fn name(&self) -> &'static str {
        NAME
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::CronJob)
    }

    fn wakes(&self, _: &State, event: &StateEvent) -> Vec<ObjectKey> {
        if let Some((before, after)) = versions::<Job>(event) {
            let facts = |job: &Job| (job.end().is_some(), job.metadata.is_deleting());
            if before.map(facts) == after.map(facts) {
                return Vec::new();
            }
            return owners_of_kind(
                Kind::CronJob,
                before.map(Resource::meta),
                after.map(Resource::meta),
            );
        }
        let is_cron_job = event.kind == Kind::CronJob && event.after.is_some();
        Vec::from_iter(is_cron_job.then(|| (*event.key).clone()))
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        state.list::<CronJob>(None).map(Resource::key).collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        let cron_job = ctx.state.get::<CronJob>(key);
        let Some(cron_job) = cron_job.filter(|cron_job| !cron_job.metadata.is_deleting()) else {
            return result;
        };
        let jobs = dependents::<Job>(ctx.state, &cron_job.metadata.uid);
        let (ended, active): (Vec<&Job>, Vec<&Job>) = jobs
            .filter(|job| !job.metadata.is_deleting())
            .partition(|job| job.end().is_some());
        let mut wanted = cron_job.clone();
        history::follow(&mut wanted, &ended, &active, ctx.now, &mut result);
        history::trim(ctx, cron_job, &ended, &mut result);
        // A start writes the status itself.
        if !start::next(ctx, &mut wanted, &active, &mut result) && wanted.status != cron_job.status {
            result.changes.push(status_change(wanted));
        }
        result
    }
}
