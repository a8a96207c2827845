//! The steps of a stack's deployment in their order, as a release of its application.

use skep_api::ApplicationObject;
use skep_client::Context;
use skep_deploy_compose::{Stack, Upload};
use skep_deploy_render::refuse_bare_ciphertext_in;

use super::{
    DeployOptions, Survey,
    deploy::Deploy,
    inventory::{Item, WORKLOADS},
    pinning::restore_images,
    requirements::check_requirements,
    restricted, wait,
};
use crate::{
    app::{self, Content, Origin, Pruning, Record, entry},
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
    let lost = last.map(|old| old.edits_missing_in(new)).unwrap_or_default();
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
        let objects = std::mem::take(&mut converted.objects).into_iter();
        let mut wanted: Vec<Item> = objects.map(Item::new).collect::<Result<_, _>>()?;
        wanted.iter_mut().for_each(|item| survey.restore(item));
        let live = self.live(&wanted).await?;
        survey.scope.narrow(&mut wanted, &live)?;
        check_requirements(ctx, stack, &converted.requirements, &live)?;
        let staying = self.staying(&wanted, &live).await?;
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
        Box::pin(self.check_authority(origin, &record, &mut content, (&wanted, &recorded, &live))).await?;
        let entries = Vec::from_iter(recorded.iter().map(|item| entry(&item.id)));
        let outcome = async {
            let begin = async || {
                record.begin(&content, &content.manifests, &[]).await?;
                // A stack's namespace may be an administrator's.
                record.claim(&entries[1..]).await?;
                self.remember_sharing(&record).await
            };
            self.apply_all(&wanted, &live, begin).await?;
            self.fill_claims(&converted, upload).await?;
            self.start(&wanted, &staying).await?;
            self.recreate(&staying).await?;
            self.prune(&wanted, &live).await?;
            self.collect_content(&wanted, &live).await?;
            if options.dry_run {
                return Ok(());
            }
            // The stack has deleted what its own rules allow: this only brings the list up to date.
            let pruning = Pruning {
                is_off: true,
                ..Pruning::default()
            };
            app::prune(&mut record, (&entries, &[]), pruning, |_| Ok(())).await?;
            self.wait(&wanted, &converted).await
        };
        let outcome: anyhow::Result<()> = outcome.await;
        if outcome.as_ref().is_err_and(is_transient) || record.number().is_none() {
            return outcome.and_then(|()| self.report_success());
        }
        record.end(outcome.as_ref().err()).await?;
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
        match outcome {
            Err(failure) if options.roll_back => Err(app::recover(&record, failure, &back).await),
            outcome => outcome.and_then(|()| self.report_success()),
        }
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
        all.extend(
            self.survey
                .scope
                .carried(self.ctx, self.stack, wanted, live)
                .await?,
        );
        all.sort_by_key(|item| (item.id.kind.namespaced(), item.is_any(&WORKLOADS)));
        Ok(all)
    }

    async fn wait(&self, wanted: &[Item], converted: &Stack) -> anyhow::Result<()> {
        let Self {
            ctx, stack, options, ..
        } = *self;
        let Some(timeout) = options.wait else {
            return Ok(());
        };
        wait::until_up(
            ctx,
            stack,
            (wanted, &converted.health_deadlines),
            timeout,
            options.quiet,
        )
        .await?;
        if self.survey.site.node.is_some() {
            let conflicts = super::port_conflicts(ctx, stack).await?;
            anyhow::ensure!(conflicts.is_empty(), "{}", conflicts.join("\n"));
        }
        if options.roll_back {
            let entries = Vec::from_iter(wanted.iter().map(|item| entry(&item.id)));
            crate::rollout::until_steady(ctx, &entries, timeout).await?;
        }
        Ok(())
    }

    /// Only after the record has ended: another deployment may have replaced this one.
    fn report_success(&self) -> anyhow::Result<()> {
        if self.options.dry_run || self.options.wait.is_none() {
            return Ok(());
        }
        self.options
            .report(self.ctx, &format!("stack {} is up", self.stack))
    }
}
