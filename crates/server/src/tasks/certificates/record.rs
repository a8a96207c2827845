//! Writes what certificates have come to.

use std::sync::Arc;

use skep_controllers::{EventNote, certificates::COMPONENT, events};
use skep_state::{Change, Outcome};

use crate::{
    clock::now, dynamic_admission::own_writes, failure::Failure, stamp::stamp_new, streams::Streams,
};

/// Writes changes and events; the outcomes are those of the changes.
///
/// # Errors
/// If the log cannot be written.
pub(super) async fn write(
    streams: &Arc<Streams>,
    mut changes: Vec<Change>,
    notes: &[EventNote],
) -> Result<Vec<Outcome>, Failure> {
    let count = changes.len();
    changes.extend(events::record(&streams.replica.state(), notes, "", now()));
    if changes.is_empty() {
        return Ok(Vec::new());
    }
    stamp_new(&mut changes, now());
    let mut outcomes = own_writes::propose(streams, COMPONENT, changes).await?;
    outcomes.truncate(count);
    Ok(outcomes)
}
