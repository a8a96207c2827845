//! Copies the volumes that skep has created into the Docker volumes that Compose would use.

use std::process::Stdio;

use anyhow::{Context as _, ensure};
use futures::TryStreamExt;
use skep_api::{
    ClaimPhase, Kind, PersistentVolumeClaim,
    marks::COMPOSE_VOLUME,
    stack::{DIRECTORY, DOCKER_VOLUME},
};
use skep_client::{Context, Header, ResourceId, reads, stream::PodStream};
use skep_proto::{ArchiveForm, VolumeOperation, VolumeStart, exec_input::Input};
use tokio::{io::AsyncWriteExt, process::Command};

use super::{
    docker,
    inventory::{self, Item, WORKLOADS},
    local_node::{is_this_machine, visible_nodes},
};
use crate::volume;

/// An image without files, for a container that only lends `docker cp` its volume.
const EMPTY_IMAGE: &str = "skep-hand-back:empty";
/// The directory of the volume in that container.
const MOUNT: &str = "volume";

/// The claims with data that only skep can mount.
pub(super) async fn own_claims(ctx: &Context, stack: &str) -> anyhow::Result<Vec<Item>> {
    let workloads = inventory::of_stack(ctx, &WORKLOADS, stack).await?;
    let mut claims = inventory::of_stack(ctx, &[Kind::PersistentVolumeClaim], stack).await?;
    claims.retain(|item| {
        let is_local = item
            .get::<PersistentVolumeClaim>()
            .is_some_and(|claim| claim.status.phase == ClaimPhase::Bound && !claim.spec.class().is_empty());
        // A home of 1.0.0 has no mark, and a removed stack no workload that would name it.
        let is_home = skep_deploy_plan::stack::is_home(item, &workloads)
            || item.id.name.ends_with("-home") && item.annotation(COMPOSE_VOLUME).is_none();
        is_local && !is_home && item.annotation(DOCKER_VOLUME).is_none()
    });
    Ok(claims)
}

/// Fails if Compose would start here on other data than the stack has, as after a move.
pub(super) async fn check_is_here(
    ctx: &Context,
    stack: &str,
    claims: &[Item],
    project: &str,
) -> anyhow::Result<()> {
    let here = visible_nodes(ctx).await?.into_iter().find(is_this_machine);
    let here = here.map(|node| node.metadata.name);
    let namespace = reads::find(ctx, &ResourceId::new(Kind::Namespace, "", stack))
        .await?
        .unwrap_or_default();
    if let Some((node, path)) = Header::of(&namespace)
        .annotation(DIRECTORY)
        .and_then(|text| text.split_once(':'))
    {
        ensure!(
            here.is_none_or(|here| here == node),
            "stack {stack} stays: its data is in {path} on node {node}, so run this there"
        );
    }
    // Once the stack is removed, a volume may be the copy of an earlier attempt.
    let is_deployed = !inventory::of_stack(ctx, &WORKLOADS, stack).await?.is_empty();
    for claim in claims.iter().filter(|_| is_deployed) {
        let name = volume_name(claim, project);
        ensure!(
            docker::run(&["volume", "inspect", "--", &name]).await.is_err(),
            "stack {stack} stays: the Docker volume {name} has other data than its volume {}; if that is outdated, remove it with the containers that have it",
            claim.id.name
        );
    }
    Ok(())
}

fn volume_name(claim: &Item, project: &str) -> String {
    format!(
        "{project}_{}",
        claim.annotation(COMPOSE_VOLUME).unwrap_or(&claim.id.name)
    )
}

/// Copies a claim into the volume `PROJECT_NAME` of the local engine, unless that exists.
pub(super) async fn copy(ctx: &Context, claim: &Item, project: &str) -> anyhow::Result<()> {
    let key = claim.annotation(COMPOSE_VOLUME);
    let name = volume_name(claim, project);
    let own = &claim.id.name;
    // The container is there only while its volume is incomplete.
    let container = format!("skep-hand-back-{name}");
    if docker::run(&["container", "rm", "--", &container]).await.is_ok() {
        docker::run(&["volume", "rm", "--", &name]).await?;
    }
    if docker::run(&["volume", "inspect", "--", &name]).await.is_ok() {
        ctx.warn(format_args!(
            "volume {own} is not copied, so Compose gets the other data of the Docker volume {name}: to replace that, remove it and repeat the command"
        ));
        return Ok(());
    }
    feed(
        &["import", "-", EMPTY_IMAGE],
        futures::stream::iter([Ok(vec![0; 1024])]),
    )
    .await?;
    let labels = format!(
        "volume-label=com.docker.compose.project={project},volume-label=com.docker.compose.volume={}",
        key.unwrap_or(own)
    );
    let mount = format!("--mount=type=volume,source={name},target=/{MOUNT},{labels}");
    docker::run(&[
        "create",
        &format!("--name={container}"),
        "--network=none",
        &mount,
        EMPTY_IMAGE,
        "none",
    ])
    .await?;
    unpack(ctx, claim, &container)
        .await
        .with_context(|| format!("cannot copy volume {own}: repeat the command"))?;
    docker::run(&["container", "rm", "--", &container]).await?;
    drop(docker::run(&["image", "rm", EMPTY_IMAGE]).await);
    let advice = if key.is_some() {
        ""
    } else {
        "; it had no name, so mount that in the file"
    };
    ctx.print(&format!(
        "volume {own} copied into the Docker volume {name}{advice}\n"
    ))
}

/// `docker cp` skips the archive's root, so a second archive gives the volume's directory its owner and mode.
async fn unpack(ctx: &Context, claim: &Item, container: &str) -> anyhow::Result<()> {
    let start = VolumeStart {
        uncompressed: true,
        ..volume::start(&claim.id, VolumeOperation::Backup, ArchiveForm::Whole)
    };
    let mut source = PodStream::open(ctx, Input::Volume(start)).await?;
    let mut meter = ctx.meter(&claim.id.name);
    let mut head = Vec::new();
    let mut bytes = 0;
    let chunks = volume::file(&mut source).inspect_ok(|chunk| {
        bytes += chunk.len() as u64;
        meter(bytes, 0);
        if head.len() < 16 << 10 {
            head.extend(chunk);
        }
    });
    feed(&["cp", "-", &format!("{container}:/{MOUNT}")], chunks).await?;
    let mut entries = tar::Archive::new(&head[..]);
    let mut root = entries
        .entries()?
        .next()
        .context("the archive is empty")??
        .header()
        .clone();
    let mut directory = tar::Builder::new(Vec::new());
    directory.append_data(&mut root, MOUNT, std::io::empty())?;
    feed(
        &["cp", "-", &format!("{container}:/")],
        futures::stream::iter([Ok(directory.into_inner()?)]),
    )
    .await
}

/// Runs `docker` with this standard input.
async fn feed(
    arguments: &[&str],
    input: impl futures::Stream<Item = anyhow::Result<Vec<u8>>>,
) -> anyhow::Result<()> {
    let mut command = Command::new("docker");
    command
        .args(arguments)
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped());
    let mut child = command.kill_on_drop(true).spawn().context("cannot run docker")?;
    let mut stdin = child.stdin.take().expect("it is piped");
    let mut input = std::pin::pin!(input);
    // If the program has ended, its message has the cause.
    while let Some(chunk) = input.try_next().await?
        && stdin.write_all(&chunk).await.is_ok()
    {}
    drop(stdin);
    let output = child.wait_with_output().await?;
    let why = String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.success(),
        "docker {}: {}",
        arguments.join(" "),
        why.trim()
    );
    Ok(())
}
