//! Notices an engine that hangs. Its stream of events stays open then, and dockerd lists containers without containerd.

use std::{
    pin::pin,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use skep_agent_node::NodeHealth;
use skep_agent_runtime::Runtime;
use skep_observe_evidence::{Part, Witness};
use tokio::time::{sleep, timeout};

/// Condition reason of a node whose engine has hung for long.
const ENGINE_HANGS: &str = "EngineHangs";

const PING_EVERY: Duration = Duration::from_secs(10);
const RETRY_AFTER: Duration = Duration::from_secs(2);

/// Each wait of this length without an answer is a miss. Counting them, and not the time, excuses a stall of the agent itself.
pub(super) const MISS: Duration = Duration::from_secs(5);
pub(super) const MISSES_TO_FAULT: u32 = 5;

/// Three minutes at least, as for a kubelet whose runtime does not list its containers.
const MISSES_TO_NOT_READY: u32 = 36;

/// dockerd answers an inspection by itself, which tells its hang from that of containerd.
const NO_CONTAINER: &str = "skep-no-such-container";
const DOCKERD_TIMEOUT: Duration = Duration::from_secs(2);

/// The longest silence of the pulse itself.
const SILENCE_MAX: Duration = Duration::from_secs(90);

/// Pings the engine for ever. `is_late` is true from a ping's first miss until its answer.
pub(super) async fn run(runtime: &dyn Runtime, health: &NodeHealth, is_late: &AtomicBool) {
    let witness = health.evidence.witness(Part::Engine, "", SILENCE_MAX);
    loop {
        await_answer(runtime, health, &witness, is_late).await;
        witness.works();
        is_late.store(false, Ordering::Relaxed);
        health.bar(ENGINE_HANGS, None);
        sleep(PING_EVERY).await;
    }
}

async fn await_answer(runtime: &dyn Runtime, health: &NodeHealth, witness: &Witness, is_late: &AtomicBool) {
    let mut answer = pin!(async {
        while runtime.ping().await.is_err() {
            sleep(RETRY_AFTER).await;
        }
    });
    let mut misses = 0_u32;
    while timeout(MISS, &mut answer).await.is_err() {
        is_late.store(true, Ordering::Relaxed);
        misses = misses.saturating_add(1);
        if misses < MISSES_TO_FAULT {
            continue;
        }
        let dockerd = tokio::select! {
            biased;
            () = &mut answer => return,
            dockerd = timeout(DOCKERD_TIMEOUT, runtime.container(NO_CONTAINER)) => dockerd,
        };
        let (why, is_away) = match dockerd {
            Ok(Ok(_)) => ("containerd does not answer".to_owned(), false),
            Ok(Err(error)) => (error.to_string(), true),
            Err(_) => ("dockerd does not answer".to_owned(), false),
        };
        witness.fails(&why);
        // An engine that refuses connections has a reason of its own.
        let has_lasted = misses >= MISSES_TO_NOT_READY && !is_away;
        let message = format!("the container engine hangs: {why}");
        health.bar(ENGINE_HANGS, has_lasted.then_some(&message));
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use skep_api::Time;
    use skep_test_engine::{FakeRuntime, Hang};

    use super::*;

    fn watched() -> (FakeRuntime, Arc<NodeHealth>) {
        let handles = (FakeRuntime::new(&[]), Arc::<NodeHealth>::default());
        let (runtime, health) = handles.clone();
        tokio::spawn(async move { run(&runtime, &health, &AtomicBool::new(false)).await });
        handles
    }

    /// The faults after so many seconds, and whether the node is ready.
    async fn after(seconds: u64, health: &NodeHealth) -> (String, bool) {
        sleep(Duration::from_secs(seconds)).await;
        let faults = health.evidence.evidence(Time::default()).faults.into_iter();
        (faults.map(|fault| fault.why).collect(), health.barred().is_none())
    }

    #[tokio::test(start_paused = true)]
    async fn a_hang_is_named_soon_and_costs_the_node_its_readiness_later() {
        for (part, why) in [
            (Hang::Containerd, "containerd does not answer"),
            (Hang::Dockerd, "dockerd does not answer"),
        ] {
            let (runtime, health) = watched();
            assert_eq!(after(1, &health).await, (String::new(), true));
            runtime.hang(part);
            assert_eq!(after(40, &health).await, (why.to_owned(), true));
            assert_eq!(after(120, &health).await, (why.to_owned(), true));
            assert_eq!(after(100, &health).await, (why.to_owned(), false));
            runtime.hang(Hang::Nothing);
            assert_eq!(after(1, &health).await, (String::new(), true));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn an_engine_that_is_slow_or_restarts_is_no_fault() {
        let (runtime, health) = watched();
        runtime.hang(Hang::Dockerd);
        assert_eq!(after(24, &health).await, (String::new(), true));
        runtime.hang(Hang::Nothing);
        after(1, &health).await;
        runtime.set_away(true);
        assert_eq!(after(24, &health).await, (String::new(), true));
        assert!(after(300, &health).await.0.contains("away"));
    }
}
