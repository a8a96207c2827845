//! [`Executor`]: carries out the steps of a plan, for applications and stacks alike.
//!
//! It decides nothing. Each step is idempotent, and a deletion names the uid that the plan has seen.

pub(crate) mod deletion;

use std::time::Duration;

use anyhow::Context as _;
use futures::{StreamExt, future::LocalBoxFuture, stream};
use skep_api::{Kind, convert::struct_from_value};
use skep_client::{
    Context, errors,
    writes::{Written, write_options},
};
use skep_deploy_plan::{
    Action, Item, Stage, Step, Target, Vocabulary,
    stack::{run_state, words},
};
use skep_proto::{ApplyRequest, Validation, WriteResult};

use self::deletion::{delete, gone};
use crate::{
    chart::helm::{Helm, capture},
    recreate,
    release::{Session, SiteValues, is_transient},
    stack::running,
};

/// The most requests in flight.
pub(crate) const CONCURRENCY: usize = 16;

/// How long an operator has for the finalizers of its objects, and a workload of an application for its pods.
const DELETION_TIMEOUT: Duration = Duration::from_mins(5);

/// Takes the name of a claim, and fills it with the files of the project.
pub(crate) type Copier<'a> = dyn Fn(String) -> LocalBoxFuture<'a, anyhow::Result<()>> + 'a;

#[derive(Clone, Copy)]
pub(crate) struct Executor<'a> {
    pub ctx: &'a Context,
    pub vocabulary: Vocabulary,
    /// Gets a line for each step that is done.
    pub print_line: &'a dyn Fn(&str) -> anyhow::Result<()>,
    /// Repeats a write while the cluster is unavailable.
    pub session: Option<&'a Session<'a>>,
    /// The pods that the plan has seen: one that ends later has just run.
    pub pods: &'a [Item],
    pub copier: Option<&'a Copier<'a>>,
    /// True if it does not wait for deleted objects to be gone.
    pub detaches: bool,
}

impl<'a> Executor<'a> {
    pub(crate) fn new(
        ctx: &'a Context,
        vocabulary: Vocabulary,
        print_line: &'a dyn Fn(&str) -> anyhow::Result<()>,
    ) -> Self {
        Self {
            ctx,
            vocabulary,
            print_line,
            session: None,
            pods: &[],
            copier: None,
            detaches: false,
        }
    }

