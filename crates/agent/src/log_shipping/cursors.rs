//! [`Cursors`]: how far each container's log is shipped. Losing the file only has lines sent again.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
};

use skep_agent_runtime::blocking::blocking;
use skep_proto::{ContainerLog, LogLine};
use skep_sys::{
    Locked,
    file::{self, Durability, Mode},
};

/// The time of the last line of standard output and of standard error, in nanoseconds. The engine stamps the two streams
/// independently, so their lines need not be in order.
pub(super) type Cursor = [i64; 2];

pub(super) struct Cursors {
    path: PathBuf,
    /// By the id of each container that exists.
    known: Mutex<BTreeMap<String, Cursor>>,
}

impl Cursors {
    pub(super) fn load(data_dir: &Path) -> Self {
        let path = data_dir.join("shipped-logs.json");
        let known = fs::read(&path)
            .ok()
            .and_then(|json| serde_json::from_slice(&json).ok());
        Self {
            path,
            known: Mutex::new(known.unwrap_or_default()),
        }
    }

    /// The cursor of a container, which is tracked from now on.
    pub(super) fn track(&self, id: &str) -> Cursor {
        *self.known.locked().entry(id.to_owned()).or_default()
    }

    pub(super) fn retain(&self, exists: impl Fn(&str) -> bool) {
        self.known.locked().retain(|id, _| exists(id));
    }

    /// Records acknowledged lines.
    pub(super) async fn advance(self: &Arc<Self>, logs: &[ContainerLog]) {
        let json = {
            let mut known = self.known.locked();
            for log in logs {
                if let Some(cursor) = known.get_mut(&log.container_id) {
                    log.lines.iter().for_each(|line| pass(cursor, line));
                }
            }
            serde_json::to_vec(&*known).expect("all keys are strings")
        };
        let path = self.path.clone();
        if let Err(error) =
            blocking(move || file::replace(&path, json, Mode::PRIVATE, Durability::Cached)).await
        {
            tracing::debug!(%error, "cannot record which logs are shipped");
        }
    }
}

/// Moves a cursor to a line.
pub(super) fn pass(cursor: &mut Cursor, line: &LogLine) {
    cursor[usize::from(line.stderr)] = line.time_nanos;
}
