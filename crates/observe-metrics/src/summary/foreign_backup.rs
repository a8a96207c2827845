//! [`ForeignBackup`]: why a schedule waits after a restore. Its status records that as an error, which readers tell from a failure.

/// The start of the error. Statuses that are stored have it.
const PREFIX: &str = "the repository has the good backup ";

/// The name of a good backup in a schedule's series that this copy of the schedule has not made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ForeignBackup<'a>(pub &'a str);

impl<'a> ForeignBackup<'a> {
    /// `None` for any other error of an attempt.
    pub fn in_error(error: &'a str) -> Option<Self> {
        let (name, _) = error.strip_prefix(PREFIX)?.split_once(',')?;
        Some(Self(name))
    }

    /// The error of the attempt that has found it.
    pub fn error(self, schedule: &str) -> String {
        format!("{}; {}", self.problem(), Self::remedy(schedule))
    }

    /// Names the backup, and the possible causes.
    pub fn problem(self) -> String {
        format!(
            "{PREFIX}{}, which this copy of the schedule has not made: the cluster was restored, has gone back to an older disk, or is a clone",
            self.0
        )
    }

    /// The way to go on for each cause.
    pub fn remedy(schedule: &str) -> String {
        format!(
            "if its data is not back yet: `skep backup restore {schedule} -A`; if it is the original, and has the data to save: \
             `skep backup now {schedule} --take-over`; if it is a new one: give it another spec.repository"
        )
    }
}
