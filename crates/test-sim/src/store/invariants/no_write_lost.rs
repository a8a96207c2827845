//! Acknowledged writes are on every server, and refused ones on none.

use skep_state::State;

use crate::{
    store::history::{CallOutcome, History, Operation},
    world::has,
};

/// Checks the state of a server after all calls have ended.
pub(in crate::store) fn check(history: &History, id: u64, state: &State, summary: &str) {
    for call in &history.calls {
        let Operation::Create(name) = &call.operation else {
            continue;
        };
        match call.outcome {
            CallOutcome::Done => assert!(has(state, name), "server {id} has lost {name}; {summary}"),
            CallOutcome::Refused => assert!(
                !has(state, name),
                "{name} was refused, yet server {id} has it; {summary}"
            ),
            CallOutcome::Unknown => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use skep_state::Change;
    use skep_test_kit::{config_map, namespace};
    use tokio::time::Instant;

    use super::*;
    use crate::{store::history::Call, world::entry};

    /// A history of creating `a` and `b`, and a state with `a` only.
    fn check_with(a: CallOutcome, b: CallOutcome) {
        let mut state = State::default();
        let made = [
            Change::create(namespace("default")),
            Change::create(config_map("a")),
        ];
        for outcome in state.apply(&entry("", made)) {
            outcome.unwrap();
        }
        let calls = [("a", a), ("b", b)].map(|(name, outcome)| Call {
            operation: Operation::Create(name.to_owned()),
            began: Instant::now(),
            ended: Instant::now(),
            outcome,
        });
        check(&History { calls: calls.into() }, 1, &state, "");
    }

    #[test]
    fn acknowledged_writes_exist_and_unknown_ones_may() {
        check_with(CallOutcome::Done, CallOutcome::Refused);
        check_with(CallOutcome::Unknown, CallOutcome::Unknown);
    }

    #[test]
    #[should_panic(expected = "server 1 has lost b")]
    fn a_write_that_was_acknowledged_and_is_gone_is_noticed() {
        check_with(CallOutcome::Done, CallOutcome::Done);
    }

    #[test]
    #[should_panic(expected = "a was refused, yet server 1 has it")]
    fn a_write_that_was_refused_and_is_there_is_noticed() {
        check_with(CallOutcome::Refused, CallOutcome::Unknown);
    }
}
