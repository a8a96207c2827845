//! Finds the Docker volumes that Compose has left for a project on other nodes. An upload takes them over; other deployments name them.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use anyhow::{bail, ensure};
use futures::{StreamExt, stream};
use skep_api::{Node, stack::member_name};
use skep_client::{
    Context, errors,
    stream::{PodStream, next},
};
use skep_deploy_compose::{Project, Site};
use skep_proto::{VolumeOperation, VolumeStart, exec_input::Input, exec_output::Output};

/// For all nodes together: one that hangs must not hold up a deployment.
const TIMEOUT: Duration = Duration::from_secs(5);
const NODES_AT_ONCE: usize = 32;

/// A Docker volume of the project, in whose place the stack would begin with an empty one.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LeftVolume {
    name: String,
    node: String,
    is_busy: bool,
}

/// The answers of the other nodes.
#[derive(Clone, Debug, Default)]
pub(super) struct Left {
    pub volumes: Vec<LeftVolume>,
    /// The nodes that are down, or have not answered in time.
    silent: BTreeSet<String>,
}

/// Asks the other nodes. Only an administrator may, and an agent of 1.0.0 cannot tell.
pub(super) async fn on_other_nodes(ctx: &Context, project: &Project, site: &Site, nodes: &[Node]) -> Left {
    let new = volumes(project)
        .filter(|(claim, name)| !site.claims.contains_key(claim) && !site.volumes.contains(name));
    let names = Vec::from_iter(new.map(|(_, name)| name));
    if names.is_empty() || site.is_restricted {
        return Left::default();
    }
    let others = nodes
        .iter()
        .filter(|node| site.node.as_ref() != Some(&node.metadata.name));
    let ask = async |node: &str| (node.to_owned(), find(ctx, node, &names).await);
    let requests = Vec::from_iter(
        others
            .clone()
            .filter(|node| node.is_ready())
            .map(|node| ask(&node.metadata.name)),
    );
    let answers = stream::iter(requests).buffer_unordered(NODES_AT_ONCE);
    let answers: Vec<_> = answers.take_until(tokio::time::sleep(TIMEOUT)).collect().await;
    Left::of(others.map(|node| node.metadata.name.clone()).collect(), answers)
}

impl Left {
    fn of(mut silent: BTreeSet<String>, answers: Vec<(String, anyhow::Result<Vec<LeftVolume>>)>) -> Self {
        let mut volumes = Vec::new();
        for (node, answer) in answers {
            if !answer.as_ref().is_err_and(errors::is_retryable) {
                silent.remove(&node);
            }
            volumes.extend(answer.into_iter().flatten());
        }
        volumes.sort();
        Self { volumes, silent }
    }

    /// For a deployment that would take their volumes over.
    pub(super) fn warn_of_silence(&self, ctx: &Context) {
        if !self.silent.is_empty() {
            ctx.warn(format_args!(
                "no answer from {}: if Compose has left volumes of this project there, they are not taken over, and the stack begins with empty ones",
                Vec::from_iter(self.silent.iter().map(|node| format!("node {node}"))).join(", ")
            ));
        }
    }
}

pub(super) fn warn(ctx: &Context, left: &[LeftVolume]) {
    for LeftVolume { name, node, .. } in left {
        ctx.warn(format_args!(
            "node {node} has the Docker volume {name}, which is not taken over: the stack begins with an empty one. To go on with its \
             data, run `skep stack up --adopt` in the project's directory there, before this deployment or after `skep stack down --volumes`"
        ));
    }
}

/// The node of each volume to take over.
///
/// # Errors
/// If a container still writes to one, or two nodes have one of the same name.
pub(super) fn to_adopt(left: &[LeftVolume]) -> anyhow::Result<BTreeMap<String, String>> {
    let mut nodes = BTreeMap::new();
    for LeftVolume { name, node, is_busy } in left {
        ensure!(
            !is_busy,
            "a container on node {node} uses the Docker volume {name}, and nothing was changed: stop the Compose project there, or give the stack another name"
        );
        if let Some(other) = nodes.insert(name.clone(), node.clone()) {
            bail!(
                "the nodes {other} and {node} both have a Docker volume {name}, and nothing was changed: remove the one that is not needed, or give the stack another name"
            );
        }
    }
    Ok(nodes)
}

/// The volumes on this machine in whose place the stack has data of its own.
pub(super) fn superseded(project: &Project, site: &Site) -> Vec<String> {
    let is_superseded = |(claim, name): &(String, String)| {
        let claim = site.claims.get(claim);
        site.volumes.contains(name) && claim.is_some_and(|claim| claim.docker_volume.as_ref() != Some(name))
    };
    Vec::from_iter(volumes(project).filter(is_superseded).map(|(_, name)| name))
}

/// The claim of each volume that Compose would create, and its name in the engine.
fn volumes(project: &Project) -> impl Iterator<Item = (String, String)> {
    let document = project.document();
    let declared = document["volumes"].as_object().into_iter().flatten();
    let own = declared.filter(|(_, volume)| volume["external"] != true);
    let scoped = own.filter_map(|(key, volume)| {
        let name = format!("{}_{key}", project.name());
        // A volume with a name of its own is Docker's on the pod's node.
        volume["name"]
            .as_str()
            .is_none_or(|given| given == name)
            .then(|| (member_name(key), name))
    });
    Vec::from_iter(scoped).into_iter()
}

async fn find(ctx: &Context, node: &str, names: &[String]) -> anyhow::Result<Vec<LeftVolume>> {
    let start = VolumeStart {
        operation: VolumeOperation::Inspect.into(),
        node: node.to_owned(),
        engine_volumes: names.to_vec(),
        ..VolumeStart::default()
    };
    let mut stream = PodStream::open(ctx, Input::Volume(start)).await?;
    let Output::Usage(usage) = next(&mut stream.answers).await? else {
        return Ok(Vec::new());
    };
    let found = names.iter().filter(|name| usage.engine_volumes.contains(name));
    Ok(Vec::from_iter(found.map(|name| LeftVolume {
        name: name.clone(),
        node: node.to_owned(),
        is_busy: usage.busy_engine_volumes.contains(name),
    })))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn left(name: &str, node: &str, is_busy: bool) -> LeftVolume {
        LeftVolume {
            name: name.to_owned(),
            node: node.to_owned(),
            is_busy,
        }
    }

    #[test]
    fn a_node_without_an_answer_is_not_taken_for_one_without_volumes() {
        let asked = ["empty", "full", "hung", "lost", "old"].map(str::to_owned);
        let answers = vec![
            ("empty".to_owned(), Ok(Vec::new())),
            ("full".to_owned(), Ok(vec![left("shop_db", "full", false)])),
            ("lost".to_owned(), Err(tonic::Status::unavailable("").into())),
            ("old".to_owned(), Err(tonic::Status::unimplemented("").into())),
        ];
        let found = Left::of(asked.into(), answers);
        assert_eq!(Vec::from_iter(&found.silent), ["hung", "lost"]);
        assert_eq!(found.volumes, [left("shop_db", "full", false)]);
    }

    #[test]
    fn only_an_idle_volume_of_one_node_is_taken_over() {
        let nodes = to_adopt(&[left("shop_db", "m1", false), left("shop_files", "m2", false)]).unwrap();
        assert_eq!(Vec::from_iter(nodes.values()), ["m1", "m2"]);
        assert!(to_adopt(&[left("shop_db", "m1", true)]).is_err());
        assert!(to_adopt(&[left("shop_db", "m1", false), left("shop_db", "m2", false)]).is_err());
    }
}
