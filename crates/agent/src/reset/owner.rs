//! Determines to which data directory an engine's containers and networks belong. Several can share an engine.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
};

use serde_json::Value;
use skep_agent_node::spec::label;
use skep_agent_runtime::{Container, NetworkInfo};

use super::Footprint;

/// Containers and networks of another data directory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Elsewhere {
    /// The directory, as a value for `--data-dir`; `None` if unknown.
    pub data_dir: Option<PathBuf>,
    /// False if it was deleted.
    pub exists: bool,
    /// Names of the containers.
    pub containers: Vec<String>,
    /// Names of the networks.
    pub networks: Vec<String>,
}

/// The owner of a container or network.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Owner {
    Ours,
    Other(PathBuf),
    Unknown,
}

/// The characteristics of a data directory's containers and networks.
#[derive(Debug, Default)]
pub(super) struct Claim {
    data_dir: PathBuf,
    /// Uids of the pods that have volumes in it.
    pods: BTreeSet<String>,
    /// Cluster and names of its node, including former names.
    nodes: BTreeSet<(String, String)>,
    /// True if an agent runs on this machine in another directory.
    has_neighbours: bool,
}

impl Claim {
    pub(super) fn of(data_dir: &Path, has_neighbours: bool) -> Self {
        let agents = [data_dir.to_owned(), data_dir.join("agent")];
        let pods = agents.iter().flat_map(|agent| fs::read_dir(agent.join("pods")));
        let pods = pods.flatten().flatten();
        Self {
            data_dir: data_dir.to_owned(),
            pods: pods
                .filter_map(|pod| pod.file_name().into_string().ok())
                .collect(),
            nodes: agents
                .iter()
                .flat_map(|agent| nodes(&agent.join("node.json")))
                .collect(),
            has_neighbours,
        }
    }

    /// Separates the engine's containers and networks into those of this directory and others.
    pub(super) fn divide(
        &self,
        containers: Vec<Container>,
        networks: Vec<NetworkInfo>,
        found: &mut Footprint,
    ) {
        let mut others: BTreeMap<Owner, Elsewhere> = BTreeMap::new();
        // Containers without volumes are recognized by others of the same node.
        let mut nodes: BTreeMap<(String, String), Owner> = BTreeMap::new();
        for container in &containers {
            let owner = self.owner(container);
            if owner != Owner::Unknown {
                nodes.insert(node_of(&container.labels), owner);
            }
        }
        let by_node = |labels: &BTreeMap<String, String>| {
            nodes.get(&node_of(labels)).cloned().unwrap_or(Owner::Unknown)
        };
        for container in containers {
            let owner = Some(self.owner(&container)).filter(|owner| *owner != Owner::Unknown);
            match owner.unwrap_or_else(|| by_node(&container.labels)) {
                Owner::Ours => found.containers.push(container),
                other => others.entry(other).or_default().containers.push(container.name),
            }
        }
        let ours: BTreeSet<String> = found
            .containers
            .iter()
            .map(|container| container.id.clone())
            .collect();
        let networks = networks.into_iter();
        for network in networks.filter(|network| network.labels.contains_key(label::CLUSTER)) {
            let is_free = network.users.keys().all(|user| ours.contains(user));
            let owner = match by_node(&network.labels) {
                _ if self.nodes.contains(&node_of(&network.labels)) => Owner::Ours,
                // An unused network of unknown origin can be removed: its agent recreates it when needed.
                Owner::Unknown if network.users.is_empty() && !self.has_neighbours => Owner::Ours,
                owner => owner,
            };
            match owner {
                Owner::Ours if is_free => found.networks.push(network.name),
                Owner::Ours => others
                    .entry(Owner::Unknown)
                    .or_default()
                    .networks
                    .push(network.name),
                other => others.entry(other).or_default().networks.push(network.name),
            }
        }
        found.elsewhere = others
            .into_iter()
            .map(|(owner, found)| described(owner, found))
            .collect();
    }

    fn owner(&self, container: &Container) -> Owner {
        let uid = text(&container.labels, label::POD_UID);
        let agent = container
            .mounts
            .iter()
            .find_map(|mount| agent_directory(mount, uid));
        match agent {
            Some(agent) if agent == self.data_dir || agent == self.data_dir.join("agent") => Owner::Ours,
            Some(agent) if agent.exists() => Owner::Other(data_dir_of(agent)),
            // The directory may have been moved here.
            _ if self.pods.contains(uid) || self.nodes.contains(&node_of(&container.labels)) => Owner::Ours,
            Some(agent) => Owner::Other(data_dir_of(agent)),
            None => Owner::Unknown,
        }
    }
}

fn described(owner: Owner, found: Elsewhere) -> Elsewhere {
    match owner {
        Owner::Other(data_dir) => Elsewhere {
            exists: data_dir.exists(),
            data_dir: Some(data_dir),
            ..found
        },
        Owner::Ours | Owner::Unknown => found,
    }
}

/// The agent's directory, if the mount comes from `{directory}/pods/{uid}`.
fn agent_directory<'a>(mount: &'a Path, uid: &str) -> Option<&'a Path> {
    let pod = mount
        .ancestors()
        .find(|path| path.file_name().is_some_and(|name| name == uid))?;
    let pods = pod.parent().filter(|pods| pods.ends_with("pods"))?;
    pods.parent()
}

