//! Replay protection for heartbeats.

use std::collections::{BTreeMap, VecDeque};

use super::Heartbeat;

/// Earlier starts of a node that are remembered.
const ENDED_MAX: usize = 16;

/// The last heartbeat of each node.
#[derive(Clone, Debug, Default)]
pub struct Runs(BTreeMap<String, Run>);

#[derive(Clone, Debug, Default)]
struct Run {
    id: u64,
    number: u64,
    ended: VecDeque<u64>,
}

impl Runs {
    /// True if the heartbeat is newer than all before from the same node.
    pub fn is_new(&mut self, node: &str, heartbeat: &Heartbeat) -> bool {
        let id = heartbeat.run;
        let number = heartbeat.number;
        let Some(run) = self.0.get_mut(node) else {
            let ended = VecDeque::new();
            self.0.insert(node.to_owned(), Run { id, number, ended });
            return true;
        };
        if run.id == id {
            let is_newer = number > run.number;
            run.number = run.number.max(number);
            return is_newer;
        }
        if run.ended.contains(&id) {
            return false;
        }
        run.ended.push_back(run.id);
        run.ended.drain(..run.ended.len().saturating_sub(ENDED_MAX));
        (run.id, run.number) = (id, number);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replayed_heartbeats_are_rejected() {
        let mut runs = Runs::default();
        let mut accepts = |run, number| {
            let heartbeat = Heartbeat {
                run,
                number,
                is_stale: false,
                is_off_link: false,
                is_isolated: false,
                is_release: false,
                addresses: Vec::new(),
            };
            runs.is_new("a", &heartbeat)
        };
        assert!(accepts(1, 5) && accepts(1, 6));
        assert!(!accepts(1, 6) && !accepts(1, 5));
        assert!(accepts(2, 1), "the node has started again");
        assert!(!accepts(1, 7), "an earlier start");
        assert!(accepts(2, 2));
    }
}
