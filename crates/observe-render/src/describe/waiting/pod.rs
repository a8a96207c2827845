//! Explains what a pod is waiting for.

use skep_api::{
    Condition, ConditionStatus, Container, ContainerState, ContainerStateTerminated, ContainerStateWaiting,
    ContainerStatus, Event, Kind, Node, NodeCondition, NodeConditionType, ObjectKey, Pod, Probe, Time,
    duration, stack::Ending, stack::StartCondition,
};
use skep_proto::{
    Wait,
    pod_messages::{back_off, is_about_probe, is_pull_failed, parse_back_off, parse_pull_cause},
    wait::Reason,
};
use skep_state::State;

use super::{awaiting, source};
use crate::{
    age::age,
    describe::{container::probe_action, lookup},
};

/// The reasons why the pod does not become ready or terminate, if any.
pub(crate) fn waits(state: &State, pod: &Pod, now: Time) -> Vec<Wait> {
    let mut waits = reasons(state, pod, now);
    for wait in &mut waits {
        wait.pod.clone_from(&pod.metadata.name);
        wait.pods = 1;
    }
    waits
}

fn reasons(state: &State, pod: &Pod, now: Time) -> Vec<Wait> {
    if pod.metadata.is_deleting() {
        return vec![Wait::new(Reason::Deletion, ending(pod, now))];
    }
    if pod.is_terminal() || pod.is_ready() {
        return Vec::new();
    }
    match Ending::of(pod) {
        Some(Ending::Completed) => return Vec::new(),
        Some(Ending::Failed(how)) => {
            let start = format!("`skep stack start {}`: {how}", pod.metadata.namespace);
            return vec![Wait::new(Reason::Crash, start)];
        }
        None => {}
    }
    if pod.spec.node_name.is_empty() {
        return vec![placement(pod)];
    }
    if let Some(message) = node(state, pod, now).or_else(|| newer_agent(state, pod)) {
        let node = ObjectKey::cluster(&pod.spec.node_name);
        return vec![awaiting(Reason::Node, Kind::Node, node, message)];
    }
    let view = View {
        pod,
        events: lookup::events(state, Kind::Pod, &pod.metadata),
        now,
    };
    if view.has_unstarted_container() {
        let missing = source::missing(state, pod);
        if !missing.is_empty() {
            return missing;
        }
    }
    view.init_container()
        .map_or_else(|| view.containers(), |wait| vec![wait])
}

fn ending(pod: &Pod, now: Time) -> String {
    if !pod.metadata.finalizers.is_empty() {
        return format!(
            "the finalizers {} to be removed",
            pod.metadata.finalizers.join(", ")
        );
    }
    let left = pod
        .metadata
        .deletion_timestamp
        .map_or_default(|until| until.since(now));
    match left.as_secs() {
        0 => "its containers to be killed: their grace period is over".to_owned(),
        _ => format!(
            "its containers to end: they are killed in {}",
            duration::human(left)
        ),
    }
}

fn placement(pod: &Pod) -> Wait {
    let gates = pod.spec.scheduling_gates.iter();
    let awaited: Vec<String> = gates
        .filter_map(|gate| StartCondition::of_gate(&gate.name))
        .map(|(condition, service)| format!("{service} to be {}", condition.as_str()))
        .collect();
    if !awaited.is_empty() {
        return Wait::new(Reason::Dependency, awaited.join(" and "));
    }
    let scheduled = Condition::find(&pod.status.conditions, "PodScheduled");
    let message = match scheduled.filter(|condition| condition.status != ConditionStatus::True) {
        Some(condition) if !condition.message.is_empty() => {
            format!("a node to run on: {}", condition.message)
        }
        _ => match pod.spec.other_scheduler() {
            Some(name) => {
                format!("the scheduler \"{name}\" to choose a node: run it, or leave out spec.schedulerName")
            }
            None => "the scheduler to choose a node".to_owned(),
        },
    };
    Wait::new(Reason::Scheduling, message)
}

fn newer_agent(state: &State, pod: &Pod) -> Option<String> {
    let field = skep_admission::older_agents::unsupported_field(state, pod)?;
    let node = &pod.spec.node_name;
    Some(format!(
        "an upgrade of skep on the node \"{node}\": {field} needs a newer agent"
    ))
}

/// The pod's node, if it prevents the pod from running.
fn node(state: &State, pod: &Pod, now: Time) -> Option<String> {
    let name = &pod.spec.node_name;
    let Some(node) = state.get::<Node>(&ObjectKey::cluster(name)) else {
        return Some(format!("the node \"{name}\", which does not exist any more"));
    };
    let ready = NodeCondition::find(&node.status.conditions, NodeConditionType::Ready)?;
    if ready.status == ConditionStatus::True {
        return None;
    }
    let since = age(now, ready.last_transition_time);
    let why = if ready.message.is_empty() {
        &ready.reason
    } else {
        &ready.message
    };
    Some(format!(
        "the node \"{name}\", which has not been ready for {since}: {why}"
    ))
}