/// The value of `--data-dir` for the agent in this directory.
fn data_dir_of(agent: &Path) -> PathBuf {
    let above = agent.parent().filter(|_| agent.ends_with("agent"));
    above.unwrap_or(agent).to_owned()
}

fn text<'a>(labels: &'a BTreeMap<String, String>, name: &str) -> &'a str {
    labels.get(name).map_or("", String::as_str)
}

fn node_of(labels: &BTreeMap<String, String>) -> (String, String) {
    (
        text(labels, label::CLUSTER).to_owned(),
        text(labels, label::NODE).to_owned(),
    )
}

/// Whose network the pods of a data directory have in the kernel; see [`skep_agent_node::NodeIdentity::owner`].
pub(super) fn owners(data_dir: &Path, containers: &[Container]) -> BTreeSet<String> {
    let records = [data_dir.join("node.json"), data_dir.join("agent/node.json")];
    let recorded = records.iter().flat_map(|record| nodes(record));
    let labelled = containers.iter().map(|container| node_of(&container.labels));
    recorded
        .chain(labelled)
        .map(|(cluster, node)| format!("{cluster}/{node}"))
        .collect()
}

/// Cluster and names of the node in an agent's record; none if there is no record.
fn nodes(record: &Path) -> Vec<(String, String)> {
    let record: Value = fs::read(record)
        .ok()
        .and_then(|text| serde_json::from_slice(&text).ok())
        .unwrap_or_default();
    let Some(cluster) = record["clusterId"].as_str().filter(|cluster| !cluster.is_empty()) else {
        return Vec::new();
    };
    let former = record["formerNames"].as_array().into_iter().flatten();
    former
        .chain([&record["nodeName"]])
        .filter_map(Value::as_str)
        .map(|name| (cluster.to_owned(), name.to_owned()))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn labels(node: &str, uid: &str) -> BTreeMap<String, String> {
        [(label::CLUSTER, "c"), (label::NODE, node), (label::POD_UID, uid)]
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .into()
    }

    fn container(name: &str, node: &str, mount: &str) -> Container {
        Container {
            id: name.to_owned(),
            name: name.to_owned(),
            labels: labels(node, name),
            mounts: (!mount.is_empty())
                .then(|| PathBuf::from(mount))
                .into_iter()
                .collect(),
            ..Container::default()
        }
    }

    fn network(name: &str, node: &str, users: &[&str]) -> NetworkInfo {
        NetworkInfo {
            name: name.to_owned(),
            labels: labels(node, ""),
            users: users.iter().map(|user| ((*user).to_owned(), None)).collect(),
            ..NetworkInfo::default()
        }
    }

    fn divided(claim: &Claim, containers: Vec<Container>, networks: Vec<NetworkInfo>) -> String {
        let mut found = Footprint::default();
        claim.divide(containers, networks, &mut found);
        let ours: Vec<_> = found
            .containers
            .into_iter()
            .map(|container| container.name)
            .collect();
        let mut text = format!("ours: {} {}", ours.join(" "), found.networks.join(" "));
        for Elsewhere {
            data_dir,
            exists,
            containers,
            networks,
        } in found.elsewhere
        {
            let directory = data_dir.map_or("?".to_owned(), |directory| directory.display().to_string());
            text += &format!(
                "; {directory} {exists}: {} {}",
                containers.join(" "),
                networks.join(" ")
            );
        }
        text
    }

    #[test]
    fn a_containers_mounts_identify_its_owner() {
        let claim = Claim {
            data_dir: "/gone/skep".into(),
            ..Claim::default()
        };
        let containers = vec![
            container("a", "n", "/gone/skep/agent/pods/a/termination/main/0"),
            container("holder", "n", ""),
            container("b", "m", "/gone/b/agent/pods/b/volumes/x"),
            container("c", "o", "/gone/other/pods/c/volumes/x"),
            container("d", "p", "/srv/pods/elsewhere"),
        ];
        let networks = vec![
            network("n", "n", &["a", "holder"]),
            network("shared", "n", &["a", "database"]),
            network("o", "o", &[]),
            network("left", "z", &[]),
        ];
        // `left` belongs to nobody.
        assert_eq!(
            divided(&claim, containers, networks),
            "ours: a holder n left; /gone/b false: b ; /gone/other false: c o; ? false: d shared"
        );
    }

    #[test]
    fn a_directory_that_was_moved_keeps_its_containers() {
        let claim = Claim {
            data_dir: "/new".into(),
            pods: ["a".to_owned()].into(),
            nodes: [("c".to_owned(), "n".to_owned())].into(),
            has_neighbours: true,
        };
        let containers = vec![
            container("a", "old-name", "/old/agent/pods/a/volumes/x"),
            container("b", "n", "/old/agent/pods/b/volumes/x"),
        ];
        let networks = vec![network("n", "n", &[]), network("neighbour", "z", &[])];
        assert_eq!(
            divided(&claim, containers, networks),
            "ours: a b n; ? false:  neighbour"
        );
    }
}
