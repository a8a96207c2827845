//! The loop of the node autoscaler.

use std::{convert::Infallible, future::pending};

use futures::future::join_all;
use skep_controllers::node_autoscaler::{
    ADVANCE_EVERY, NodeAutoscaler, Observation, RESIZE_EVERY, is_needed,
};
use skep_providers::config::Provider;
use tokio::time::{Instant, sleep};

use super::commit;
use crate::{blocking::long, clock::now, core::Core};

/// The pause after a pass is at least this many times its duration, which bounds the CPU taken in a large cluster.
const REST_FACTOR: u32 = 10;

/// Runs until dropped; sleeps while no pool is autoscaled.
pub(super) async fn run(core: &Core) -> Infallible {
    let mut revisions = core.revisions();
    let mut resize_at = Instant::now();
    let mut observation = Observation::default();
    loop {
        let is_active = is_needed(&core.view());
        // Also once without pools: nodes may still have the taint of a deleted one.
        let steps = pass(core, &mut observation, |autoscaler| autoscaler.advance());
        let applied = join_all(steps.into_iter().map(|step| commit(core, step))).await;
        if is_active && resize_at <= Instant::now() {
            let began = Instant::now();
            let decision = long(|| pass(core, &mut observation, |autoscaler| autoscaler.resize()));
            resize_at = began + RESIZE_EVERY.max(began.elapsed() * REST_FACTOR);
            commit(core, decision).await;
        }
        sleep(ADVANCE_EVERY).await;
        while !is_active && applied.is_empty() && !is_needed(&core.view()) {
            if revisions.changed().await.is_err() {
                return pending().await;
            }
            sleep(ADVANCE_EVERY).await;
        }
    }
}

fn pass<T>(core: &Core, observation: &mut Observation, step: impl FnOnce(NodeAutoscaler<'_>) -> T) -> T {
    let began = now();
    let result = step(NodeAutoscaler {
        state: &core.view(),
        settings: &core.settings,
        now: began,
        observed_since: observation.resume(began),
        wakes: &|name| matches!(core.autoscaling.providers.get(name), Some(Provider::WakeOnLan(_))),
    });
    observation.pause(now());
    result
}
