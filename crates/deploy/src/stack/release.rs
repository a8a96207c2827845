//! The steps of a stack's deployment in their order, as a release of its application.

use anyhow::Context as _;
use futures::FutureExt;
use skep_api::{ApplicationObject, Kind};
use skep_client::Context;
use skep_deploy_compose::{Stack, Upload};
use skep_deploy_plan::{Action, FileCopy, Live, Plan, Reuse, Stage, Vocabulary, Wanted};
use skep_deploy_render::refuse_bare_ciphertext_in;

use super::{
    DeployOptions, Survey,
    deploy::Deploy,
    ingresses,
    inventory::{self, Item, WORKLOADS},
    pinning::restore_images,
    ports,
    requirements::check_requirements,
    restricted, scope,
    wait::{self, Goal},
};
use crate::{
    app::{self, Content, Origin, Pruning, Record, entry},
    execute::{Copier, Executor},
    release::{InstallOptions, Permanent, is_transient},
};

/// Creates or updates a stack that was converted for this survey, with these variables of the site. `upload` fills a claim that
/// waits for files of the project.
///
/// # Errors
/// If the server refuses an object, foreign objects are in the way, or the services do not come up.
pub async fn deploy(
    ctx: &Context,
    stack: &str,
    (survey, converted): (&Survey, Stack),
    (origin, variables): (Origin, String),
    options: DeployOptions,
    upload: impl AsyncFn(&Upload) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    refuse_bare_ciphertext_in(&converted.objects)?;
    warn_of_lost_edits(ctx, stack, &origin).await;
    let deploy = Deploy {
        options,
        ctx,
        stack,
        survey,
    };
    deploy.run(&origin, converted, variables, upload).await
}

/// Warns if the files of a directory replace some that were changed in the dashboard.
async fn warn_of_lost_edits(ctx: &Context, stack: &str, origin: &Origin) {
    let Some(new) = origin.project.as_deref().filter(|new| !new.is_edited) else {
        return;
    };
    // The deployment repairs a release that cannot be read.
    let last = app::stack_content(ctx, stack)
        .await
        .ok()
        .flatten()
        .and_then(|content| content.project);
    let lost = last.map_or_default(|old| old.edits_missing_in(new));
    if !lost.is_empty() {
        ctx.warn(format_args!(
            "this overwrites what was edited in the dashboard, in {}: its Releases show the edit",
            lost.join(", ")
        ));
    }
}

/// Applies the objects of a recorded release.
pub(crate) async fn redeploy(
    ctx: &Context,
    stack: &str,
    (origin, mut content): (Origin, Content),
    options: DeployOptions,
) -> anyhow::Result<()> {
    restore_images(ctx, stack, &mut content.manifests, options.dry_run).await?;
    let origin = origin.with_records_of(&content).with_project(content.project);
    let mut survey = Survey {
        is_deployed: true,
        ..Survey::default()
    };
    survey.site.opens_localhost = restricted::opens_localhost(ctx).await?;
    if !survey.site.opens_localhost {
        restricted::keep_localhost(ctx, stack, &mut content.manifests).await?;
    }
    restricted::drop_hidden_storage(ctx, stack, &mut content.manifests).await?;
    let converted = Stack {
        objects: content.manifests,
        requirements: Vec::new(),
        adopted: Vec::new(),
        uploads: Vec::new(),
        mounts_directory: false,
        health_deadlines: Default::default(),
    };
    let deploy = Deploy {
        options,
        ctx,
        stack,
        survey: &survey,
    };
    deploy
        .run(&origin, converted, content.variables, async |_: &Upload| Ok(()))
        .await
}

