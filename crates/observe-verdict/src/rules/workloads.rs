//! The findings about workloads and their pods.

use std::collections::BTreeSet;

use skep_api::{Condition, ConditionStatus, Kind, Pod, Resource, ResourceHealthStatus, Time, rollout};
use skep_net_plan::attachment::ATTACHED;
use skep_state::State;

use super::{Findings, describe};
use crate::summary::{
    Finding,
    count::is_failing,
    obstacle::{pod_obstacle, relapse, workload_of, workload_problem},
};

impl Findings {
    pub(super) fn add_devices(&mut self, pod: &Pod) {
        let containers = pod.status.container_statuses.iter();
        let mut allocated = containers.flat_map(|status| &status.allocated_resources_status);
        let failed = allocated.find(|one| {
            one.resources
                .iter()
                .any(|device| device.health == ResourceHealthStatus::Unhealthy)
        });
        if let Some(resource) = failed.filter(|_| !pod.is_terminal() && !pod.metadata.is_deleting()) {
            self.about(
                pod,
                format_args!(
                    "Pod {}: its {} is unplugged or unhealthy",
                    pod.key(),
                    resource.name
                ),
                format_args!(
                    "check the hardware, and its plug-in: skep describe node {}",
                    pod.spec.node_name
                ),
            );
        }
    }

    pub(super) fn add_workloads(&mut self, state: &State, now: Time) {
        // These wait for another service, whose finding is their cause.
        let mut gated = Vec::new();
        for kind in [Kind::Deployment, Kind::StatefulSet, Kind::DaemonSet] {
            for object in state.objects(kind, None).filter(|object| is_failing(object)) {
                let key = object.key();
                let (problem, pod) = workload_problem(state, object, now);
                let problem = format!("{kind} {key}: {problem}");
                let remedy = pod.map_or_else(
                    || describe(kind.plural(), &key),
                    |pod| describe("pod", &pod.key()),
                );
                let is_gated = pod.is_some_and(|pod| !pod.spec.scheduling_gates.is_empty());
                let list = if is_gated { &mut gated } else { &mut self.0 };
                list.push(Finding::new(Some((kind, key)), problem, remedy));
            }
        }
        for pod in state
            .list::<Pod>(None)
            .filter(|pod| pod.metadata.controller().is_none() && rollout::has_failed(pod))
        {
            self.about(
                pod,
                format_args!("Pod {}: {}", pod.key(), pod_obstacle(pod, now)),
                describe("pod", &pod.key()),
            );
        }
        self.add_relapses(state, now);
        self.add_lost_interfaces(state);
        self.0.extend(gated);
    }

    /// A pod stays ready when it loses a second interface or its lease.
    fn add_lost_interfaces(&mut self, state: &State) {
        for pod in state.list::<Pod>(None) {
            let attached = Condition::find(&pod.status.conditions, ATTACHED);
            if let Some(lost) =
                attached.filter(|attached| attached.status == ConditionStatus::False && pod.is_ready())
            {
                self.about(
                    pod,
                    format_args!("Pod {}: {}", pod.key(), lost.message),
                    describe("pod", &pod.key()),
                );
            }
        }
    }

    /// Between its crashes, a workload has all its pods. One finding for each.
    fn add_relapses(&mut self, state: &State, now: Time) {
        let mut reported = BTreeSet::from_iter(self.0.iter().filter_map(|finding| finding.subject.clone()));
        for pod in state.list::<Pod>(None) {
            let Some((container, how)) = relapse(pod, now) else {
                continue;
            };
            let (kind, key) = workload_of(state, pod);
            if reported.insert((kind, key.clone())) {
                let name = &pod.metadata.name;
                let problem =
                    format!("{kind} {key}: container {container} runs again, but keeps crashing: {how}");
                let remedy = format!("skep logs {name} -c {container} --previous -n {}", key.namespace);
                self.0.push(Finding::new(Some((kind, key)), problem, remedy));
            }
        }
    }
}
