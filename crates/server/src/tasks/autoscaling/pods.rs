//! The loop of one horizontal pod autoscaler. A slow metric delays no other autoscaler.

use std::{sync::Arc, time::Duration};

use skep_api::{HorizontalPodAutoscaler, Pod, Resource};
use skep_controllers::{
    Transaction,
    autoscaler::{self, History, Readings, Usage},
};
use tokio::time::{Instant, sleep_until};

use super::{adapter::MetricResult, commit, fetch};
use crate::{clock::now, tasks::autoscaling::Autoscaling};

/// Attempts of a decision whose write conflicts, as with the status updates of a busy workload.
const ATTEMPTS: usize = 8;

/// Runs until the autoscaler is deleted.
pub(super) async fn run(autoscaling: Arc<Autoscaling>, uid: String) {
    let began = Instant::now();
    let mut history = History::default();
    let load = || {
        autoscaling
            .replica
            .view()
            .by_uid(&uid)
            .and_then(|object| HorizontalPodAutoscaler::from_object(object).cloned())
    };
    while let Some(observed) = load() {
        let tick = Instant::now();
        let answers = fetch::all(&autoscaling, &observed).await;
        for _ in 0..ATTEMPTS {
            let Some(current) =
                load().filter(|current| current.spec == observed.spec && !current.metadata.is_deleting())
            else {
                break;
            };
            let mut next = history.clone();
            if commit(
                &autoscaling,
                crate::dynamic_admission::own_writes::POD_AUTOSCALER,
                evaluate(&autoscaling.usage, &current, &answers, tick - began, &mut next),
            )
            .await
            {
                history = next;
                break;
            }
        }
        sleep_until(tick + autoscaler::interval(&observed)).await;
    }
}

fn evaluate(
    measured: &crate::usage::Usage,
    autoscaler: &HorizontalPodAutoscaler,
    custom: &[MetricResult],
    at: Duration,
    history: &mut History,
) -> Transaction {
    let now = now();
    let usage = |pod: &Pod, container: Option<&str>| {
        let samples = measured.window().pod(pod, now)?;
        let sample = match container {
            Some(wanted) => samples.containers.iter().find(|(name, _)| name == wanted)?.1,
            None => samples.total,
        };
        Some(Usage {
            time: sample.time,
            window: sample.window,
            cpu_millis: sample.cpu_millis(),
            memory_bytes: sample.memory_bytes,
        })
    };
    autoscaler::evaluate(
        &measured.replica.view(),
        autoscaler,
        &Readings {
            now,
            at,
            usage: &usage,
            custom,
        },
        history,
    )
}
