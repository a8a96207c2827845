//! Writes what certificates have come to.

use skep_controllers::{EventNote, events};
use skep_state::{Change, Outcome};

use crate::{clock::now, failure::Failure, replica::Replica, stamp::stamp_new};

/// Writes changes and events; the outcomes are those of the changes.
///
/// # Errors
/// If the log cannot be written.
pub(super) async fn write(
    replica: &Replica,
    mut changes: Vec<Change>,
    notes: &[EventNote],
) -> Result<Vec<Outcome>, Failure> {
    let count = changes.len();
    changes.extend(events::record(&replica.state(), notes, "", now()));
    if changes.is_empty() {
        return Ok(Vec::new());
    }
    stamp_new(&mut changes, now());
    let mut outcomes = replica.propose("", changes).await?;
    outcomes.truncate(count);
    Ok(outcomes)
}
