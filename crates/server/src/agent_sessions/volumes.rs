//! Turns an agent's report about a persistent volume into a change of its status.

use skep_api::{
    FromValue, Object, ObjectKey, PersistentVolume, PersistentVolumeStatus, Struct, VolumeData, convert,
};
use skep_proto::VolumeReport;
use skep_state::{Change, Precondition, State};
use skep_volume_replication::{Report, Request, arbiter};

/// The longest error that is stored.
const ERROR_BYTES_MAX: usize = 2048;

/// The longest address, secret or token of a copy.
const WORD_BYTES_MAX: usize = 64;

/// The change for a report; `None` if the report is outdated or changes nothing.
///
/// # Errors
/// Why it is refused.
pub(super) fn volume_change(
    state: &State,
    node: &str,
    report: VolumeReport,
) -> Result<Option<Change>, String> {
    let stored = state.get::<PersistentVolume>(&ObjectKey::cluster(report.name));
    let Some(stored) = stored.filter(|volume| volume.metadata.uid == report.uid) else {
        return Ok(None);
    };
    let status = match report.copy {
        Some(copy) => with_copy(&stored.status, node, copy)?,
        None if stored.external().is_some() => {
            expanded(state, node, stored, decoded(report.status.unwrap_or_default())?)
        }
        // The primary of a replicated volume may have changed meanwhile.
        None if stored.manager() != Some(node) && stored.replication().is_some() => None,
        None if stored.manager() != Some(node) => return Err("another node manages it".to_owned()),
        None => merged(&stored.status, decoded(report.status.unwrap_or_default())?),
    };
    Ok(status.map(|status| {
        let volume = Object::from(PersistentVolume {
            status,
            ..stored.clone()
        });
        // The controller writes the same status; the agent repeats a report that loses.
        Change {
            only_if: Precondition::of(&volume),
            ..Change::update_status(volume)
        }
    }))
}

fn decoded(document: Struct) -> Result<PersistentVolumeStatus, String> {
    PersistentVolumeStatus::from_value(convert::value_from_struct(document))
        .map_err(|error| error.to_string())
}

/// The precondition of the change makes the arbiter's decision a compare-and-set, however much this server lags.
fn with_copy(
    stored: &PersistentVolumeStatus,
    node: &str,
    document: Struct,
) -> Result<Option<PersistentVolumeStatus>, String> {
    let mut report: Report =
        serde_json::from_value(convert::value_from_struct(document)).map_err(|error| error.to_string())?;
    let mut status = stored.clone();
    let observed = &mut report.observed;
    observed
        .error
        .truncate(observed.error.floor_char_boundary(ERROR_BYTES_MAX));
    let token = match &report.request {
        Some(Request::Claim(token)) => token,
        _ => "",
    };
    if [&*observed.address, &observed.secret, token]
        .iter()
        .any(|word| word.len() > WORD_BYTES_MAX)
    {
        return Err("its address, secret or token is too long".to_owned());
    }
    let record = status.replication.as_mut().ok_or("it is not replicated")?;
    arbiter::receive(record, node, report);
    Ok((status != *stored).then_some(status))
}

/// Of a CSI driver's volume, a node that mounts it reports the expansion of the file system.
fn expanded(
    state: &State,
    node: &str,
    stored: &PersistentVolume,
    reported: PersistentVolumeStatus,
) -> Option<PersistentVolumeStatus> {
    let (_, claim) = stored.holder()?;
    state
        .pods_mounting(&claim)
        .find(|pod| pod.spec.node_name == node)?;
    let capacity = reported
        .capacity
        .min(Some(stored.size()))
        .max(stored.status.capacity);
    merged(
        &stored.status,
        PersistentVolumeStatus {
            capacity,
            error: reported.error,
            ..stored.status.clone()
        },
    )
}

/// An agent completes requested operations; it neither requests an erasure nor cancels one.
fn merged(
    stored: &PersistentVolumeStatus,
    mut reported: PersistentVolumeStatus,
) -> Option<PersistentVolumeStatus> {
    use VolumeData::{Erased, Erasing, Pending, Provisioned};
    let follows = stored.data == reported.data
        || matches!(
            (stored.data, reported.data),
            (Pending, Provisioned) | (Erasing, Erased)
        );
    reported
        .error
        .truncate(reported.error.floor_char_boundary(ERROR_BYTES_MAX));
    let status = PersistentVolumeStatus {
        phase: stored.phase,
        last_phase_transition_time: stored.last_phase_transition_time,
        message: stored.message.clone(),
        replication: stored.replication.clone(),
        ..reported
    };
    (follows && status != *stored).then_some(status)
}

#[cfg(test)]
mod tests {
    use VolumeData::{Erased, Erasing, Pending, Provisioned};

    use super::*;

    #[test]
    fn an_agent_moves_a_volume_only_to_the_requested_node() {
        let all = [Pending, Provisioned, Erasing, Erased];
        let status = |data| PersistentVolumeStatus {
            data,
            ..PersistentVolumeStatus::default()
        };
        let pairs = all.into_iter().flat_map(|from| all.map(|to| (from, to)));
        let moves: Vec<_> = pairs
            .filter(|(from, to)| merged(&status(*from), status(*to)).is_some())
            .collect();
        assert_eq!(moves, [(Pending, Provisioned), (Erasing, Erased)]);
    }
}
