//! How the copies of a replicated volume affect its claim and its pods, with the reasons for people.

use skep_api::{CopyDisk, ObjectKey, PersistentVolume, VolumeCopy, VolumeReplication};
use skep_state::State;

use super::peers::{new_peer, serves};

/// The nodes on which a new pod can get the volume.
pub(super) fn nodes<'a>(state: &State, record: &'a VolumeReplication) -> Vec<&'a str> {
    let can_lead =
        |copy: &&VolumeCopy| copy.node == record.primary || copy.observed.disk == CopyDisk::UpToDate;
    let copies = record
        .active()
        .filter(|copy| copy.is_current() && serves(state, &copy.node));
    copies.filter(can_lead).map(|copy| copy.node.as_str()).collect()
}

/// A message with the remedies, if no ready node has a copy that is known to be complete.
pub(super) fn stranded(state: &State, claim: &ObjectKey, record: &VolumeReplication) -> Option<String> {
    if !nodes(state, record).is_empty() {
        return None;
    }
    let retired = || record.copies.iter().find(|copy| copy.node != record.primary);
    let other = match record.secondary().or_else(retired) {
        None => "there is no other copy".to_owned(),
        Some(copy) if !serves(state, &copy.node) => format!("neither is node {}", copy.node),
        Some(copy) if copy.is_current() => format!(
            "node {} has restarted since, so its copy may lack the last writes",
            copy.node
        ),
        Some(copy) => format!("the copy on node {} is outdated", copy.node),
    };
    Some(format!(
        "its data is on node {}, which is not ready, and {other}; if that is for good: skep volume lost {} -n {}",
        record.primary, claim.name, claim.namespace
    ))
}

/// The reason and message of a volume that has a fault, or only one current copy; true if a person has to act.
pub(super) fn degraded(state: &State, volume: &PersistentVolume) -> Option<(bool, String)> {
    let record = volume.replication()?;
    let mut reporting = record.active().filter(|copy| serves(state, &copy.node));
    if let Some(copy) = reporting.find(|copy| !copy.observed.error.is_empty()) {
        return Some((
            true,
            format!("the copy on node {}: {}", copy.node, copy.observed.error),
        ));
    }
    let Some(copy) = record.secondary() else {
        if new_peer(state, volume, record).is_some() {
            let waits = || {
                (
                    false,
                    format!(
                        "it has one current copy until node {} reports a whole disk",
                        record.primary
                    ),
                )
            };
            return (record.copies.len() > 1).then(waits);
        }
        return Some((
            true,
            "it has one copy: no other ready node has DRBD and room for a second".to_owned(),
        ));
    };
    let node = &copy.node;
    match copy.observed.synced_percent {
        _ if copy.is_current() => None,
        _ if !serves(state, node) && is_unsure(record) => Some((
            true,
            format!(
                "node {} has restarted and may lack writes of node {node}, which is not ready; if that is for good, see `skep volume lost`",
                record.primary
            ),
        )),
        _ if !serves(state, node) => {
            Some((true, format!("it has one current copy: node {node} is not ready")))
        }
        Some(percent) => Some((
            false,
            format!("the copy on node {node} is catching up: {percent}%"),
        )),
        None if copy.observed.address.is_empty() => {
            Some((false, format!("node {node} is creating the second copy")))
        }
        None => Some((
            false,
            format!(
                "the copy on node {node} is outdated until node {} reaches it at {} (TCP)",
                record.primary, copy.observed.address
            ),
        )),
    }
}

/// True if the primary has not been promoted since its machine started.
fn is_unsure(record: &VolumeReplication) -> bool {
    record
        .copy(&record.primary)
        .is_some_and(|copy| copy.observed.disk == CopyDisk::Consistent)
}
