//! Jobs: pods run until enough of them have succeeded, by Kubernetes' rules.
//!
//! Every pod of a job has a finalizer until the job has counted how it ended. The new count and the removal of the
//! finalizers are one transaction, so each pod is counted exactly once, whoever deletes it and whenever.

mod adjustment;
mod backoff;
mod end;
mod indexed;
mod indexes;
mod pace;
mod pods;
mod policy;
mod release;
mod tally;
mod template;

use skep_api::{Job, Kind, ObjectKey, Pod, Resource};
use skep_state::{State, StateEvent};

use crate::{
    Context, Controller, Reconciled,
    adoption::{is_awaited, new_owners},
    count::rest,
    pods::{owners_of_kind, status_change, versions},
};
use pods::Pods;

pub use backoff::retries_at;
pub(crate) use release::JobPodController;

const NAME: &str = "job-controller";

/// The most pods counted, created or deleted in one pass; the next one continues.
const PODS_PER_PASS_MAX: usize = 500;

/// Runs the pods of each job.
#[derive(Clone, Copy, Debug)]
pub(crate) struct JobController;

impl Controller for JobController {
    fn name(&self) -> &'static str {
        NAME
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::Job)
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        if let Some((before, after)) = versions::<Pod>(event) {
            if !pods::differ(before, after) {
                return Vec::new();
            }
            let old = before.map(Resource::meta);
            let new = after.map(Resource::meta);
            let mut keys = owners_of_kind(Kind::Job, old, new);
            keys.extend(new_owners(state, event, Kind::Job));
            return keys;
        }
        let is_job = event.kind == Kind::Job && event.after.is_some();
        Vec::from_iter(is_job.then(|| (*event.key).clone()))
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        state.list::<Job>(None).map(Resource::key).collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        let job = ctx.state.get::<Job>(key);
        let Some(job) = job.filter(|job| !job.metadata.is_deleting()) else {
            return result;
        };
        if job.spec.is_managed_elsewhere() {
            if job.end().is_some() {
                end::expire(ctx, job, &mut result);
            }
            return result;
        }
        if job.end().is_some() {
            end::expire(ctx, job, &mut result);
            end::clean_up(ctx, job, &mut result);
            return result;
        }
        let has_begun = i64::from(job.status.start_time.is_some());
        if job.spec.has_manual_selector() && is_awaited(ctx.state, job, has_begun) {
            return result;
        }
        let pods = Pods::of(ctx.state, job);
        if !pods.uncounted.is_empty() {
            // What comes next depends on the new count.
            result.changes.push(tally::count(job, &pods.uncounted, ctx.now));
            return result;
        }
        let mut wanted = job.clone();
        pace::step(ctx, &mut wanted, &pods, &mut result);
        if wanted.status != job.status {
            result.changes.push(status_change(wanted));
        } else if result.changes.is_empty() {
            result.rest = rest(job.spec.parallelism.unwrap_or(1));
        }
        result
    }
}
