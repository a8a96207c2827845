//! `skep stack deploy` and `up`: convert Compose files and apply their objects.

use std::path::PathBuf;

use anyhow::ensure;
use clap::{ArgAction, Args, FromArgMatches};
use skep_api::{duration, stack::member_name};
use skep_client::{Context, text::read_text};
use skep_deploy::{
    app::{self, Origin},
    stack::{self, Building, DeployOptions, Pull, Scope, Survey, project::Unloaded},
};
use skep_deploy_compose::{Options, Site};

use super::{
    registry_auth,
    selection::{Request, Selection},
    target::{FileArgs, LocalProject, Locator, Names, Target, checked, deployed_services},
    upload,
};
use crate::args::{consent::ConsentArgs, plan::PlanOutput, wait::WaitArgs, write::DryRunArgs};

const DEFAULT_TIMEOUT: &str = "15m";

/// Arguments of `skep stack deploy` and `up`.
#[derive(Args, Debug)]
#[command(mut_arg("dry_run", |arg| arg.help("Print what would be created, changed, restarted or deleted, and change nothing")))]
#[command(mut_arg("wait", |arg| arg.help("Wait until all services are healthy; --wait=false: not even until they have started")))]
#[command(mut_arg("timeout", |arg| arg.default_value(DEFAULT_TIMEOUT).visible_alias("wait-timeout").help("How long to wait; 0 for no limit")))]
pub(super) struct DeployArgs {
    #[command(flatten)]
    names: Names,
    /// False for `up`, which treats edited files and missing images as Compose does.
    #[arg(skip)]
    is_deploy: bool,
    #[command(flatten)]
    files: FileArgs,
    /// Return when the containers have started (`deploy`: at once); --detach=false is the same as --wait
    #[arg(short, long, num_args = 0..=1, require_equals = true, default_value_t = true, default_missing_value = "true", action = ArgAction::Set)]
    detach: bool,
    #[command(flatten)]
    wait: WaitArgs,
    /// Remove services that the files no longer have; their volumes stay
    #[arg(long)]
    prune: bool,
    /// As --prune, but services of profiles that are not enabled stay
    #[arg(long)]
    remove_orphans: bool,
    /// Leave the dependencies of the named services as they are
    #[arg(long)]
    no_deps: bool,
    /// Replace the pods of the services, even if nothing has changed
    #[arg(long)]
    force_recreate: bool,
    /// Which images the nodes pull first; policy: as the `pull_policy` of each service says
    #[arg(long, value_name = "WHEN", value_parser = ["always", "missing", "never", "policy"], default_value = "policy", conflicts_with = "resolve_image")]
    pull: String,
    /// A file of this site's variables, over those of .env; it is remembered for later deployments
    #[arg(long, value_name = "FILE")]
    values: Option<PathBuf>,
    /// Forget the site's variables
    #[arg(long, conflicts_with = "values")]
    reset_values: bool,
    /// Wait until all services are healthy, and otherwise roll back to the deployed release
    #[arg(long)]
    rollback_on_failure: bool,
    /// Stop the project's containers of Compose, or the services of the Swarm stack, and adopt their data
    #[arg(long)]
    adopt: bool,
    /// Deploy although the same service of another stack writes to the same path
    #[arg(long)]
    share_paths: bool,
    /// Replace the pods that skep 0.4 or an earlier one has deployed, even if their services are unchanged
    #[arg(long)]
    renew: bool,
    /// From a machine that is no node: copy the directories that services write to into volumes on a node, once. On a node: copy small read-only files instead of mounting them
    #[arg(long, value_name = "NODE", num_args = 0..=1, require_equals = true, default_missing_value = "")]
    copy_files: Option<String>,
    /// Build the images of services with `build`, also those that exist
    #[arg(long)]
    build: bool,
    /// Build no images, not even missing ones
    #[arg(long, conflicts_with = "build")]
    no_build: bool,
    #[command(flatten)]
    dry_run: DryRunArgs,
    #[command(flatten)]
    output: PlanOutput,
    /// Print only warnings and errors
    #[arg(short, long)]
    quiet: bool,
    /// changed: pin the images; never: each node runs what a tag means there; always: pull at each start of a container
    #[arg(long, value_name = "WHEN", value_parser = ["always", "changed", "never"], default_value = "changed")]
    resolve_image: String,
    /// Give the nodes your `docker login` for the registries of the stack's images
    #[arg(long)]
    with_registry_auth: bool,
    #[command(flatten)]
    consent: ConsentArgs,
}

impl DeployArgs {
    /// The first argument is the stack, unless `-p` names that.
    pub(super) async fn deploy(mut self, at: &Locator, ctx: &Context) -> anyhow::Result<()> {
        self.is_deploy = true;
        let files = at.and(&self.files).read()?;
        let words = &self.names.words;
        let target = if words.is_empty() || at.project_name.is_some() {
            at.find_in(ctx, Ok(LocalProject::of(&files)), words, false)
                .await?
        } else {
            Target::named(ctx, words)?
        };
        self.run(ctx, files, target).await
    }

    /// The first argument may be a service.
    pub(super) async fn up(self, at: &Locator, ctx: &Context) -> anyhow::Result<()> {
        if self.files.is_swarms() {
            return self.deploy(at, ctx).await;
        }
        let files = at.and(&self.files).read()?;
        let own = files.name();
        let target = at
            .find_in(ctx, Ok(LocalProject::of(&files)), &self.names.words, false)
            .await?;
        let stack = &target.stack;
        ensure!(
            *stack == own
                || deployed_services(ctx, &own).await?.is_empty()
                || !deployed_services(ctx, stack).await?.is_empty(),
            "the project {own} has no service {stack}: for a second stack of that name, write `skep stack up -p {stack}`"
        );
        self.run(ctx, files, target).await
    }

