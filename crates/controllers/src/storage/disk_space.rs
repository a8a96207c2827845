//! Whether a volume fits on the disk that its node reports.

use std::collections::BTreeMap;

use skep_api::{Node, PersistentVolume, Quantity, StorageDriver};
use skep_state::State;

/// A loop file has to fit beside the others. A directory takes only the room of its files, so its size is merely compared with the disk's.
///
/// # Errors
/// Why it does not fit, for people.
pub(super) fn check(
    state: &State,
    node: &Node,
    (driver, parameters): (StorageDriver, &BTreeMap<String, String>),
    size: Quantity,
) -> Result<(), String> {
    let name = &node.metadata.name;
    let disk = node.status.capacity.get("ephemeral-storage");
    let Some(disk) = disk.filter(|_| counts(driver, parameters)).map(Quantity::units) else {
        return Ok(());
    };
    if size.units() > disk {
        return Err(format!(
            "{size} is more than the whole disk of node {name} ({}Mi): request less",
            disk >> 20
        ));
    }
    if !driver.is_image(parameters) {
        return Ok(());
    }
    let left = disk.saturating_sub(reserved(state, name)).max(0);
    if size.units() > left {
        return Err(format!(
            "other volumes leave {}Mi of the disk of node {name}: request less than {size}, or delete some",
            left >> 20
        ));
    }
    Ok(())
}

/// Checks that the node has room for a copy of an existing volume.
pub(super) fn check_volume(state: &State, node: &Node, volume: &PersistentVolume) -> Result<(), String> {
    volume.driver().map_or(Ok(()), |(driver, source)| {
        check(state, node, (driver, &source.volume_attributes), volume.size())
    })
}

/// True if the size matters, and the volume is on the disk that nodes report.
fn counts(driver: StorageDriver, parameters: &BTreeMap<String, String>) -> bool {
    matches!(driver, StorageDriver::Local | StorageDriver::Replicated)
        && !parameters.contains_key("path")
        && parameters.get("limit").is_none_or(|limit| limit != "none")
}

fn reserved(state: &State, node: &str) -> i64 {
    let reserves = |volume: &&PersistentVolume| {
        volume.driver().is_some_and(|(driver, source)| {
            counts(driver, &source.volume_attributes) && driver.is_image(&source.volume_attributes)
        })
    };
    let sizes = state
        .volumes_on(node)
        .filter(reserves)
        .map(|volume| volume.size().units());
    sizes.fold(0, i64::saturating_add)
}
