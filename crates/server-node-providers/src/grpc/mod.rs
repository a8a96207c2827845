//! Machines from a service that speaks `externalgrpc`, the provider protocol of Kubernetes' cluster autoscaler.

mod client;
mod group;
mod messages;

use std::collections::BTreeSet;

use skep_api::{Machine, MachinePhase, NodePool, NodePoolStatus, PoolAutoscaling};

use self::{
    client::Client,
    group::Group,
    messages::{DeleteNodes, GroupId, GroupNode, Instance, Instances, NodeGroups, Resize, TargetSize},
};
use crate::{ProviderError, config::ExternalGrpc, records::MachineRecords};

const ID_BYTES_MAX: usize = 400;

pub(crate) async fn sync(
    records: &mut MachineRecords<'_>,
    service: &ExternalGrpc,
    pool: &NodePool,
) -> Result<(), ProviderError> {
    let client = Client::new(service)?;
    let cluster = records.cluster;
    let provider = records.name;
    client.call::<()>("Refresh", ()).await?;
    let offered: NodeGroups = client.call("NodeGroups", ()).await?;
    for zone in zones(pool, provider) {
        let id = group_id(service, &offered, pool, zone).map_err(ProviderError::Failed)?;
        let (instances, target_size) = describe(&client, id).await?;
        let group = Group {
            provider,
            zone,
            id,
            target_size,
            instances,
        };
        let status = records.update(|status| group.record(status, cluster)).await?;
        delete(records, &client, &group, &status).await?;
        increase(records, &client, &group, &status).await?;
    }
    Ok(())
}

/// The pool's zones, and former ones in which it still has machines.
fn zones<'a>(pool: &'a NodePool, provider: &str) -> BTreeSet<&'a str> {
    let own = pool
        .status
        .machines
        .iter()
        .filter(|machine| machine.provider == provider && machine.phase != MachinePhase::Foreign);
    let named = own
        .map(|machine| &machine.zone)
        .chain(&pool.spec.zones)
        .map(String::as_str);
    named.chain(pool.spec.zones.is_empty().then_some("")).collect()
}

fn group_id<'a>(
    service: &'a ExternalGrpc,
    offered: &NodeGroups,
    pool: &NodePool,
    zone: &str,
) -> Result<&'a str, String> {
    let key = format!("{}/{zone}", pool.metadata.name);
    let key = key.trim_end_matches('/');
    let id = service
        .node_groups
        .get(key)
        .ok_or_else(|| format!("nodeGroups in --autoscaling-config lacks {key}"))?;
    let group = offered
        .groups
        .iter()
        .find(|group| group.id == *id)
        .ok_or_else(|| format!("the service has no node group {id}"))?;
    let min = group.min_size;
    let max = group.max_size;
    if pool.spec.min_per_zone < min || pool.spec.max_per_zone > Some(max) {
        return Err(format!(
            "node group {id} has {min} to {max} nodes: keep minPerZone and maxPerZone within that"
        ));
    }
    Ok(id)
}

/// The instances and the target size.
async fn describe(client: &Client, id: &str) -> Result<(Vec<Instance>, usize), ProviderError> {
    let request = GroupId { id: id.to_owned() };
    let Instances { instances } = client.call("NodeGroupNodes", request.clone()).await?;
    let TargetSize { size } = client.call("NodeGroupTargetSize", request).await?;
    let ids: BTreeSet<&String> = instances
        .iter()
        .map(|instance| &instance.id)
        .filter(|id| (1..=ID_BYTES_MAX).contains(&id.len()))
        .collect();
    let limit = PoolAutoscaling::MACHINES_MAX;
    match usize::try_from(size) {
        Ok(size) if ids.len() == instances.len() && ids.len() <= limit => Ok((instances, size)),
        _ => Err(ProviderError::Failed(format!(
            "node group {id} should have a size of 0 to {limit}, and distinct ids of 1 to {ID_BYTES_MAX} bytes"
        ))),
    }
}

/// Asks only for what the target size lacks: an earlier leader's request may have arrived.
async fn increase(
    records: &MachineRecords<'_>,
    client: &Client,
    group: &Group<'_>,
    status: &NodePoolStatus,
) -> Result<(), ProviderError> {
    let requested = in_phase(group, status, MachinePhase::Requested);
    let answer = match group
        .open(status)
        .saturating_sub(group.unfulfilled())
        .min(requested.len())
    {
        0 => Ok(()),
        lacking => {
            client
                .call(
                    "NodeGroupIncreaseSize",
                    Resize {
                        delta: i32::try_from(lacking).unwrap_or(0),
                        id: group.id.to_owned(),
                    },
                )
                .await
        }
    };
    records.ordered(&requested, &answer).await
}

async fn delete(
    records: &mut MachineRecords<'_>,
    client: &Client,
    group: &Group<'_>,
    status: &NodePoolStatus,
) -> Result<(), ProviderError> {
    let mut surplus = group.unfulfilled().saturating_sub(group.open(status));
    let now = records.cluster.now();
    let is_backing_off = status
        .backoffs
        .iter()
        .any(|backoff| backoff.zone == group.zone && now < backoff.until);
    for machine in in_phase(group, status, MachinePhase::Deleting) {
        // A failed order stays on record while its instance may still be listed late.
        if group.is_withdrawn(&machine) && surplus == 0 && is_backing_off {
            continue;
        }
        let instance = group.instance(&machine);
        let id = group.id.to_owned();
        let meta = records.cluster.node(&machine.node).unwrap_or_default().metadata;
        let call = async {
            if instance.is_some_and(|instance| !instance.is_deleting()) {
                let name = if meta.name.is_empty() {
                    machine.id.clone()
                } else {
                    meta.name
                };
                let nodes = vec![GroupNode {
                    provider_id: machine.id.clone(),
                    name,
                    labels: meta.labels.into_iter().collect(),
                }];
                client
                    .call("NodeGroupDeleteNodes", DeleteNodes { nodes, id })
                    .await
            } else if machine.id.is_empty() && surplus > 0 {
                surplus -= 1;
                client
                    .call("NodeGroupDecreaseTargetSize", Resize { delta: -1, id })
                    .await
            } else {
                Ok(())
            }
        };
        records.delete(&machine, instance.is_some(), call).await?;
    }
    Ok(())
}

fn in_phase(group: &Group<'_>, status: &NodePoolStatus, phase: MachinePhase) -> Vec<Machine> {
    status
        .machines
        .iter()
        .filter(|machine| group.has(machine) && machine.phase == phase)
        .cloned()
        .collect()
}
