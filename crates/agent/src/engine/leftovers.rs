//! Leftovers in the engine from earlier clusters and other network modes: networks that conflict with this
//! node's, and containers that run on.
//! Containers are never ended unless the operator requests it.

use std::{
    collections::BTreeSet,
    net::Ipv4Addr,
    path::{Path, PathBuf},
    sync::Arc,
};

use skep_agent_node::{
    Events, NodeIdentity, PodAddresses,
    config::{AgentConfig, local_socket},
    ipam,
    spec::{ContainerLabels, label, node_labels},
};
use skep_agent_runtime::{Container, Network, NetworkInfo, RunState, Runtime, RuntimeError};
use tokio::net::UnixStream;

/// Finds networks and containers that earlier clusters or node names left in the engine.
pub(crate) struct Leftovers {
    pub(crate) config: Arc<AgentConfig>,
    pub(crate) identity: Arc<NodeIdentity>,
    pub(crate) addresses: Arc<PodAddresses>,
    pub(crate) events: Arc<Events>,
    pub(crate) runtime: Arc<dyn Runtime>,
}

/// Makes the pods' bridge, or makes sure that it is there; true where it is new. A network of an earlier cluster that has its
/// addresses goes, or is used in its place where containers are on it.
pub(crate) async fn ensure_network(leftovers: &Leftovers, wanted: &Network) -> Result<bool, RuntimeError> {
    if let Some(borrowed) = leftovers.addresses.borrowed_network() {
        let found = leftovers.runtime.networks_at(&wanted.cidr).await?;
        if found.iter().any(|network| network.name == borrowed) {
            return Ok(false);
        }
        leftovers.addresses.borrow_network(None, &[]);
    }
    let refused = match leftovers.runtime.ensure_network(wanted).await {
        Err(error) if !matches!(error, RuntimeError::Unavailable(_)) => error,
        done => return done,
    };
    let found = leftovers.runtime.networks_at(&wanted.cidr).await?;
    for network in found.iter().filter(|network| network.name != wanted.name) {
        match remedy(leftovers, network, wanted).await? {
            Remedy::Refuse => return Err(refused),
            Remedy::Neighbour(data_dir) => {
                return Err(RuntimeError::Engine(format!(
                    "another skep agent of this machine (its data is in {}) has the addresses {}: start one of the two with \
                     another --pod-cidr",
                    data_dir.display(),
                    network.cidrs.join(", ")
                )));
            }
            Remedy::Remove => {
                leftovers.runtime.remove_network(&network.name).await?;
                tracing::info!(
                    network = network.name,
                    "removed the network of an earlier cluster: nothing was on it, and it had this node's addresses"
                );
            }
            Remedy::Borrow(taken) => {
                tracing::warn!(
                    network = network.name,
                    "containers of an earlier cluster are on a network with this node's addresses: pods share it with them"
                );
                leftovers
                    .addresses
                    .borrow_network(Some(network.name.clone()), &taken);
                return Ok(true);
            }
        }
    }
    leftovers.runtime.ensure_network(wanted).await
}

/// The remedy for a network that has the node's addresses.
enum Remedy {
    /// Nothing: it is not skep's, or differs too much.
    Refuse,
    /// The agent with this data directory lives and uses it.
    Neighbour(PathBuf),
    /// Nothing is on it.
    Remove,
    /// Containers are on it: pods can be as well, with other addresses than these.
    Borrow(Vec<Ipv4Addr>),
}

async fn remedy(
    leftovers: &Leftovers,
    network: &NetworkInfo,
    wanted: &Network,
) -> Result<Remedy, RuntimeError> {
    if !network.labels.contains_key(label::CLUSTER) {
        return Ok(Remedy::Refuse);
    }
    let mut data_dirs: BTreeSet<PathBuf> = network
        .labels
        .get(label::DATA_DIR)
        .map(PathBuf::from)
        .into_iter()
        .collect();
    let mut taken = Vec::new();
    for (id, address) in &network.users {
        let container = leftovers.runtime.container(id).await?;
        let is_ours = container
            .as_ref()
            .is_some_and(|container| is_of_cluster(container, leftovers.identity.cluster()));
        if !is_ours {
            taken.extend(*address);
        }
        data_dirs.extend(container.as_ref().and_then(data_dir));
    }
    data_dirs.remove(&leftovers.config.data_dir);
    for data_dir in data_dirs {
        if is_alive(&data_dir).await {
            return Ok(Remedy::Neighbour(data_dir));
        }
    }
    Ok(if network.users.is_empty() {
        Remedy::Remove
    } else if network.cidrs == [wanted.cidr.as_str()] {
        Remedy::Borrow(taken)
    } else {
        Remedy::Refuse
    })
}

/// Other users of this node's pod addresses, if the agent connects pods itself.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct AddressUsers {
    /// Addresses of containers that are no pods of this node.
    pub(crate) taken: Vec<Ipv4Addr>,
    /// True where containers are on bridges that pods were put on before, which go once nobody is.
    pub(crate) bridges: bool,
}

