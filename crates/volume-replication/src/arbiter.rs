//! Every change of a volume's record. The caller writes the result on condition that the volume has not changed.
//!
//! The primary's copy is always current, and another copy is current only while the primary cannot acknowledge a write without it. When the
//! two lose each other, both may claim the volume: the first claim outdates the other copy, and so refuses the second.

use skep_api::{CopyDisk, CopyState, Handover, VolumeCopy, VolumeReplication};

use crate::{LatestRecord, Report, Request};

/// Added to the epoch when the primary changes. After a restore of the cluster's state, a stale primary goes on counting from the restored
/// epoch, and must not catch up with the node that has taken over since.
const TERM: i64 = 1 << 20;

/// Takes a node's report. A request that is late or not allowed is ignored; the node learns that from the record.
pub fn receive(record: &mut VolumeReplication, node: &str, report: Report) {
    let Some(own) = record.copies.iter_mut().find(|copy| copy.node == node) else {
        return;
    };
    own.observed = report.observed;
    let state = own.state;
    let is_primary = record.primary == node;
    match (report.request, state) {
        (Some(Request::Recover(seen)), _) if seen.epoch > record.epoch => return recover(record, node, seen),
        _ if report.epoch != record.epoch => return,
        (Some(Request::Claim(token)), CopyState::Current) => {
            lead_alone(record, node);
            record.token = token;
        }
        (Some(Request::Synced), CopyState::Current) if is_primary && record.secondary().is_some() => {
            set_active(record, |_| CopyState::Current);
            (record.token, record.forced) = (String::new(), false);
        }
        (Some(Request::Yield), CopyState::Current)
            if is_primary && record.handover == Handover::Planned && record.is_redundant() =>
        {
            set_primary(record, &peer(record, node));
        }
        (Some(Request::Failed), CopyState::Current) if record.is_redundant() => {
            lead_alone(record, &peer(record, node));
        }
        (Some(Request::Erased), CopyState::Retired) => record.copies.retain(|copy| copy.node != node),
        _ => return,
    }
    advance(record);
}

/// Asks for a handover, or takes one back. Only a current copy can take over.
pub fn hand_over(record: &mut VolumeReplication, handover: Handover) {
    if record.handover != handover && (handover == Handover::None || record.is_redundant()) {
        record.handover = handover;
        advance(record);
    }
}

/// Begins a second copy on a node, in place of the one that there may be.
pub fn rebuild_on(record: &mut VolumeReplication, node: &str) {
    if record.active().all(|copy| copy.node != node) {
        record.copies.retain(|copy| copy.node != node);
        activate(record, node);
        record.handover = Handover::None;
        advance(record);
    }
}

/// Takes the second copy out of service, and keeps its data. The primary's disk counts as unknown until it reports again: the primary may
/// have died unnoticed, and then the retired copy is the last one.
pub fn retire_secondary(record: &mut VolumeReplication) {
    if record.secondary().is_none() {
        return;
    }
    for copy in &mut record.copies {
        if copy.node == record.primary {
            copy.observed.disk = CopyDisk::default();
        } else {
            copy.state = CopyState::Retired;
        }
    }
    record.handover = Handover::None;
    advance(record);
}

/// Forgets the copy of a node that has left the cluster, unless it is the primary's.
pub fn forget(record: &mut VolumeReplication, node: &str) {
    let is_needed = |copy: &VolumeCopy| record.primary == node && copy.is_current();
    if record.copy(node).is_some_and(|copy| !is_needed(copy)) {
        record.copies.retain(|copy| copy.node != node);
        record.handover = Handover::None;
        advance(record);
    }
}

/// Has all copies erased.
pub fn retire_all(record: &mut VolumeReplication) {
    if record.active().next().is_some() {
        set_active(record, |_| CopyState::Retired);
        record.handover = Handover::None;
        advance(record);
    }
}

/// Makes the copy on a node the primary, whatever it lacks. Only for a person's decision.
pub fn force(record: &mut VolumeReplication, node: &str) {
    if record.copy(node).is_some() {
        activate(record, node);
        lead_alone(record, node);
        record.forced = true;
        advance(record);
    }
}

/// Takes the word of the node with the latest epoch on who was the primary, and trusts no other copy.
fn recover(record: &mut VolumeReplication, node: &str, seen: LatestRecord) {
    if seen.is_primary {
        activate(record, node);
    }
    let is_active = record.active().any(|copy| copy.node == node);
    let other = record.peer_of(node).filter(|_| !seen.is_primary);
    let primary = other.map_or(node, |copy| &copy.node).to_owned();
    if is_active {
        lead_alone(record, &primary);
    }
    record.epoch = seen.epoch;
}

fn lead_alone(record: &mut VolumeReplication, node: &str) {
    set_active(record, |copy| match copy.node == node {
        true => CopyState::Current,
        false => CopyState::Outdated,
    });
    set_primary(record, node);
    record.token.clear();
}