/// A pod on a node that can run it.
struct View<'a> {
    pod: &'a Pod,
    events: Vec<&'a Event>,
    now: Time,
}

impl View<'_> {
    fn has_unstarted_container(&self) -> bool {
        let status = &self.pod.status;
        let statuses = status
            .init_container_statuses
            .iter()
            .chain(&status.container_statuses);
        let unstarted = |status: &ContainerStatus| {
            status.state.running.is_none() && status.state.terminated.is_none() && status.restart_count == 0
        };
        status.container_statuses.is_empty() || statuses.into_iter().any(unstarted)
    }

    /// The first init container that has not succeeded.
    fn init_container(&self) -> Option<Wait> {
        let containers = &self.pod.spec.init_containers;
        if Condition::is_true(&self.pod.status.conditions, "Initialized") {
            return None;
        }
        let statuses = &self.pod.status.init_container_statuses;
        let succeeded =
            |state: &ContainerState| state.terminated.as_ref().is_some_and(|end| end.exit_code == 0);
        let (index, container) = containers.iter().enumerate().find(|(_, container)| {
            !status_of(statuses, container).is_some_and(|status| {
                succeeded(&status.state) || container.is_sidecar() && status.started == Some(true)
            })
        })?;
        let title = format!(
            "init container \"{}\" ({} of {})",
            container.name,
            index + 1,
            containers.len()
        );
        let status = status_of(statuses, container);
        let wait = match status {
            Some(status) if container.is_sidecar() => self.container(container, status),
            Some(status) => match &status.state {
                ContainerState {
                    running: Some(running),
                    ..
                } => {
                    let age = age(self.now, running.started_at);
                    Wait::new(
                        Reason::InitContainer,
                        format!("{title} to end: it has been running for {age}"),
                    )
                }
                state => self.not_running(&title, container, status, state),
            },
            None => Wait::new(Reason::Start, format!("{title} to be started")),
        };
        Some(of_container(wait, container, status))
    }

    fn containers(&self) -> Vec<Wait> {
        let statuses = &self.pod.status;
        let wait = |container: &Container| {
            let status = status_of(&statuses.container_statuses, container)
                .or_else(|| status_of(&statuses.init_container_statuses, container));
            let wait = match status {
                None => Wait::new(
                    Reason::Start,
                    format!("container \"{}\" to be started", container.name),
                ),
                Some(status) if status.ready => return None,
                Some(status) => self.container(container, status),
            };
            Some(of_container(wait, container, status))
        };
        let gates = self.pod.closed_readiness_gates().map(|gate| {
            let message = format!("a client to set the condition \"{gate}\", a readiness gate, to True");
            Wait::new(Reason::ReadinessGate, message)
        });
        self.pod
            .spec
            .lasting_containers()
            .filter_map(wait)
            .chain(gates)
            .collect()
    }

    fn container(&self, container: &Container, status: &ContainerStatus) -> Wait {
        let title = format!("container \"{}\"", container.name);
        if status.state.running.is_none() {
            return self.not_running(&title, container, status, &status.state);
        }
        match (&container.startup_probe, &container.readiness_probe) {
            (Some(probe), _) if status.started != Some(true) => {
                Wait::new(Reason::Probe, self.probe("startup", "Startup", container, probe))
            }
            (_, Some(probe)) => Wait::new(
                Reason::Probe,
                self.probe("readiness", "Readiness", container, probe),
            ),
            _ => Wait::new(Reason::Start, format!("{title} to be reported ready")),
        }
    }

    /// A container that has not started yet, or has exited.
    fn not_running(
        &self,
        title: &str,
        container: &Container,
        status: &ContainerStatus,
        state: &ContainerState,
    ) -> Wait {
        if let Some(end) = &state.terminated {
            return Wait::new(
                Reason::Crash,
                format!("{title} to be started again: {}", self.end(end)),
            );
        }
        let ContainerStateWaiting { reason, message } = state.waiting.clone().unwrap_or_default();
        match reason.as_str() {
            "CrashLoopBackOff" => {
                let end = status.last_state.terminated.as_ref();
                let when = end
                    .and_then(|end| self.next_start(&message, end))
                    .unwrap_or_default();
                let end = end.map(|end| self.end(end)).unwrap_or(message);
                Wait::new(Reason::Crash, format!("{title} to be started again{when}: {end}"))
            }
            "ErrImagePull" | "ImagePullBackOff" => {
                Wait::new(Reason::Image, self.image(title, container, message))
            }
            "ErrImageNeverPull" | "ErrImagePolicy" | "InvalidImageName" => {
                let image = &container.image;
                Wait::new(
                    Reason::Image,
                    format!("the image \"{image}\" of {title}: {}", joined([message])),
                )
            }
            "" | "ContainerCreating" | "PodInitializing" if message.is_empty() => {
                Wait::new(Reason::Start, format!("{title} to be started"))
            }
            _ => Wait::new(Reason::Start, format!("{title}: {}", joined([reason, message]))),
        }
    }

    /// When a crashing container is restarted.
    fn next_start(&self, message: &str, end: &ContainerStateTerminated) -> Option<String> {
        let delay = parse_back_off(message)?;
        let left = duration::human(end.finished_at?.plus(delay).since(self.now));
        Some(format!(" in {left} ({})", back_off(delay)))
    }

    /// A failed image pull, in the engine's words.
    fn image(&self, title: &str, container: &Container, message: String) -> String {
        let reported = self.last_event(container, |event| is_pull_failed(&event.message));
        let reported = reported.map(|event| event.message.trim().to_owned());
        let words = parse_pull_cause(&message).unwrap_or_default();
        let reported = reported.filter(|reported| words.is_empty() || !reported.contains(words));
        let tried = self.last_event(container, |event| event.reason == "Pulling");
        let tried = tried.map(|event| {
            format!(
                "last tried {} ago, tried again at most 5m later",
                age(self.now, event.last_timestamp)
            )
        });
        let parts = [message, reported.unwrap_or_default(), tried.unwrap_or_default()];
        format!("the image \"{}\" of {title}: {}", container.image, joined(parts))
    }

    /// `its last run ended 5s ago with exit code 1 (Error): no such file`.
    fn end(&self, end: &ContainerStateTerminated) -> String {
        let ago = end
            .finished_at
            .map_or_default(|at| format!(" {} ago", age(self.now, Some(at))));
        let reason = if end.reason.is_empty() {
            String::new()
        } else {
            format!(" ({})", end.reason)
        };
        let words = end
            .message
            .trim()
            .lines()
            .last()
            .map_or_default(|line| format!(": {line}"));
        format!(
            "its last run ended{ago} with exit code {}{reason}{words}",
            end.exit_code
        )
    }

    /// A probe that has not succeeded, with its last result.
    fn probe(&self, name: &str, title: &str, container: &Container, probe: &Probe) -> String {
        let awaited = format!(
            "the {name} probe of container \"{}\" ({}) to succeed",
            container.name,
            probe_action(probe)
        );
        let failure = |event: &Event| event.reason == "Unhealthy" && is_about_probe(&event.message, title);
        match self.last_event(container, failure) {
            Some(event) => {
                let times = if event.count > 1 {
                    format!(", {} times so far", event.count)
                } else {
                    String::new()
                };
                format!(
                    "{awaited}; {} ago{times}: {}",
                    age(self.now, event.last_timestamp),
                    event.message.trim()
                )
            }
            None => format!("{awaited}; it has not failed yet"),
        }
    }

    /// The newest matching event about the container; events that name no container match each.
    fn last_event(&self, container: &Container, pass: impl Fn(&Event) -> bool) -> Option<&Event> {
        let about = |event: &Event| {
            let path = &event.involved_object.field_path;
            path.is_empty() || path.ends_with(&format!("{{{}}}", container.name))
        };
        self.events
            .iter()
            .rev()
            .copied()
            .find(|event| about(event) && pass(event))
    }
}