    /// Runs the steps batch by batch. Waits for health and the steps of charts are the caller's: they depend on its record.
    pub(crate) async fn run<'s>(&self, steps: impl IntoIterator<Item = &'s Step>) -> anyhow::Result<()> {
        Box::pin(self.run_all(Vec::from_iter(steps))).await
    }

    async fn run_all(&self, steps: Vec<&Step>) -> anyhow::Result<()> {
        let webhooks = [
            Kind::MutatingWebhookConfiguration,
            Kind::ValidatingWebhookConfiguration,
        ];
        let brings_webhook = steps
            .iter()
            .filter_map(|step| step.written())
            .any(|new| new.is_any(&webhooks));
        let is_concurrent = self.vocabulary == Vocabulary::Compose;
        for batch in steps.chunk_by(|one, other| is_concurrent && one.batch == other.batch) {
            let mut effects = stream::iter(batch)
                .map(|step| async move { (step, self.persist(step, brings_webhook).await) })
                .buffered(CONCURRENCY);
            while let Some((step, effect)) = effects.next().await {
                if let Some(line) = self.vocabulary.done(step, effect?) {
                    (self.print_line)(&line)?;
                }
            }
            for step in batch.iter().filter(|_| !self.detaches) {
                self.await_end(step).await?;
            }
        }
        Ok(())
    }

    /// An operator's webhook judges the custom objects that come with it, and answers only once its pods run.
    async fn persist(&self, step: &Step, brings_webhook: bool) -> anyhow::Result<Action> {
        let Some(session) = self.session else {
            return self.act(step).await;
        };
        let may_pass = |error: &anyhow::Error| {
            is_transient(error) || brings_webhook && errors::is_webhook_unreachable(error)
        };
        session
            .repeat(may_pass, || 0, async || self.act(step).await)
            .await
    }

    /// Returns the effect that the step has had.
    async fn act(&self, step: &Step) -> anyhow::Result<Action> {
        let ctx = self.ctx;
        if let Some(new) = step.written() {
            return self.write(step, new).await;
        }
        match (step.action, &step.old, &step.target) {
            (Action::Stop | Action::Delete, Some(old), _) => return self.delete(step.action, old).await,
            (Action::Delete, None, Target::Chart { name, .. }) => uninstall(ctx, name).await?,
            (Action::Start, Some(old), _) => {
                let pods = Vec::from_iter(run_state::pods_of(old, self.pods));
                running::start(ctx, old, &pods, step.new.as_ref().and_then(run_state::replicas)).await?;
            }
            (Action::Restart, Some(old), _) => running::replace_pods(ctx, old).await?,
            (Action::Copy, _, Target::Object(claim)) => {
                let copy = self.copier.context("this release has no files to copy")?;
                copy(claim.name.clone()).await?;
            }
            _ => {}
        }
        Ok(step.action)
    }

    async fn delete(&self, action: Action, old: &Item) -> anyhow::Result<Action> {
        if delete(self.ctx, old, action == Action::Stop).await? {
            return Ok(action);
        }
        let name = self.name_of(old);
        self.ctx.warn(format_args!(
            "{name} has been created anew since the plan, and stays"
        ));
        Ok(Action::Wait)
    }

    async fn write(&self, step: &Step, new: &Item) -> anyhow::Result<Action> {
        let ctx = self.ctx;
        if let Some(old) = step.replaced() {
            if step.action == Action::Run {
                let options = write_options(Validation::Strict, true);
                recreate::check_admission(ctx, &self.origin_of(new), &new.object, options).await?;
            }
            delete(ctx, old, !old.containers().is_empty()).await?;
            self.until_gone(old, "pods: see whether their node runs").await?;
        }
        let written = Written::from_response(ctx, self.apply(new, false).await?);
        if step.restarts_unplanned(&written.object) {
            let name = self.name_of(new);
            ctx.warn(format_args!(
                "{name} restarts, which the plan has not said: it has changed meanwhile"
            ));
        }
        Ok(effect_of(written.result))
    }

    /// Applies a document with strict validation and the default field manager.
    pub(crate) async fn apply(&self, new: &Item, dry_run: bool) -> anyhow::Result<skep_proto::WriteResponse> {
        let request = ApplyRequest {
            object: struct_from_value(new.object.clone()),
            options: Some(write_options(Validation::Strict, dry_run)),
            ..ApplyRequest::default()
        };
        let response = self.ctx.client().await?.apply(request).await;
        Ok(response
            .map_err(|status| errors::about(&self.origin_of(new), status))?
            .into_inner())
    }

    /// The next batch may need the data, the ports or the finalizers of a deleted object.
    async fn await_end(&self, step: &Step) -> anyhow::Result<()> {
        match (step.action, &step.old) {
            (Action::Stop, Some(old)) => self.until_gone(old, "pods: see whether their node runs").await,
            (Action::Delete, Some(old))
                if step.stage == Stage::Volumes
                    || old.id.kind.is_custom() && old.header().has_finalizers() =>
            {
                self.until_gone(old, "finalizers: see whether its operator runs")
                    .await
            }
            _ => Ok(()),
        }
    }

    /// A stack waits as long as Compose would: its commands have limits of their own.
    async fn until_gone(&self, old: &Item, advice: &str) -> anyhow::Result<()> {
        let name = self.name_of(old);
        if self.vocabulary == Vocabulary::Compose {
            return gone(self.ctx, old, &name).await;
        }
        let ended = tokio::time::timeout(DELETION_TIMEOUT, gone(self.ctx, old, &name)).await;
        ended
            .ok()
            .with_context(|| format!("{name} still has {advice}, and repeat the command"))?
    }

    fn name_of(&self, item: &Item) -> String {
        match self.vocabulary {
            Vocabulary::Compose => words::name_of(item),
            Vocabulary::Kubernetes => skep_deploy_plan::entry(&item.id).to_string(),
        }
    }

    fn origin_of(&self, item: &Item) -> String {
        match self.vocabulary {
            Vocabulary::Compose => words::name_of(item),
            Vocabulary::Kubernetes => "the release".to_owned(),
        }
    }
}

/// The action that a write has turned out to be.
pub(crate) fn effect_of(result: WriteResult) -> Action {
    match result {
        WriteResult::Created => Action::Create,
        WriteResult::Unchanged => Action::Unchanged,
        WriteResult::Configured | WriteResult::Unspecified => Action::Change,
    }
}

async fn uninstall(ctx: &Context, chart: &str) -> anyhow::Result<()> {
    let (namespace, release) = chart.split_once('/').unwrap_or_default();
    let mut helm = Helm::find(ctx, None)?.connected(ctx, namespace).await?;
    let removed = capture(helm.args(["uninstall", release])).await;
    removed.with_context(|| format!("cannot uninstall the release {release}"))?;
    SiteValues::of(namespace, release).delete(ctx).await
}
