//! Starts an upgrade of skep itself: checks the cluster, pushes the programs, and creates the Upgrade. The servers carry it out.

use anyhow::{Context as _, bail, ensure};
use skep_api::{FromValue, Kind, Node, Object, Upgrade, UpgradeSpec, well_known};
use skep_client::{
    Context, Meter, ResourceId, metered, reads,
    writes::{self, write_options},
};
use skep_deploy_bundle::Bundle;
use skep_grpc::members_client::MembersClient;
use skep_image_registry::{Plan, Progress};
use skep_proto::{DeleteRequest, InfoRequest, InfoResponse, ListMembersRequest, Validation};

/// The cluster's latest upgrade.
pub async fn find(ctx: &Context) -> anyhow::Result<Option<Upgrade>> {
    match reads::find(ctx, &id()).await {
        Ok(found) => Ok(found.map(Upgrade::from_value).transpose()?),
        Err(_) if info(ctx).await?.newest_format < Kind::Upgrade.since() => Ok(None),
        Err(error) => Err(error),
    }
}

/// The id of a cluster's only Upgrade.
pub fn id() -> ResourceId {
    ResourceId::new(Kind::Upgrade, "", Upgrade::NAME)
}

/// The Upgrade to the programs of a bundle.
pub fn new_upgrade(programs: &Plan, version: &str, settings: UpgradeSpec) -> Upgrade {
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

/// Checks that the servers can upgrade themselves to programs of this format. `manual_install` is the advice for those too old for that.
pub async fn check_formats(ctx: &Context, of_bundle: u32, manual_install: &str) -> anyhow::Result<()> {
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
    let members = members.map_or_default(|listed| listed.into_inner().members);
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
    bail!("the release of {names} cannot upgrade itself: one server after the other, {manual_install}")
}

/// Checks that each node has a program, and each pool a node.
pub fn check_nodes(nodes: &[Node], architectures: &[String], pools: &[String]) -> anyhow::Result<()> {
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

/// Machines tell upgrades apart by uid, so each is a new object.
pub async fn replace(ctx: &Context, latest: Option<Upgrade>, upgrade: Upgrade) -> anyhow::Result<()> {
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
        write_options(Validation::Strict, false),
    )
    .await?;
    Ok(())
}

/// Copies the programs to the cluster's registry.
pub async fn push(ctx: &Context, bundle: &Bundle, programs: &Plan, meter: Meter) -> anyhow::Result<()> {
    let cluster = skep_image_transfer::Cluster::new(ctx.connection().await?).with_origin("skep upgrade");
    let progress = Progress::default();
    let copying = programs.copy(bundle, &cluster, &programs.image, &progress);
    let copied = metered(meter, || (progress.done(), programs.size()), copying).await;
    copied.context("cannot push the programs (the same command resumes)")
}

async fn info(ctx: &Context) -> anyhow::Result<InfoResponse> {
    Ok(ctx.client().await?.info(InfoRequest {}).await?.into_inner())
}
