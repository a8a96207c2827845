//! Reads and writes a network setting in the namespace `kube-system`, and checks that the nodes can follow it.

use std::time::Duration;

use anyhow::{bail, ensure};
use serde_json::json;
use skep_api::{
    Kind, Namespace, Node,
    tunnels::{Encryption, Tunnels, is_awaited},
};
use skep_client::{Context, ResourceId, live, reads};
use skep_grpc::members_client::MembersClient;
use skep_proto::ListMembersRequest;

/// Timeout for all nodes to follow.
pub(super) const TIMEOUT: Duration = Duration::from_secs(120);
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(500);

pub(super) async fn read(ctx: &Context) -> anyhow::Result<(Namespace, Vec<Node>)> {
    Ok((live::get_as(ctx, &namespace()).await?, reads::list(ctx).await?))
}

/// Refuses a user who may not change the setting, before a refused read suggests a role that does not suffice.
pub(super) async fn check_permission(ctx: &Context) -> anyhow::Result<()> {
    live::merge(ctx, &namespace(), "", json!({})).await.map(drop)
}

/// Sets or removes an annotation of the namespace.
pub(super) async fn set(ctx: &Context, annotation: &str, value: Option<String>) -> anyhow::Result<()> {
    let patch = json!({ "metadata": { "annotations": { annotation: value } } });
    live::merge(ctx, &namespace(), "", patch).await.map(drop)
}

/// A server of an earlier release would not pass the setting on to its agents.
pub(super) async fn check_releases(ctx: &Context, nodes: &[Node], feature: &str) -> anyhow::Result<()> {
    let mut client = MembersClient::new(ctx.connection().await?);
    let members = client.list(ListMembersRequest {}).await?.into_inner().members;
    ensure!(
        members.iter().all(|member| member.version == members[0].version),
        "all servers have to answer, and run the same release: see `skep member list`"
    );
    match nodes
        .iter()
        .find(|node| is_awaited(node) && Tunnels::of(node).is_none())
    {
        Some(node) => bail!(
            "node {} or its server runs a release without {feature}: upgrade it",
            node.metadata.name
        ),
        None => Ok(()),
    }
}

/// Fails if a server or a node is of a release before this one, given as major and minor number.
pub(super) async fn check_since(ctx: &Context, nodes: &[Node], since: (u32, u32)) -> anyhow::Result<()> {
    let mut client = MembersClient::new(ctx.connection().await?);
    let members = client.list(ListMembersRequest {}).await?.into_inner().members;
    let servers = members
        .iter()
        .map(|member| ("server", &member.name, member.version.clone()));
    let nodes = nodes.iter().filter(|node| is_awaited(node));
    let nodes = nodes.map(|node| {
        (
            "node",
            &node.metadata.name,
            skep_api::kubernetes::release_of(&node.status.node_info.kubelet_version),
        )
    });
    for (role, name, version) in servers.chain(nodes) {
        let mut numbers = version
            .trim_start_matches('v')
            .split('.')
            .map(|number| number.parse().unwrap_or(0));
        let release = numbers.next().zip(numbers.next());
        ensure!(
            release >= Some(since),
            "{role} {name} does not answer, or runs a release before {}.{}: upgrade it",
            since.0,
            since.1
        );
    }
    Ok(())
}

/// A line for each node whose report has text in this field.
pub(super) fn problems<'a>(
    nodes: impl IntoIterator<Item = &'a Node>,
    field: fn(Tunnels) -> String,
) -> Vec<String> {
    let problem = |node: &Node| {
        let problem = field(Tunnels::of(node)?);
        (!problem.is_empty()).then(|| format!("node {}: {problem}", node.metadata.name))
    };
    nodes.into_iter().filter_map(problem).collect()
}

fn namespace() -> ResourceId {
    ResourceId::new(Kind::Namespace, "", Encryption::key().name)
}
