//! Chooses a restore's action for one claim or path from its state in the cluster. Pure.

use skep_proto::ExistingFiles;

/// The state of the claim or path that saved data is restored to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum TargetState {
    /// There is no such claim.
    Absent,
    /// The claim waits for its data since an earlier attempt.
    Waiting,
    /// Its data is known to be gone.
    Gone,
    /// With the reason; the data may be whole.
    Unreachable(String),
    Moving,
    Empty(Lineage),
    Files(Lineage),
    /// A path with files that no service has gone on with: they may be a copy of the backup's.
    Unattended,
}

/// How data relates to the backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Lineage {
    /// The target has the saved data, with the writes since; or it was restored or moved.
    Continued,
    /// The volume or stack was created after the backup, without its data.
    New,
}

/// The backup's content for one claim or path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BackupContent {
    Nothing,
    Empty,
    Files,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// Nothing uses the place.
    Fill,
    /// The target has no data, but pods may have it: they are replaced.
    Refill,
    /// Its data is set aside, and its pods are replaced.
    Replace,
    /// The node accepts the path's files if they equal the backup's.
    Compare,
    Keep,
    /// With the reason and the remedy.
    Fail(String),
}

pub(super) fn decide(
    found: &TargetState,
    saved: BackupContent,
    (existing, choice): (ExistingFiles, &str),
    is_path: bool,
) -> Action {
    use TargetState::{Absent, Empty, Files, Gone, Moving, Unattended, Unreachable, Waiting};
    let fail = |why: &str| Action::Fail(why.to_owned());
    match (found, saved, existing) {
        (Gone | Empty(_), BackupContent::Nothing, ExistingFiles::Keep) if is_path => Action::Keep,
        (Gone | Empty(Lineage::New), BackupContent::Nothing, _) if is_path => fail(
            "the backup lacks its data: copy the files there and repeat the command, or pass --keep-existing to start without them",
        ),
        (Absent | Waiting | Gone, BackupContent::Nothing, _) => fail(
            "the backup lacks its data, and whatever uses it waits: restore another backup, or start it empty with `skep volume lost --empty`",
        ),
        (_, BackupContent::Nothing, _) => Action::Keep,
        (Absent | Waiting, ..) => Action::Fill,
        (Moving, _, ExistingFiles::SetAside) => {
            fail("it is being moved: repeat `skep volume move`, or end it with its --undo")
        }
        (Gone, ..) | (Empty(Lineage::New), BackupContent::Files, _) => Action::Refill,
        (_, _, ExistingFiles::SetAside) => Action::Replace,
        (Unreachable(why), ..) => Action::Fail(format!(
            "its data cannot be reached ({why}); if that is lost, pass --replace"
        )),
        (_, _, ExistingFiles::Keep)
        | (_, BackupContent::Empty, _)
        | (Moving | Files(Lineage::Continued), ..) => Action::Keep,
        (Unattended, ..) => Action::Compare,
        (Empty(_), ..) => Action::Fail(format!("it is empty now, unlike in the backup: {choice}")),
        (Files(_), ..) => Action::Fail(format!(
            "its volume or stack is newer than the backup, so its files may be others: {choice}"
        )),
    }
}

impl Action {
    /// True if the pods that have the place are replaced.
    pub(super) fn stops_pods(&self) -> bool {
        matches!(self, Self::Refill | Self::Replace)
    }
}

#[cfg(test)]
mod tests {
    use super::{Lineage::*, *};

    #[test]
    fn without_a_flag_no_data_is_given_up_and_none_is_missing_in_silence() {
        let action =
            |found: TargetState| decide(&found, BackupContent::Files, (ExistingFiles::Refuse, ""), false);
        assert_eq!(action(TargetState::Files(Continued)), Action::Keep);
        assert_eq!(
            [TargetState::Gone, TargetState::Empty(New)].map(action),
            [Action::Refill, Action::Refill]
        );
        for found in [
            TargetState::Files(New),
            TargetState::Empty(Continued),
            TargetState::Unreachable(String::new()),
        ] {
            assert!(matches!(action(found), Action::Fail(_)));
        }
    }

    #[test]
    fn nothing_is_replaced_by_a_backup_that_lacks_it() {
        for found in [
            TargetState::Files(New),
            TargetState::Files(Continued),
            TargetState::Unattended,
            TargetState::Gone,
        ] {
            for is_path in [false, true] {
                assert!(
                    !decide(
                        &found,
                        BackupContent::Nothing,
                        (ExistingFiles::SetAside, ""),
                        is_path
                    )
                    .stops_pods()
                );
            }
        }
    }
}