    async fn run(&self, ctx: &Context, mut files: Unloaded, target: Target) -> anyhow::Result<()> {
        let json = self.output.context(ctx, self.dry_run)?;
        let ctx = json.as_ref().unwrap_or(ctx);
        if target.is_named {
            files.rename(&target.stack);
        }
        let variables = match &self.values {
            Some(file) => read_text(file)?,
            None if self.reset_values => String::new(),
            None => match app::site_variables(ctx, &target.stack).await {
                // The faults of the files come first: they need no cluster.
                Err(error) => return files.load("").and(Err(error)),
                Ok(variables) => variables,
            },
        };
        let request = Request {
            names: &target.rest,
            with_dependencies: !self.no_deps,
        };
        let deployed = if target.rest.is_empty() {
            Vec::new()
        } else {
            deployed_services(ctx, &target.stack).await?
        };
        let selection = Selection::load(files, &variables, request, &deployed)?;
        // The site's variables may name the project.
        let name = if target.is_named {
            target.stack
        } else {
            checked(ctx, &selection.loaded.default_name())?
        };
        let scope = self.scope(&selection, &target.rest);
        Box::pin(self.release(ctx, &name, (&selection, scope), variables)).await
    }

    async fn release(
        &self,
        ctx: &Context,
        name: &str,
        (selection, scope): (&Selection, Scope),
        variables: String,
    ) -> anyhow::Result<()> {
        let loaded = &selection.loaded;
        let mut survey = Survey::of(ctx, name, &loaded.project, self.copy_files.as_deref()).await?;
        survey.scope = scope;
        let mut options = Options {
            name: name.to_owned(),
            always_pull: self.resolve_image == "always",
            restarts_for_edits: self.is_deploy,
            site: survey.site.clone(),
            ..Options::default()
        };
        if self.with_registry_auth {
            options.registry_auth = registry_auth::read(loaded.project.images())?;
        }
        let how = self.options(ctx);
        options.images = selection.build(ctx, &options, how).await?;
        let mut plain = Options {
            site: Site::default(),
            ..options.clone()
        };
        plain.images.retain(|_, _| self.build);
        survey.keep_unchanged(ctx, || (!self.renew).then(|| loaded.convert_silently(&plain))?);
        options.site.clone_from(&survey.site);
        let mut converted = loaded.convert(&options)?;
        let pins_images = self.resolve_image == "changed";
        if pins_images {
            stack::pin_images(ctx, name, &survey, &mut converted.objects, self.pull(), how).await?;
        }
        let upload = async |files: &_| upload::run(ctx, name, loaded.project.directory(), files).await;
        let origin =
            Origin::stack(name).with_project(stack::capture(loaded, &options, &variables, pins_images));
        stack::deploy(ctx, name, (&survey, converted), (origin, variables), how, upload).await
    }

    fn scope(&self, selection: &Selection, named: &[String]) -> Scope {
        let mut scope = Scope {
            is_compose: !self.is_deploy,
            ..Scope::default()
        };
        if !self.prune || !named.is_empty() {
            scope.untouched = selection.others();
        }
        if self.force_recreate {
            let all = selection.chosen.iter().filter(|_| named.is_empty());
            scope.recreated = all.chain(named).map(|name| member_name(name)).collect();
        }
        scope
    }

    fn pull(&self) -> Pull {
        match self.pull.as_str() {
            "always" => Pull::Always,
            "missing" => Pull::Missing,
            "never" => Pull::Never,
            _ => Pull::Policy,
        }
    }

    fn options(&self, ctx: &Context) -> DeployOptions {
        let timeout = self.wait.timeout.duration();
        let waits = self.wait.is_on_or(!self.detach) || self.rollback_on_failure;
        let awaits_start = !self.is_deploy && self.wait.is_on_or(true);
        if !waits && !awaits_start && duration::parse(DEFAULT_TIMEOUT).ok() != Some(timeout) {
            ctx.warn("--timeout has no effect, as the command does not wait: add --wait");
        }
        DeployOptions {
            skips_unchanged: false,
            remembers_variables: self.values.is_none(),
            consent: self.consent.consent(),
            prune: self.prune || self.remove_orphans,
            adopt: self.adopt,
            shares_paths: self.share_paths,
            quiet: self.quiet,
            dry_run: self.dry_run.is_on(),
            building: match (self.build, self.no_build) {
                (true, _) => Building::Always,
                (_, true) => Building::Never,
                _ => Building::Missing,
            },
            wait: waits.then_some(timeout),
            start_timeout: awaits_start.then_some(timeout),
            restores_data: false,
            reuse: skep_deploy::release::Reuse::None,
            roll_back: self.rollback_on_failure,
        }
    }
}

/// `skep stack up --quiet` for these services, which leaves all others as they are.
pub(super) async fn add_services(
    at: &Locator,
    ctx: &Context,
    stack: &str,
    services: Vec<String>,
) -> anyhow::Result<()> {
    let command = DeployArgs::augment_args(clap::Command::new("up"));
    let args = DeployArgs::from_arg_matches(&command.try_get_matches_from([
        "up",
        "--quiet",
        "--no-deps",
        "--wait=false",
    ])?)?;
    let target = Target {
        stack: stack.to_owned(),
        rest: services,
        is_named: false,
    };
    args.run(ctx, at.read()?, target).await
}
