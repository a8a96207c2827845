//! `kube_pod_*`: the state of pods and their containers.

use skep_api::{Container, ContainerStatus, Kind, Pod, PodSpec};
use skep_state::State;

use super::{
    Exposition, Group, Labels, Samples,
    objects::{condition, identity, kind, owner, resources},
};

const PHASES: [&str; 5] = ["Pending", "Running", "Succeeded", "Failed", "Unknown"];
const QOS_CLASSES: [&str; 3] = ["BestEffort", "Burstable", "Guaranteed"];

pub(super) fn write(out: &mut Exposition<'_>, state: &State) {
    kind::<Pod>(out, state, "kube_pod")
        .samples("info", "Placement and addresses.", info)
        .samples("owner", "The owner.", owner)
        .value("start_time", "When the node accepted the pod.", |pod| {
            pod.status.start_time
        })
        .value("deletion_timestamp", "End of the grace period.", |pod| {
            pod.metadata.deletion_timestamp
        })
        .samples("status_phase", "The phase.", |pod, out| {
            out.one_of("phase", &PHASES, &format!("{:?}", pod.status.phase));
        })
        .samples("status_qos_class", "The QoS class.", |pod, out| {
            out.one_of("qos_class", &QOS_CLASSES, &format!("{:?}", pod.spec.qos_class()));
        })
        .samples("status_ready", "The Ready condition.", |pod, out| {
            condition(out, &pod.status.conditions, "Ready");
        })
        .samples("status_scheduled", "The PodScheduled condition.", |pod, out| {
            condition(out, &pod.status.conditions, "PodScheduled");
        })
        .samples("status_reason", "Why the pod failed.", |pod, out| {
            reason(out, Some(&pod.status.reason));
        });
    containers(out, state, "kube_pod_container", |spec| &spec.containers);
    containers(out, state, "kube_pod_init_container", |spec| {
        &spec.init_containers
    });
}

fn info(pod: &Pod, out: &mut Samples<'_>) {
    let controller = pod.metadata.controller();
    let labels = [
        ("node", pod.spec.node_name.as_str()),
        ("host_ip", &pod.status.host_ip),
        ("pod_ip", &pod.status.pod_ip),
        (
            "host_network",
            if pod.spec.host_network { "true" } else { "false" },
        ),
        ("priority_class", &pod.spec.priority_class_name),
        ("created_by_kind", controller.map_or("", |owner| &owner.kind)),
        ("created_by_name", controller.map_or("", |owner| &owner.name)),
    ];
    out.put(&labels, 1);
}

fn containers(
    out: &mut Exposition<'_>,
    state: &State,
    prefix: &'static str,
    list: fn(&PodSpec) -> &[Container],
) {
    let all = || {
        state
            .list::<Pod>(None)
            .flat_map(|pod| list(&pod.spec).iter().map(move |one| (pod, one)))
    };
    out.group(prefix, all().map(|(pod, one)| (labels(pod, one), (pod, one))))
        .samples("info", "Image and id.", container_info)
        .samples("resource_requests", "Requests.", |(pod, one), out| {
            resources(out, &pod.spec.node_name, &one.resources.requests);
        })
        .samples("resource_limits", "Limits.", |(pod, one), out| {
            resources(out, &pod.spec.node_name, &one.resources.limits);
        });
    let known = all().filter_map(|(pod, one)| Some((labels(pod, one), pod.status.container(&one.name)?)));
    statuses(&mut out.group(prefix, known));
}

fn labels(pod: &Pod, container: &Container) -> Labels {
    identity(Kind::Pod, &pod.metadata).and(&[("container", &container.name)])
}

fn container_info((pod, container): (&Pod, &Container), out: &mut Samples<'_>) {
    let Some(status) = pod.status.container(&container.name) else {
        return;
    };
    out.put(
        &[
            ("image_spec", &container.image),
            ("image", &status.image),
            ("image_id", &status.image_id),
            ("container_id", &status.container_id),
        ],
        1,
    );
}

fn statuses(group: &mut Group<'_, '_, &ContainerStatus>) {
    group
        .value("status_ready", "1 if ready.", |status| status.ready)
        .value("status_restarts_total", "Restarts.", |status| {
            status.restart_count
        })
        .value("status_running", "1 if running.", |status| {
            status.state.running.is_some()
        })
        .value("status_waiting", "1 if waiting.", |status| {
            status.state.waiting.is_some()
        })
        .value("status_terminated", "1 if terminated.", |status| {
            status.state.terminated.is_some()
        })
        .value("state_started", "Start of the current run.", |status| {
            status.state.running.as_ref()?.started_at
        })
        .samples(
            "status_waiting_reason",
            "Why the container waits.",
            |status, out| reason(out, status.state.waiting.as_ref().map(|waiting| &waiting.reason)),
        )
        .samples("status_terminated_reason", "Why the run ended.", |status, out| {
            reason(out, status.state.terminated.as_ref().map(|end| &end.reason));
        })
        .samples(
            "status_last_terminated_reason",
            "Why the previous run ended.",
            |status, out| reason(out, status.last_state.terminated.as_ref().map(|end| &end.reason)),
        )
        .value(
            "status_last_terminated_exitcode",
            "Exit code of the previous run.",
            |status| status.last_state.terminated.as_ref().map(|end| end.exit_code),
        );
}

fn reason(out: &mut Samples<'_>, reason: Option<&String>) {
    if let Some(reason) = reason.filter(|reason| !reason.is_empty()) {
        out.put(&[("reason", reason)], 1);
    }
}
