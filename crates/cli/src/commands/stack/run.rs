//! `skep stack run`: a command in a new pod that is like those of a service.

use std::{process::ExitCode, time::Duration};

use anyhow::bail;
use clap::Args;
use skep_api::{Pod, stack::member_name};
use skep_client::Context;
use skep_deploy::{
    app,
    stack::{self, DeployOptions, OneOff, Pull, Services, Survey},
};
use skep_deploy_compose::Options;

use super::{
    deploy::add_services,
    exec::ProcessArgs,
    selection::{Request, Selection},
    target::{Locator, Target, deployed_services},
};
use crate::{
    commands::{
        attach,
        run::{delete, interruptible},
    },
    duration, output,
};

/// Arguments of `skep stack run`.
#[derive(Args, Debug)]
#[command(override_usage = "skep stack run [OPTIONS] [STACK] SERVICE [COMMAND]...")]
#[command(mut_arg("detach", |arg| arg.help("Print the pod's name, and return at once")))]
pub(super) struct RunArgs {
    #[command(flatten)]
    process: ProcessArgs,
    /// Delete the pod when the command ends
    #[arg(long, conflicts_with = "detach")]
    rm: bool,
    /// Replaces the entry point, and drops the service's command
    #[arg(long, value_name = "LINE")]
    entrypoint: Option<String>,
    /// Neither start the service's dependencies nor wait for them
    #[arg(long)]
    no_deps: bool,
    /// How long to wait for the container to start
    #[arg(long, value_name = "DURATION", value_parser = duration::parse, default_value = "15m")]
    wait_timeout: Duration,
}

pub(super) async fn run(args: &RunArgs, at: &Locator, ctx: &Context) -> anyhow::Result<ExitCode> {
    let (target, service) = args.process.target(at, ctx).await?;
    let container = member_name(&service);
    let pod = create(at, ctx, (&target, &service), &args.one_off(&target.rest)?).await?;
    let name = &pod.metadata.name;
    if args.process.detach {
        output::write(&format!("{name}\n"))?;
        return Ok(ExitCode::SUCCESS);
    }
    let session = async {
        attach::wait_for_start(ctx, &pod, &container, args.wait_timeout, false).await?;
        attach::attach(ctx, &pod, &container, args.process.console(), true).await
    };
    let ended = interruptible(session).await;
    if args.rm {
        delete(ctx, &pod).await?;
    } else {
        ctx.note(format_args!(
            "pod/{name} kept: `skep delete pod {name} -n {}` removes it",
            target.stack
        ));
    }
    ended
}

/// As in Compose, the files say what runs. With STACK as an argument, or without the files, the deployed service does.
async fn create(
    at: &Locator,
    ctx: &Context,
    (target, service): (&Target, &str),
    one_off: &OneOff,
) -> anyhow::Result<Pod> {
    let stack = &target.stack;
    let deployed = deployed_services(ctx, stack).await?;
    let uses_files = if deployed.contains(&member_name(service)) {
        !target.is_named && at.has_files_of(stack)
    } else {
        at.has_files_of(stack) || !target.is_named && at.peek().is_ok()
    };
    if !uses_files {
        return Services::read(ctx, stack).await?.run(service, one_off).await;
    }
    let mut at = at.clone();
    if target.is_named {
        at.project_name = Some(stack.clone());
    }
    let request = Request {
        names: &[service.to_owned()],
        with_dependencies: false,
    };
    let selection = Selection::load(
        at.read()?,
        &app::site_variables(ctx, stack).await?,
        request,
        &deployed,
    )?;
    let mut missing = &selection.outline.with_dependencies(selection.chosen.clone()) - &selection.chosen;
    missing.retain(|key| !one_off.no_deps && !deployed.contains(&member_name(key)));
    if !missing.is_empty() {
        add_services(&at, ctx, stack, missing.into_iter().collect()).await?;
    }
    from_files(ctx, (stack, service), &selection, one_off).await
}

async fn from_files(
    ctx: &Context,
    (stack, service): (&str, &str),
    selection: &Selection,
    one_off: &OneOff,
) -> anyhow::Result<Pod> {
    let loaded = &selection.loaded;
    let mut survey = Survey::of(ctx, stack, &loaded.project, None).await?;
    survey.scope.untouched = selection.others();
    let how = DeployOptions {
        quiet: true,
        ..DeployOptions::default()
    };
    let mut options = Options {
        name: stack.to_owned(),
        site: survey.site.clone(),
        ..Options::default()
    };
    options.images = selection.build(ctx, &options, how).await?;
    // The warnings belong to a deployment.
    let mut converted = loaded
        .convert_silently(&options)
        .map_or_else(|| loaded.convert(&options), Ok)?;
    stack::pin_images(ctx, stack, &survey, &mut converted.objects, Pull::Policy, how).await?;
    let services = Services::read_any(ctx, stack).await?;
    services
        .run_converted(service, (&survey, converted.objects), one_off)
        .await
}

impl RunArgs {
    fn one_off(&self, command: &[String]) -> anyhow::Result<OneOff> {
        let entrypoint = match self.entrypoint.as_deref().map(skep_deploy_compose::split_command) {
            Some(Err(problem)) => bail!("--entrypoint {problem}"),
            words => words.and_then(Result::ok),
        };
        let console = self.process.console();
        Ok(OneOff {
            command: command.to_vec(),
            entrypoint,
            env: self.process.variables().collect(),
            working_dir: self.process.workdir.clone(),
            user: self.process.user.clone(),
            stdin: console.stdin,
            tty: console.tty,
            no_deps: self.no_deps,
        })
    }
}