/// Clears conflicts for pods that the agent connects itself, with addresses of this block: removes bridges for pods that no container is
/// on.
///
/// # Errors
/// If the addresses are in use; the message names the remedy.
pub(crate) async fn clear_conflicts(
    leftovers: &Leftovers,
    block: &str,
) -> Result<AddressUsers, RuntimeError> {
    let mut left = AddressUsers::default();
    for network in leftovers.runtime.networks_at(block).await? {
        if !network.labels.contains_key(label::CLUSTER) {
            return Err(RuntimeError::Engine(format!(
                "the network {name} has {addresses}, and this node's pods are to have {block}: remove it (docker network rm \
                 {name}), or delete the node and start it again with another --pod-cidr",
                name = network.name,
                addresses = network.cidrs.join(", ")
            )));
        }
        let data_dir = network.labels.get(label::DATA_DIR).map(PathBuf::from);
        refuse_neighbour(&leftovers.config, data_dir, block).await?;
        if network.users.is_empty() {
            leftovers.runtime.remove_network(&network.name).await?;
            tracing::info!(
                network = network.name,
                "removed a bridge that no pod is on any more"
            );
        } else {
            left.bridges = true;
        }
    }
    for container in leftovers.runtime.labelled(label::POD_ADDRESS).await? {
        let address = ContainerLabels::parse(&container.labels).and_then(|labels| labels.pod_address);
        let address = address.filter(|address| ipam::contains(block, *address));
        if let Some(address) =
            address.filter(|_| is_running(&container) && !is_ours(&leftovers.identity, &container))
        {
            refuse_neighbour(&leftovers.config, data_dir(&container), block).await?;
            left.taken.push(address);
        }
    }
    Ok(left)
}

/// Refuses addresses that the agent with this data directory gives to its pods as well.
async fn refuse_neighbour(
    config: &AgentConfig,
    data_dir: Option<PathBuf>,
    block: &str,
) -> Result<(), RuntimeError> {
    match data_dir.filter(|data_dir| *data_dir != config.data_dir) {
        Some(data_dir) if is_alive(&data_dir).await => Err(RuntimeError::Engine(format!(
            "another skep agent of this machine (its data is in {}) has the addresses {block}: start one of the two with another \
             --pod-cidr",
            data_dir.display(),
        ))),
        _ => Ok(()),
    }
}

/// Lets go of the node's former names that the engine has nothing more of; their networks go.
pub(crate) async fn forget_former_names(leftovers: &Leftovers) -> Result<(), RuntimeError> {
    for name in leftovers.identity.former_names() {
        let labels = node_labels(leftovers.identity.cluster(), &name);
        if leftovers.runtime.containers(&labels).await?.is_empty() {
            leftovers
                .runtime
                .remove_network(&leftovers.identity.own_network(&name))
                .await?;
            leftovers.identity.forget_name(&name);
        }
    }
    Ok(())
}

/// Names the containers that run on this data directory's volumes and are not this node's, such as those of a cluster that was here
/// before.
pub(crate) async fn report_containers(leftovers: &Leftovers) -> Result<(), RuntimeError> {
    let all = leftovers.runtime.labelled(label::POD_UID).await?;
    let left: Vec<&str> = all
        .iter()
        .filter(|container| is_running(container) && !is_ours(&leftovers.identity, container))
        .filter(|container| data_dir(container).as_ref() == Some(&leftovers.config.data_dir))
        .map(|container| container.name.as_str())
        .collect();
    if !left.is_empty() {
        let message = format!(
            "{} containers that an earlier cluster or node of this data directory has left run on, and are not touched. To end them: \
             `docker rm -f {}`; `skep reset` removes them with everything else that skep has here",
            left.len(),
            left.join(" ")
        );
        tracing::warn!("{message}");
        leftovers.events.node(true, "LeftoverContainers", message);
    }
    Ok(())
}

fn is_running(container: &Container) -> bool {
    matches!(container.state, RunState::Running { .. })
}

/// True for a container of this node, also under one of its former names.
fn is_ours(identity: &NodeIdentity, container: &Container) -> bool {
    let node = container.labels.get(label::NODE);
    is_of_cluster(container, identity.cluster()) && node.is_some_and(|node| identity.names().contains(node))
}

fn is_of_cluster(container: &Container, cluster: &str) -> bool {
    container
        .labels
        .get(label::CLUSTER)
        .is_some_and(|id| id == cluster)
}

/// The data directory of the agent that made a container, by the files that it sees of it.
fn data_dir(container: &Container) -> Option<PathBuf> {
    let uid = ContainerLabels::parse(&container.labels)?.pod_uid;
    let pod = Path::new("pods").join(uid);
    container
        .mounts
        .iter()
        .flat_map(|mount| mount.ancestors())
        .find(|directory| directory.ends_with(&pod))
        .and_then(|directory| directory.parent()?.parent())
        .map(Path::to_path_buf)
}

/// Whether an agent with this data directory runs.
async fn is_alive(data_dir: &Path) -> bool {
    UnixStream::connect(local_socket(data_dir)).await.is_ok()
}
