//! Checks bundle and cluster, pushes the programs to the cluster's registry, and creates the Upgrade.

use std::{collections::BTreeMap, path::PathBuf, pin::pin, process::ExitCode, time::Duration};

use anyhow::{Context as _, bail, ensure};
use clap::Args;
use skep_api::{Kind, Node, Object, Upgrade, UpgradePhase, UpgradeSpec, UpgradeStep, duration, well_known};
use skep_client::{
    Context,
    reads::list,
    writes::{self, write_options},
};
use skep_deploy_bundle::Bundle;
use skep_grpc::members_client::MembersClient;
use skep_image_registry::{CopyOptions, Plan, Progress};
use skep_proto::{DeleteRequest, ListMembersRequest};
use skep_upgrade::MANUAL_INSTALL;

use super::{find, id, progress};
use crate::{
    commands::{bundle::TrustArgs, version::info},
    output,
    write_args::{DryRun, Validate},
};

#[derive(Args, Debug)]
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
    #[arg(long)]
    paused: bool,
    /// Return once the upgrade has begun
    #[arg(long)]
    detach: bool,
    /// Check and show the plan, and change nothing
    #[arg(long)]
    dry_run: bool,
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
    check_formats(ctx, bundle.contents().skep_format).await?;
    let nodes = list(ctx).await?;
    check_nodes(&nodes, &bundle.architectures(), &args.pools)?;
    let upgrade = upgrade(&programs, &bundle.contents().skep_version, args.settings());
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
    if args.dry_run {
        return Ok(ExitCode::SUCCESS);
    }
    push(ctx, &bundle, &programs).await?;
    if !is_repeated {
        replace(ctx, latest, upgrade).await?;
    }
    output::write("the upgrade goes on without this command: `skep upgrade status` shows it\n")?;
    if args.detach || args.paused {
        Ok(ExitCode::SUCCESS)
    } else {
        progress::wait(ctx).await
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

pub(super) fn upgrade(programs: &Plan, version: &str, settings: UpgradeSpec) -> Upgrade {
    let spec = UpgradeSpec {
        image: programs.image.with_digest(programs.root.digest).to_string(),
        version: version.to_owned(),
        ..settings
    };
    let mut upgrade = Upgrade {
        spec,
        ..Upgrade::default()
    };
    Upgrade::NAME.clone_into(&mut upgrade.metadata.name);
    upgrade
}

fn seconds(text: &str) -> Result<i32, String> {
    let seconds = i32::try_from(duration::parse(text)?.as_secs()).ok();
    seconds
        .filter(|seconds| *seconds <= 24 * 60 * 60)
        .ok_or_else(|| "must be at most 24h".to_owned())
}

pub(super) async fn check_formats(ctx: &Context, of_bundle: u32) -> anyhow::Result<()> {
    let of_cluster = info(ctx).await?.format;
    let needed = Kind::Upgrade.since();
    ensure!(
        of_bundle >= of_cluster,
        "the cluster is at format {of_cluster}, and the bundle's programs know formats up to {of_bundle}: take a newer bundle"
    );
    if of_cluster >= needed {
        return Ok(());
    }
    // `skep up` has no members.
    let members = MembersClient::new(ctx.connection().await?)
        .list(ListMembersRequest {})
        .await;
    let members = members
        .map(|listed| listed.into_inner().members)
        .unwrap_or_default();
    let old = members.iter().filter(|member| member.newest_format < needed);
    let old: Vec<_> = old.map(|member| format!("server {}", member.name)).collect();
    ensure!(
        members.is_empty() || !old.is_empty(),
        "the servers are about to agree on format {needed}: try again"
    );
    let names = if old.is_empty() {
        "the server".to_owned()
    } else {
        old.join(", ")
    };
    bail!("the release of {names} cannot upgrade itself: one server after the other, {MANUAL_INSTALL}")
}

pub(super) fn check_nodes(nodes: &[Node], architectures: &[String], pools: &[String]) -> anyhow::Result<()> {
    for node in nodes {
        let needed = &node.status.node_info.architecture;
        ensure!(
            needed.is_empty() || architectures.contains(needed),
            "node {} needs a program for {needed}, and the bundle has only {}: add it with `skep bundle create --program FILE`",
            node.metadata.name,
            architectures.join(", ")
        );
    }
    for pool in pools {
        let has_nodes = nodes
            .iter()
            .any(|node| node.metadata.labels.get(well_known::POOL) == Some(pool));
        ensure!(
            has_nodes,
            "--pools: no node is in the pool `{pool}`; `skep get nodepools` lists the pools"
        );
    }
    Ok(())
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

pub(super) async fn push(ctx: &Context, bundle: &Bundle, programs: &Plan) -> anyhow::Result<()> {
    let cluster = skep_image_transfer::Cluster::new(ctx.connection().await?).with_origin("skep upgrade");
    let progress = Progress::default();
    let bar = output::progress(programs.size());
    let mut copying = pin!(programs.copy(bundle, &cluster, &programs.image, &progress));
    let copied = loop {
        match tokio::time::timeout(Duration::from_millis(200), &mut copying).await {
            Ok(copied) => break copied,
            Err(_) => bar.set_position(progress.done()),
        }
    };
    bar.finish_and_clear();
    copied.context("cannot push the programs (the same command resumes)")
}

/// Machines tell upgrades apart by uid, so each is a new object.
pub(super) async fn replace(ctx: &Context, latest: Option<Upgrade>, upgrade: Upgrade) -> anyhow::Result<()> {
    if let Some(latest) = latest {
        let request = DeleteRequest {
            r#ref: Some(id().to_ref()),
            uid: latest.metadata.uid,
            ..DeleteRequest::default()
        };
        writes::delete_if_present(ctx, request).await?;
    }
    writes::create(
        ctx,
        Object::from(upgrade).to_value(),
        write_options(Validate::Strict, DryRun::None),
    )
    .await?;
    Ok(())
}