/// Adds the container's name, the exit code of its last run, and Kubernetes' word for the crash or for the wait.
fn of_container(wait: Wait, container: &Container, status: Option<&ContainerStatus>) -> Wait {
    let end = status.and_then(|status| {
        status
            .state
            .terminated
            .as_ref()
            .or(status.last_state.terminated.as_ref())
    });
    let waiting = status.and_then(|status| status.state.waiting.as_ref());
    let reason = match end {
        Some(end) if wait.reason() == Reason::Crash => Some(&end.reason),
        _ => waiting.map(|waiting| &waiting.reason),
    };
    Wait {
        container: container.name.clone(),
        image: container.image.clone(),
        container_reason: reason.cloned().unwrap_or_default(),
        exit_code: end.map(|end| end.exit_code),
        ..wait
    }
}

fn status_of<'a>(statuses: &'a [ContainerStatus], container: &Container) -> Option<&'a ContainerStatus> {
    statuses.iter().find(|status| status.name == container.name)
}

fn joined<const N: usize>(parts: [String; N]) -> String {
    let parts: Vec<_> = parts
        .into_iter()
        .map(|part| part.trim().to_owned())
        .filter(|part| !part.is_empty())
        .collect();
    if parts.is_empty() {
        "no reason is known yet".to_owned()
    } else {
        parts.join("; ")
    }
}