impl Deploy<'_> {
    async fn run(
        &self,
        origin: &Origin,
        mut converted: Stack,
        variables: String,
        upload: impl AsyncFn(&Upload) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let Self {
            ctx,
            stack,
            survey,
            options,
        } = *self;
        let mut wanted = inventory::items(std::mem::take(&mut converted.objects))?;
        wanted.iter_mut().for_each(|item| survey.restore(item));
        let live = self.live(&wanted).await?;
        scope::narrow(&survey.scope, &mut wanted, &live)?;
        check_requirements(ctx, stack, &converted.requirements, &live)?;
        let recorded = self.recorded(&wanted, &live).await?;
        let mut content = Content::of_manifests(recorded.iter().map(|item| item.object.clone()).collect());
        content.variables = variables;
        content.project = origin.project.as_deref().cloned();
        let mut record = Record::find(
            ctx,
            stack,
            origin,
            (&[], &[]),
            options.roll_back || content.has_site_values(),
        )
        .await?;
        let is_kept_service =
            |object: &ApplicationObject| object.dropped && WORKLOADS.iter().any(|kind| object.is_of(*kind));
        let has_orphans = record.app().spec.objects.iter().any(is_kept_service);
        if !(has_orphans && options.prune) && self.is_skipped(&record, &content)? {
            return Ok(());
        }
        self.check_duplicates(record.app(), &wanted, &live).await?;
        survey.announce(ctx, (&wanted, &converted.adopted), options)?;
        self.check_placement(&wanted, &live).await?;
        ports::check(self, &wanted, &live).await?;
        let copy = |files: &Upload| FileCopy {
            source: files.source.clone(),
            claim: files.claim.clone(),
        };
        let mut live = Live {
            dependents: self.dependents(&wanted, &live).await?,
            objects: live,
            ..Live::default()
        };
        let wanted = Wanted {
            objects: wanted,
            copies: converted.uploads.iter().map(copy).collect(),
            ..Wanted::default()
        };
        let draft = self.plan(&wanted, &live)?;
        Box::pin(self.check_authority(origin, &record, &mut content, (&draft, &recorded))).await?;
        if options.dry_run {
            let has_namespace = live.objects.iter().any(|old| old.id.kind == Kind::Namespace);
            self.try_writes(&draft, &mut live, has_namespace).await?;
            return self.print_plan(&self.plan(&wanted, &live)?).await;
        }
        let entries = Vec::from_iter(recorded.iter().map(|item| entry(&item.id)));
        if options.reuse != Reuse::RollBack && !record.is_deployed(&content.digest(&[])) {
            record.back_up_data().await?;
        }
        let release = (&mut record, &content, &entries[..]);
        let outcome = Box::pin(self.execute(release, (&wanted, live, &draft), &converted, upload)).await;
        let has_ended = !outcome.as_ref().is_err_and(is_transient) && record.number().is_some();
        if has_ended {
            record.end(outcome.as_ref().err()).await?;
        }
        match outcome {
            Err(failure) if has_ended && options.roll_back => {
                return Err(self.recover(&record, failure, has_orphans).await);
            }
            outcome => outcome?,
        }
        self.await_start(&wanted.objects, &converted).await?;
        self.report_success()
    }

    /// Records the release with these entries, and carries out the plan. Apart from the namespace, nothing is written until the server
    /// has accepted a dry run of the `draft`.
    async fn execute(
        &self,
        (record, content, entries): (&mut Record<'_>, &Content, &[ApplicationObject]),
        (wanted, mut live, draft): (&Wanted, Live, &Plan),
        converted: &Stack,
        upload: impl AsyncFn(&Upload) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let print_line = |line: &str| self.options.report(self.ctx, line);
        let upload = &upload;
        let copier = |claim: String| {
            let files = converted.uploads.iter().find(|files| files.claim == claim);
            async move { upload(files.context("the plan copies into an unknown volume")?).await }
                .boxed_local()
        };
        let executor = Executor::new(self.ctx, Vocabulary::Compose, &print_line);
        executor.run(draft.stage(Stage::Namespaces)).await?;
        self.try_writes(draft, &mut live, true).await?;
        let plan = self.plan(wanted, &live)?;
        record.begin(content, &content.manifests, &[]).await?;
        // A stack's namespace may be an administrator's.
        record.claim(&entries[1..]).await?;
        self.prepare(record, &plan, converted).await?;
        let executor = Executor {
            pods: &live.dependents,
            copier: Some(&copier as &Copier<'_>),
            ..executor
        };
        let is_left = |stage| !matches!(stage, Stage::Namespaces | Stage::Health);
        executor
            .run(plan.steps.iter().filter(|step| is_left(step.stage)))
            .await?;
        // The plan has deleted what it should: this only brings the list up to date.
        let pruning = Pruning {
            is_off: true,
            ..Pruning::default()
        };
        app::prune(record, (entries, &[]), pruning, |_| Ok(())).await?;
        self.wait(&plan, converted).await
    }

    async fn recover(&self, record: &Record<'_>, failure: anyhow::Error, has_orphans: bool) -> anyhow::Error {
        let options = self.options;
        let back = InstallOptions {
            timeout: options.wait.unwrap_or_default(),
            quiet: options.quiet,
            consent: options.consent,
            // The rollback removes the services that this release has added, unless it would take those along that were kept before.
            pruning: Pruning {
                is_off: has_orphans && !options.prune,
                ..Pruning::default()
            },
            ..InstallOptions::default()
        };
        app::recover(record, failure, &back).await
    }

    async fn print_plan(&self, plan: &Plan) -> anyhow::Result<()> {
        ingresses::warn(self.ctx, self.stack, plan).await?;
        if self.options.quiet {
            crate::plan::warn(self.ctx, plan);
            return Ok(());
        }
        crate::plan::print(self.ctx, plan)
    }

    /// Between the record and the first step: the notes on the namespace and the application, and the end of Compose's containers.
    async fn prepare(&self, record: &Record<'_>, plan: &Plan, converted: &Stack) -> anyhow::Result<()> {
        let Self {
            ctx,
            stack,
            survey,
            options,
        } = *self;
        self.remember_sharing(record).await?;
        if options.adopt && !survey.running().is_empty() {
            survey.adopt(ctx, stack).await?;
            ports::warn_of_programs(self, plan);
        }
        if converted.mounts_directory {
            survey.note_directory(ctx, stack).await?;
        }
        crate::plan::warn(ctx, plan);
        let notes = plan
            .notes
            .iter()
            .filter(|note| !note.is_warning() && !options.quiet);
        notes.for_each(|note| ctx.note(note));
        ingresses::warn(ctx, stack, plan).await
    }

    fn is_skipped(&self, record: &Record<'_>, content: &Content) -> anyhow::Result<bool> {
        if !self.options.skips_unchanged {
            return Ok(false);
        }
        let digest = content.digest(&[]);
        record.check_is_not_rejected(&digest).map_err(Permanent)?;
        Ok(record.is_deployed(&digest))
    }

    /// The objects of the release, in the order of their creation.
    async fn recorded(&self, wanted: &[Item], live: &[Item]) -> anyhow::Result<Vec<Item>> {
        let mut all = wanted.to_vec();
        all.extend(scope::carried(self, wanted, live).await?);
        all.sort_by_key(|item| (item.id.kind.namespaced(), item.is_any(&WORKLOADS)));
        Ok(all)
    }

    /// Takes the plan's steps that wait for health.
    async fn wait(&self, plan: &Plan, converted: &Stack) -> anyhow::Result<()> {
        let Self { ctx, options, .. } = *self;
        let Some(timeout) = options.wait else {
            return Ok(());
        };
        let steps = plan
            .stage(Stage::Health)
            .filter(|step| step.action == Action::Wait);
        let wanted = Vec::from_iter(steps.filter_map(|step| step.new.clone()));
        self.wait_until(Goal::Healthy, &wanted, converted, timeout)
            .await?;
        if options.roll_back {
            let entries = Vec::from_iter(wanted.iter().map(|item| entry(&item.id)));
            crate::rollout::until_steady(ctx, &entries, timeout).await?;
        }
        Ok(())
    }

    /// After the record has ended: a release that does not wait for health is deployed whatever becomes of its containers.
    async fn await_start(&self, wanted: &[Item], converted: &Stack) -> anyhow::Result<()> {
        match self.options.start_timeout.filter(|_| self.options.wait.is_none()) {
            Some(timeout) => self.wait_until(Goal::Started, wanted, converted, timeout).await,
            None => Ok(()),
        }
    }

    async fn wait_until(
        &self,
        goal: Goal,
        wanted: &[Item],
        converted: &Stack,
        timeout: std::time::Duration,
    ) -> anyhow::Result<()> {
        let Self {
            ctx, stack, options, ..
        } = *self;
        let limits = (&converted.health_deadlines, timeout);
        wait::until(goal, ctx, stack, wanted, limits, options.quiet).await?;
        if self.survey.site.node.is_some() {
            let conflicts = super::port_conflicts(ctx, stack).await?;
            anyhow::ensure!(conflicts.is_empty(), "{}", conflicts.join("\n"));
        }
        Ok(())
    }

    /// Only after the record has ended: another deployment may have replaced this one.
    fn report_success(&self) -> anyhow::Result<()> {
        if self.options.wait.is_none() {
            return Ok(());
        }
        self.options
            .report(self.ctx, &format!("stack {} is up", self.stack))
    }
}
