//! Turns the scenario's load into the readings of horizontal pod autoscalers.

use std::time::Duration;

use skep_api::{HorizontalPodAutoscaler, MetricSpec, ObjectKey, Pod, autoscaling::Metric};
use skep_controllers::{
    Transaction,
    autoscaler::{self, History, Readings, Series, Target, Usage},
};

use super::commit;
use crate::{Load, Simulation};

/// The time over which agents average CPU.
const WINDOW: Duration = Duration::from_secs(10);

pub(super) fn tick(simulation: &mut Simulation) {
    for autoscaler in simulation.state.clone().list::<HorizontalPodAutoscaler>(None) {
        let uid = &autoscaler.metadata.uid;
        let (mut due, mut history) = simulation.autoscaling.autoscalers.remove(uid).unwrap_or_default();
        if due <= simulation.now {
            due = simulation.now + autoscaler::interval(autoscaler);
            let decision = evaluate(simulation, autoscaler, &mut history);
            commit(simulation, decision);
        }
        simulation
            .autoscaling
            .autoscalers
            .insert(uid.clone(), (due, history));
    }
}

fn evaluate(
    simulation: &Simulation,
    autoscaler: &HorizontalPodAutoscaler,
    history: &mut History,
) -> Transaction {
    let state = &simulation.state;
    let at = simulation.now;
    let now = simulation.wall();
    let target = Target::of(state, autoscaler);
    let ready: Vec<&Pod> = target
        .iter()
        .flat_map(Target::pods)
        .filter(|pod| pod.is_ready())
        .collect();
    let metrics = || autoscaler.spec.metrics.iter().filter_map(MetricSpec::metric);
    // A sample holds both resources: it is missing if one that the autoscaler reads is.
    let [cpu, memory] = ["cpu", "memory"].map(|name| match metrics().find(|metric| metric.name == name) {
        Some(metric) => load_of(simulation, autoscaler, &metric)?.share(at, ready.len()),
        None => Some(0.0),
    });
    let usage = |pod: &Pod, _: Option<&str>| {
        pod.is_ready().then_some(Usage {
            time: now,
            window: WINDOW,
            cpu_millis: (cpu? * 1000.0) as u64,
            memory_bytes: memory? as u64,
        })
    };
    let answer = |metric: Metric<'_>| {
        let load = load_of(simulation, autoscaler, &metric)?;
        if !metric.is_per_pod() {
            return Some(vec![Series {
                pod: None,
                value: load.at(at)?,
            }]);
        }
        let value = load.share(at, ready.len())?;
        Some(
            ready
                .iter()
                .map(|pod| Series {
                    pod: Some(pod.metadata.name.clone()),
                    value,
                })
                .collect(),
        )
    };
    let custom: Vec<_> = metrics()
        .map(|metric| answer(metric).ok_or_else(|| "the scenario's load has no value".to_owned()))
        .collect();
    autoscaler::evaluate(
        state,
        autoscaler,
        &Readings {
            now,
            at,
            usage: &usage,
            custom: &custom,
        },
        history,
    )
}

fn load_of<'a>(
    simulation: &'a Simulation,
    autoscaler: &HorizontalPodAutoscaler,
    metric: &Metric<'_>,
) -> Option<&'a Load> {
    let target = &autoscaler.spec.scale_target_ref;
    let key = ObjectKey::new(&autoscaler.metadata.namespace, &target.name);
    simulation
        .scenario
        .load
        .iter()
        .find(|load| load.metric == metric.name && load.of.key == key && load.of.kind.as_str() == target.kind)
}