fn set_primary(record: &mut VolumeReplication, node: &str) {
    if record.primary != node {
        (record.primary, record.forced) = (node.to_owned(), false);
        record.epoch = record.epoch.saturating_add(TERM);
    }
    record.handover = Handover::None;
}

/// Makes the node's copy, new or retired, the outdated peer of the primary.
fn activate(record: &mut VolumeReplication, node: &str) {
    if record.active().any(|copy| copy.node == node) {
        return;
    }
    let primary = record.primary.clone();
    set_active(record, |copy| match copy.node == primary {
        true => copy.state,
        false => CopyState::Retired,
    });
    let retired = record.copies.iter().position(|copy| copy.node == node);
    let observed = retired.map(|index| record.copies.remove(index).observed);
    record.copies.push(VolumeCopy {
        node: node.to_owned(),
        state: CopyState::Outdated,
        observed: observed.unwrap_or_default(),
    });
}

fn set_active(record: &mut VolumeReplication, state: impl Fn(&VolumeCopy) -> CopyState) {
    for copy in &mut record.copies {
        if copy.state != CopyState::Retired {
            copy.state = state(copy);
        }
    }
}

fn peer(record: &VolumeReplication, node: &str) -> String {
    record.peer_of(node).map_or(node, |copy| &copy.node).to_owned()
}

fn advance(record: &mut VolumeReplication) {
    record.epoch = record.epoch.saturating_add(1);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn redundant() -> VolumeReplication {
        let mut record = VolumeReplication::new("a");
        rebuild_on(&mut record, "b");
        after(record, "a", Request::Synced)
    }

    fn after(mut record: VolumeReplication, node: &str, request: Request) -> VolumeReplication {
        let report = Report {
            epoch: record.epoch,
            request: Some(request),
            ..Report::default()
        };
        receive(&mut record, node, report);
        record
    }

    fn shown(record: &VolumeReplication) -> String {
        let copies = record
            .copies
            .iter()
            .map(|copy| format!("{} {}", copy.node, copy.describe()));
        format!(
            "{} in {}: {}",
            record.primary,
            record.epoch % TERM,
            Vec::from_iter(copies).join(", ")
        )
    }

    #[test]
    fn of_two_claims_the_first_wins() {
        let claim = || Request::Claim("1".to_owned());
        let record = after(after(redundant(), "b", claim()), "a", claim());
        assert_eq!(shown(&record), "b in 3: a outdated, b current");
    }

    #[test]
    fn a_request_of_another_epoch_or_node_changes_nothing() {
        for (node, epoch) in [("b", 1), ("b", 3), ("c", 2)] {
            let mut record = redundant();
            let request = Some(Request::Claim("1".to_owned()));
            receive(
                &mut record,
                node,
                Report {
                    epoch,
                    request,
                    ..Report::default()
                },
            );
            assert_eq!(record, redundant());
        }
    }

    #[test]
    fn a_failed_copy_is_retired_unless_it_is_the_last() {
        let record = after(after(redundant(), "a", Request::Failed), "b", Request::Failed);
        assert_eq!(shown(&record), "b in 3: a outdated, b current");
    }

    #[test]
    fn a_takeover_outlasts_the_claims_of_a_stale_primary_after_a_restore() {
        let claim = || Request::Claim("1".to_owned());
        let seen = LatestRecord {
            epoch: after(redundant(), "b", claim()).epoch,
            is_primary: true,
        };
        let restored = (0..100).fold(redundant(), |record, _| after(record, "a", claim()));
        assert_eq!(
            shown(&after(restored, "b", Request::Recover(seen))),
            "b in 3: a outdated, b current"
        );
    }

    #[test]
    fn a_retired_copy_can_be_chosen_or_rebuilt() {
        let mut record = redundant();
        rebuild_on(&mut record, "c");
        let mut chosen = record.clone();
        force(&mut chosen, "b");
        assert_eq!(shown(&chosen), "b in 4: a outdated, c retired, b current");
        rebuild_on(&mut record, "b");
        assert_eq!(shown(&record), "a in 4: a current, c retired, b outdated");
    }

    #[test]
    fn after_a_restore_the_latest_epoch_of_a_node_counts() {
        let recover = |epoch, is_primary| Request::Recover(LatestRecord { epoch, is_primary });
        let record = after(redundant(), "a", recover(5, true));
        assert_eq!(shown(&record), "a in 5: a current, b outdated");
        let record = after(after(record, "b", recover(7, true)), "a", recover(6, true));
        assert_eq!(shown(&record), "b in 7: a outdated, b current");
        assert_eq!(
            shown(&after(redundant(), "a", recover(5, false))),
            "b in 5: a outdated, b current"
        );
    }
}
