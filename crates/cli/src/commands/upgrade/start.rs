//! `skep upgrade BUNDLE`: shows the order of an upgrade, and starts it.

use std::{collections::BTreeMap, path::PathBuf, process::ExitCode};

use anyhow::{Context as _, bail, ensure};
use clap::Args;
use skep_api::{Node, Upgrade, UpgradePhase, UpgradeSpec, UpgradeStep, duration};
use skep_client::{Context, reads::list};
use skep_deploy::upgrade::{check_formats, check_nodes, find, new_upgrade, push, replace};
use skep_deploy_bundle::Bundle;
use skep_image_registry::{CopyOptions, Plan};
use skep_upgrade::MANUAL_INSTALL;

use super::progress;
use crate::{
    args::{wait::WaitArgs, write::DryRunArgs},
    commands::bundle::TrustArgs,
    output,
};

#[derive(Args, Debug)]
#[command(mut_arg("dry_run", |arg| arg.help("Check and show the plan, and change nothing")))]
#[command(mut_arg("wait", |arg| arg.help("Wait until all reachable machines are done [default: true]")))]
pub(super) struct StartArgs {
    /// A bundle with the new programs
    #[arg(required = true)]
    bundle: Option<PathBuf>,
    #[command(flatten)]
    trust: TrustArgs,
    /// Node pools that go first, in this order; the others follow by name
    #[arg(long, value_name = "POOLS", value_delimiter = ',')]
    pools: Vec<String>,
    /// The most agents that restart at a time
    #[arg(long, value_name = "NUMBER", default_value_t = 1, value_parser = clap::value_parser!(i32).range(1..=1000))]
    max_parallel: i32,
    /// Roll back unless a restarted machine passes its trial within this time
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = seconds)]
    ready_timeout: i32,
    /// How long a restarted machine has to stay ready to pass its trial
    #[arg(long, value_name = "DURATION", default_value = "10s", value_parser = seconds)]
    min_ready: i32,
    /// Only download; `skep upgrade resume` begins the restarts
    #[arg(long, conflicts_with_all = ["wait", "timeout"])]
    paused: bool,
    /// Return once the upgrade has begun
    #[arg(long)]
    detach: bool,
    #[command(flatten)]
    wait: WaitArgs,
    #[command(flatten)]
    dry_run: DryRunArgs,
}

pub(super) async fn run(args: &StartArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    ensure!(
        args.min_ready < args.ready_timeout,
        "--ready-timeout must be longer than --min-ready ({}s)",
        args.min_ready
    );
    let bundle = args
        .trust
        .open(ctx, args.bundle.as_deref().context("name a bundle")?)?;
    let artifact = bundle
        .program_artifact()
        .with_context(|| match bundle.base_with_programs() {
            Some(base) => format!("the delta leaves its programs out, as they are those of its base: upgrade from the bundle {base}"),
            None => "the bundle has no programs: add them with `skep bundle create --program FILE`".to_owned(),
        })?;
    let programs = Plan::read(&bundle, &artifact, &CopyOptions::default()).await?;
    check_formats(ctx, bundle.contents().skep_format, MANUAL_INSTALL).await?;
    let nodes = list(ctx).await?;
    check_nodes(&nodes, &bundle.architectures(), &args.pools)?;
    let upgrade = new_upgrade(&programs, &bundle.contents().skep_version, args.settings());
    let latest = find(ctx).await?;
    let is_repeated = latest
        .as_ref()
        .map(|latest| repeats(latest, &upgrade, &nodes))
        .transpose()?
        == Some(true);
    if is_repeated {
        output::write("the latest upgrade has these programs already, and keeps its settings\n")?;
    } else {
        output::write(&outline(&upgrade, &nodes))?;
    }
    if args.dry_run.is_on() {
        return Ok(ExitCode::SUCCESS);
    }
    push_with_progress(ctx, &bundle, &programs).await?;
    if !is_repeated {
        replace(ctx, latest, upgrade).await?;
    }
    output::write("the upgrade goes on without this command: `skep upgrade status` shows it\n")?;
    if args.paused || !args.wait.is_on_or(!args.detach) {
        Ok(ExitCode::SUCCESS)
    } else {
        progress::wait(ctx, args.wait.timeout).await
    }
}

impl StartArgs {
    fn settings(&self) -> UpgradeSpec {
        UpgradeSpec {
            pools: self.pools.clone(),
            max_parallel: self.max_parallel,
            ready_timeout_seconds: self.ready_timeout,
            min_ready_seconds: self.min_ready,
            paused: self.paused,
            ..UpgradeSpec::default()
        }
    }
}

fn seconds(text: &str) -> Result<i32, String> {
    let seconds = i32::try_from(duration::parse(text)?.as_secs()).ok();
    seconds
        .filter(|seconds| *seconds <= 24 * 60 * 60)
        .ok_or_else(|| "must be at most 24h".to_owned())
}

/// True if the latest upgrade does or did all that the new one would. Fails if another one is in progress.
fn repeats(latest: &Upgrade, new: &Upgrade, nodes: &[Node]) -> anyhow::Result<bool> {
    let is_same = latest.spec.image == new.spec.image;
    let mut steps = progress::machines(latest, nodes).map(|machine| machine.step);
    Ok(match latest.status.phase {
        UpgradePhase::Running if is_same => true,
        phase if phase.is_in_progress() => bail!(
            "another upgrade is {phase:?}: wait for it (`skep upgrade status --wait`), undo it (`skep upgrade rollback`), or \
             leave every machine as it is (`skep delete upgrade skep`)"
        ),
        UpgradePhase::Waiting => is_same && steps.all(|step| step != UpgradeStep::Failed),
        UpgradePhase::Complete => is_same && steps.all(|step| step == UpgradeStep::Upgraded),
        _ => false,
    })
}

/// The order of the upgrade, and the nodes that cannot take part now.
fn outline(upgrade: &Upgrade, nodes: &[Node]) -> String {
    let spec = &upgrade.spec;
    let mut pools = BTreeMap::<_, usize>::new();
    let mut exceptions = Vec::new();
    for node in progress::machines(upgrade, nodes) {
        if node.step == UpgradeStep::Manual {
            exceptions.push(format!("  {}: {}\n", node.id, node.message));
        } else if node.away.is_some() {
            exceptions.push(format!(
                "  {} is not ready, and follows when it is back\n",
                node.id
            ));
        } else {
            *pools.entry((node.pool_position(spec), node.pool)).or_default() += 1;
        }
    }
    let pools = pools.iter().map(|((_, pool), count)| {
        let which = if pool.is_empty() {
            "without a pool".to_owned()
        } else {
            format!("of pool {pool}")
        };
        format!("  nodes {which} ({count}), {} at a time\n", spec.max_parallel)
    });
    let lines: String = pools.chain(exceptions).collect();
    format!(
        "upgrade to skep {}, in this order:\n  servers, one at a time, each after a backup\n{lines}",
        spec.version
    )
}

async fn push_with_progress(ctx: &Context, bundle: &Bundle, programs: &Plan) -> anyhow::Result<()> {
    let bar = output::progress(programs.size());
    let moving = bar.clone();
    let pushed = push(
        ctx,
        bundle,
        programs,
        Box::new(move |done, _| moving.set_position(done)),
    )
    .await;
    bar.finish_and_clear();
    pushed
}
