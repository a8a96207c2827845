//! [`HookRun`]: runs each Job of a release's waves once, also if the release is interrupted and resumed.

use anyhow::Context as _;
use futures::future::try_join_all;
use skep_api::marks::HOOK_RUN;
use skep_api::{Application, Kind};
use skep_client::{
    Header, ResourceId, reads,
    writes::{delete_if_present, deletion, request_id},
};
use skep_deploy_plan::{Action, Item, Step, dropped::holds_data};

use super::{
    failed_hooks,
    readiness::has_succeeded,
    session::{Session, is_transient},
};
use crate::{app::Record, cascade::data_deleted_with, chart::helm::HelmError, marks, sync_order::Hook};

/// The context of a failure after which a pull does not try the release again, as that would repeat a Job.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Permanent(pub String);

/// True if trying the release again would run a failed hook or Job once more.
pub fn is_permanent(error: &anyhow::Error) -> bool {
    !is_transient(error)
        && (error.is::<Permanent>() || error.downcast_ref().is_some_and(HelmError::is_failed_hook))
}

/// One pass through the waves. It is kept in the application's annotation as `RELEASE ID COMPLETED`.
pub(super) struct HookRun {
    id: String,
    /// The number of waves whose Jobs have succeeded.
    completed: usize,
    /// The hooks of the waves that have begun.
    pub hooks: Vec<Item>,
}

impl HookRun {
    /// The interrupted run of the record's release, or a new one.
    pub(super) fn of(record: &Record<'_>) -> Self {
        let noted = record.app().metadata.annotations.get(Application::SYNC_PROGRESS);
        let resumed = noted.and_then(|noted| {
            let rest = noted.strip_prefix(&format!("{} ", record.number()?))?;
            let (id, completed) = rest.split_once(' ')?;
            Some((id.to_owned(), completed.parse().ok()?))
        });
        let (id, completed) = resumed.unwrap_or_else(|| (request_id(), 0));
        Self {
            id,
            completed,
            hooks: Vec::new(),
        }
    }

    pub(super) async fn save(&self, session: &Session<'_>, record: &Record<'_>) -> anyhow::Result<()> {
        let text = record
            .number()
            .map(|number| format!("{number} {} {}", self.id, self.completed));
        session
            .retry(async || record.annotate(Application::SYNC_PROGRESS, text.clone()).await)
            .await
    }

    /// Returns the steps of the wave with this index that this run has yet to take. A hook is marked as this run's, and replaces
    /// the one of an earlier run or wave, which the plan may not have seen.
    pub(super) async fn begin_wave(
        &mut self,
        session: &Session<'_>,
        index: usize,
        steps: Vec<Step>,
    ) -> anyhow::Result<Vec<Step>> {
        let mark = format!("{}-{index}", self.id);
        let mut due = Vec::new();
        for mut step in steps {
            let Some(mut new) = step.written().cloned() else {
                continue;
            };
            let hook = Hook::of(&new.object);
            self.hooks.extend(hook.is_some().then(|| new.clone()));
            if index < self.completed && runs(&new) {
                continue;
            }
            if let Some(hook) = hook.filter(|hook| hook.runs) {
                match session
                    .retry(async || reads::find(session.ctx, &new.id).await)
                    .await?
                {
                    Some(live) if Header::of(&live).annotation(HOOK_RUN) == Some(mark.as_str()) => continue,
                    Some(live) if hook.is_recreated || has_succeeded(&live).is_err() => {
                        step.action = Action::Run;
                        step.old = Some(Item::with_id(new.id.clone(), live));
                    }
                    _ => {}
                }
                new.object["metadata"]["annotations"][HOOK_RUN] = mark.as_str().into();
                step.new = Some(new);
            }
            due.push(step);
        }
        Ok(due)
    }

    /// Waits for the Jobs and hook Pods among the documents. True if the run has advanced.
    pub(super) async fn complete_wave(
        &mut self,
        session: &Session<'_>,
        index: usize,
        documents: &[Item],
    ) -> anyhow::Result<bool> {
        if index < self.completed || !documents.iter().any(runs) {
            return Ok(false);
        }
        // All at once: a Job that has failed and deleted itself would pass for a success.
        let waits = documents.iter().filter(|one| runs(one)).map(async |one| {
            let mut ended = session.wait_for(&one.id).await;
            if let Err(failure) = ended {
                ended = Err(failed_hooks::with_output(session.ctx, &one.id, failure).await);
            }
            ended.with_context(|| Permanent(format!("{} has not succeeded", one.id)))
        });
        try_join_all(waits).await?;
        self.completed = index + 1;
        Ok(true)
    }

    /// Carries out the delete policies. As in Argo CD, they go by the outcome of the whole release: a Job may need an earlier hook's account.
    pub(super) async fn delete_hooks(
        &mut self,
        session: &Session<'_>,
        is_success: bool,
    ) -> anyhow::Result<()> {
        let is_due = |hook: Hook| {
            if is_success {
                hook.is_deleted_on_success
            } else {
                hook.is_deleted_on_failure
            }
        };
        for hook in self.hooks.drain(..).rev() {
            if Hook::of(&hook.object).is_some_and(is_due) {
                session
                    .retry(async || delete_unless_guarded(session, &hook.id).await)
                    .await?;
            }
        }
        Ok(())
    }
}

fn runs(document: &Item) -> bool {
    document.id.kind == Kind::Job || Hook::of(&document.object).is_some_and(|hook| hook.runs)
}

/// An object with data or a mark is left to the pruning, which has the guards.
async fn delete_unless_guarded(session: &Session<'_>, id: &ResourceId) -> anyhow::Result<()> {
    let ctx = session.ctx;
    let Some(live) = reads::find(ctx, id).await? else {
        return Ok(());
    };
    if holds_data(&live)
        || matches!(id.kind, Kind::Application | Kind::Node)
        || marks::against_deletion(&live).is_some()
        || data_deleted_with(ctx, id).await?.is_some()
    {
        return Ok(());
    }
    delete_if_present(ctx, deletion(id)).await?;
    session.print_line(&format!("{id} deleted by its hook-delete-policy"))
}
