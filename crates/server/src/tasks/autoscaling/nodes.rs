//! The loop of the node autoscaler.

use futures::future::join_all;
use skep_controllers::node_autoscaler::{
    ADVANCE_EVERY, NodeAutoscaler, Observation, RESIZE_EVERY, is_needed,
};
use skep_server_node_providers::config::Provider;
use tokio::time::{Instant, sleep};

use super::commit;
use crate::{blocking::long, clock::now, tasks::autoscaling::Autoscaling};

/// The pause after a pass is at least this many times its duration, which bounds the CPU taken in a large cluster.
const REST_FACTOR: u32 = 10;

/// Runs until no pool is autoscaled and nothing is left to undo.
pub(super) async fn run(autoscaling: &Autoscaling) {
    let mut resize_at = Instant::now();
    let mut observation = Observation::default();
    loop {
        let is_active = is_needed(&autoscaling.replica.view());
        // Also once without pools: nodes may still have the taint of a deleted one.
        let steps = pass(autoscaling, &mut observation, |autoscaler| autoscaler.advance());
        let applied = join_all(
            steps
                .into_iter()
                .map(|step| commit(autoscaling, super::NODE_AUTOSCALER, step)),
        )
        .await;
        if is_active && resize_at <= Instant::now() {
            let began = Instant::now();
            let decision = long(|| pass(autoscaling, &mut observation, |autoscaler| autoscaler.resize()));
            resize_at = began + RESIZE_EVERY.max(began.elapsed() * REST_FACTOR);
            commit(autoscaling, super::NODE_AUTOSCALER, decision).await;
        }
        sleep(ADVANCE_EVERY).await;
        if !is_active && applied.is_empty() && !is_needed(&autoscaling.replica.view()) {
            return;
        }
    }
}

fn pass<T>(
    autoscaling: &Autoscaling,
    observation: &mut Observation,
    step: impl FnOnce(NodeAutoscaler<'_>) -> T,
) -> T {
    let began = now();
    let result = step(NodeAutoscaler {
        state: &autoscaling.replica.view(),
        settings: &autoscaling.replica.settings,
        now: began,
        observed_since: observation.resume(began),
        wakes: &|name| {
            matches!(
                autoscaling.config.providers.get(name),
                Some(Provider::WakeOnLan(_))
            )
        },
    });
    observation.pause(now());
    result
}
