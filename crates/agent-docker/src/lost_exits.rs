//! Keeps an exit code that Docker has made up from counting as success.
//!
//! When a signal finds no process, Docker waits the container's `StopTimeout` for the event of its exit. It then records
//! code 0 with the current time, even over the real code if that has arrived meanwhile.

use std::{
    collections::BTreeMap,
    sync::Mutex,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use skep_agent_runtime::{Container, ContainerId, RunState};
use skep_api::Time;
use skep_sys::Locked;

/// The least `StopTimeout`, and Docker's default: a busy engine needs seconds to record the real code.
pub(super) const STOP_TIMEOUT_MIN: u32 = 10;

/// 128 plus SIGKILL.
const KILLED: i32 = 137;

/// When each container was first stopped without a grace period.
#[derive(Default)]
pub(super) struct Kills(Mutex<BTreeMap<ContainerId, SystemTime>>);

impl Kills {
    pub(super) fn record(&self, id: &str, at: SystemTime) {
        self.0.locked().entry(id.to_owned()).or_insert(at);
    }

    pub(super) fn forget(&self, id: &str) {
        self.0.locked().remove(id);
    }

    /// Replaces a code 0 that is dated a whole `StopTimeout` after the kill. A real exit has the time of the process's end.
    pub(super) fn correct(&self, mut container: Container) -> Container {
        let instant = |time: Time| UNIX_EPOCH + time.since(Time::from_secs(0));
        if let RunState::Exited { code, message, started: Some(started), finished, .. } = &mut container.state
            && *code == 0
            && let Some(&killed) = self.0.locked().get(&container.id)
            && instant(*started) <= killed
            // The engine's time is rounded down.
            && instant(*finished) >= killed + Duration::from_secs(u64::from(STOP_TIMEOUT_MIN) - 1)
        {
            *code = KILLED;
            "the engine has missed the end of this container, and its exit code is unknown"
                .clone_into(message);
        }
        container
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_success_long_after_the_kill_of_the_same_run_is_corrected() {
        let kills = Kills::default();
        kills.record("killed", UNIX_EPOCH + Duration::from_secs(100));
        kills.record("killed", UNIX_EPOCH + Duration::from_secs(109));
        for (id, started, finished, code, expected) in [
            ("killed", 50, 110, 0, KILLED),
            ("killed", 50, 99, 0, 0),
            ("killed", 50, 101, 0, 0),
            ("killed", 50, 110, 1, 1),
            ("killed", 105, 200, 0, 0),
            ("other", 50, 110, 0, 0),
        ] {
            let state = RunState::Exited {
                code,
                oom_killed: false,
                message: String::new(),
                started: Some(Time::from_secs(started)),
                finished: Time::from_secs(finished),
            };
            let found = kills.correct(Container {
                id: id.to_owned(),
                state,
                ..Container::default()
            });
            assert!(
                matches!(found.state, RunState::Exited { code, .. } if code == expected),
                "{found:?}"
            );
        }
    }
}
