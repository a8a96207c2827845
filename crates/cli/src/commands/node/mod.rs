//! `skep node`: lists nodes, removes them from the cluster, gives up the pods of lost ones, and accepts refused machines.

mod accept;

use std::process::ExitCode;

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use skep_api::Node;
use skep_client::{Context, members, reads};
use skep_grpc::nodes_client::NodesClient;
use skep_proto::{RemoveNodeRequest, RemoveNodeResponse};

use super::get::{self, GetArgs};
use crate::{
    failures::Failures,
    output::{self, ListOutput, non_empty},
};

/// Arguments of `skep node`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep node remove lost-machine          remove a node that will not return
  skep node remove a b --yes             also if they are ready
  skep node lost a                       it is off, and will return: let others take over its pods")]
pub(crate) struct NodeArgs {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List the nodes
    #[command(visible_alias = "list")]
    Ls(ListOutput),
    /// Remove nodes from the cluster: their certificates are revoked, their pods replaced elsewhere
    #[command(long_about = "\
Remove nodes from the cluster, whether they run or not. Their certificates are revoked, also on open connections: such a machine \
can only join again with a new token. Their pods are replaced elsewhere at once. Containers on a running machine continue \
until they are stopped there.")]
    #[command(visible_alias = "rm")]
    Remove(RemoveArgs),
    /// Declare that a silent node's machine is off: its pods are force-deleted and start elsewhere
    #[command(long_about = "\
Declare that the machine of a node that has stopped reporting is off. Its pods are force-deleted, and their owners create them again on \
other nodes. That is how a pod of a stateful set gets past a lost node: nobody but you can know that the old pod has ended, and two \
pods of one name may destroy each other's data. So switch the machine off first, or cut it off from its storage. The node itself stays in \
the cluster, and takes new pods once it reports again.")]
    Lost(LostArgs),
    /// Declare that a machine is the node, although it or the servers have gone back to an older disk
    #[command(long_about = "\
Declare that the next machine to connect as this node is the original. `skep status` names this command after a machine, or the only \
server, has gone back to an older disk image. The cluster then goes on with the data that the machine has, and the machine with the pods \
that the cluster has. A node that is connected stays as it is: to replace it by a copy, stop skep on it first.")]
    Accept(accept::AcceptArgs),
}

#[derive(Args, Debug)]
struct RemoveArgs {
    /// Names of the nodes
    #[arg(required = true)]
    names: Vec<String>,
    /// Also remove nodes that are ready
    #[arg(short, long)]
    yes: bool,
}

#[derive(Args, Debug)]
struct LostArgs {
    /// Names of the nodes
    #[arg(required = true)]
    names: Vec<String>,
}

/// Runs a subcommand on nodes.
///
/// # Errors
/// If the server cannot be reached; failures of single nodes are printed and result in exit code 1.
pub(crate) async fn run(args: NodeArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let mut failures = Failures::default();
    match args.action {
        Action::Ls(args) => return list(args, ctx).await,
        Action::Remove(args) => {
            for name in &args.names {
                failures.keep(remove(name, args.yes, ctx).await);
            }
        }
        Action::Lost(args) => {
            for name in &args.names {
                failures.keep(lost(name, ctx).await);
            }
        }
        Action::Accept(args) => accept::run(&args, ctx, &mut failures).await?,
    }
    Ok(failures.exit_code())
}

async fn list(args: ListOutput, ctx: &Context) -> anyhow::Result<ExitCode> {
    let Some(format) = args.format else {
        return get::run(GetArgs::nodes(), ctx).await;
    };
    output::write_list(format, reads::list::<Node>(ctx).await?.iter().map(entry))?;
    Ok(ExitCode::SUCCESS)
}

fn entry(node: &Node) -> Value {
    json!({
        "name": node.metadata.name,
        "ready": node.is_ready(),
        "unschedulable": node.spec.unschedulable,
        "version": non_empty(&skep_api::kubernetes::release_of(&node.status.node_info.kubelet_version)),
        "addresses": node.status.addresses,
        "labels": node.metadata.labels,
        "createdAt": node.metadata.creation_timestamp,
    })
}

async fn remove(name: &str, even_if_ready: bool, ctx: &Context) -> anyhow::Result<()> {
    let consequence = "that data stays on its disk; `skep volume move` takes a claim off a live node, and `skep backup restore` brings the data back elsewhere";
    skep_deploy::volume::warn_of_sole_copies(ctx, name, consequence).await;
    let request = RemoveNodeRequest {
        name: name.to_owned(),
        even_if_ready,
    };
    let mut client = NodesClient::new(ctx.connection().await?);
    let response = client.remove(request).await?.into_inner();
    let servers = members::list(ctx).await.map_or_default(|listed| listed.members);
    let is_server = servers.iter().any(|server| server.name == name);
    output::write(&format!("{}\n", removal_summary(name, &response, is_server)))
}

fn removal_summary(name: &str, response: &RemoveNodeResponse, is_server: bool) -> String {
    let pods = match response.pods {
        0 => String::new(),
        1 => ", with 1 pod".to_owned(),
        pods => format!(", with {pods} pods"),
    };
    if response.known && is_server {
        format!(
            "node {name} removed{pods}: its machine is still a server. If it has a new disk, its node registers again by itself; \
             with its old disk, only once you move agent/identity out of its data directory and restart skep; if it is lost, also run `skep member remove {name}`"
        )
    } else if response.known {
        format!("node {name} removed{pods}: its machine needs a new join token to come back")
    } else {
        format!(
            "there is no node {name}{pods}: a machine that had this name needs a new join token to come back"
        )
    }
}

async fn lost(name: &str, ctx: &Context) -> anyhow::Result<()> {
    let pods = skep_deploy_nodes::node::force_delete_pods(ctx, name).await?;
    output::write(&lost_summary(name, &pods))
}

fn lost_summary(node: &str, pods: &[String]) -> String {
    if pods.is_empty() {
        return format!("node {node} has no pods that would start elsewhere\n");
    }
    format!(
        "node {node} is taken for lost: {} start elsewhere at once. If its machine still runs, they run twice until it reports again: \
         switch it off\n",
        pods.join(", ")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_consequences_of_a_forced_removal_are_printed() {
        let summary = lost_summary("a", &["db-0".to_owned(), "db-2".to_owned()]);
        assert!(summary.starts_with("node a is taken for lost: db-0, db-2 start elsewhere at once."));
        assert!(summary.ends_with("switch it off\n"));
    }

    #[test]
    fn removals_are_reported_also_if_the_node_was_already_gone() {
        let of_server = removal_summary("b", &RemoveNodeResponse { known: true, pods: 0 }, true);
        assert!(of_server.ends_with("`skep member remove b`") && !of_server.contains("token"));
        let removal_summary = |known, pods| removal_summary("b", &RemoveNodeResponse { known, pods }, false);
        let end = "needs a new join token to come back";
        assert_eq!(
            removal_summary(true, 2),
            format!("node b removed, with 2 pods: its machine {end}")
        );
        assert_eq!(
            removal_summary(false, 0),
            format!("there is no node b: a machine that had this name {end}")
        );
    }
}
