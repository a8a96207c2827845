//! Test fixture: runs a pod's steps against a minimal engine, and writes a transcript.

use std::{collections::BTreeSet, fmt::Write, net::Ipv4Addr, sync::Arc, time::Duration};

use skep_agent_runtime::{ImageInfo, RunState};
use skep_api::{ContainerState, ContainerStatus, Pod, Time};

use super::{
    Action, Address, Desired, Failure, Hook, Image, Observed, Run, VolumeState, sandbox, status_events,
    step::{Step, step},
};
use crate::devices::Wants;

/// A pod, its engine, and the transcript.
pub(super) struct Story {
    pub(super) desired: Desired,
    pub(super) observed: Observed,
    pub(super) now: Time,
    /// Containers whose image cannot be pulled.
    pub(super) no_image: BTreeSet<String>,
    /// Containers that the engine cannot start.
    pub(super) cannot_start: BTreeSet<String>,
    /// The engine starts nothing and returns this error.
    pub(super) engine_fails: Option<&'static str>,
    /// Containers whose postStart hook fails.
    pub(super) bad_hook: BTreeSet<String>,
    /// Why the node can never allocate the pod's devices.
    pub(super) no_devices: Option<String>,
    /// Actions start but never end.
    pub(super) hangs: bool,
    text: String,
    next_id: u32,
}

/// A pod with this spec in YAML.
pub(super) fn story(spec: &str) -> Story {
    let mut pod = Pod::default();
    pod.metadata.name = "web".to_owned();
    pod.metadata.namespace = "default".to_owned();
    pod.metadata.uid = "u1".to_owned();
    let spec = serde_json::from_str(&format!("{{{spec}}}")).expect("the spec is JSON");
    pod.spec = spec;
    let wants = Arc::new(Wants::of(&pod, false));
    Story {
        desired: Desired {
            pod: Arc::new(pod),
            host_ip: "192.0.2.1".to_owned(),
            ipv6: None,
            wants,
            ..Desired::default()
        },
        observed: Observed::default(),
        now: Time::from_secs(1000),
        no_image: BTreeSet::new(),
        cannot_start: BTreeSet::new(),
        engine_fails: None,
        bad_hook: BTreeSet::new(),
        no_devices: None,
        hangs: false,
        text: String::new(),
        next_id: 0,
    }
}

/// A pod with one container `web`.
pub(super) fn one(more: &str) -> Story {
    story(&format!(
        r#"{more} "containers": [{{"name": "web", "image": "web:v1"}}]"#
    ))
}

impl Story {
    /// Steps until nothing is left to do now.
    pub(super) fn settle(&mut self) -> &mut Self {
        for _ in 0..100 {
            let planned = step(&self.desired, &self.observed, self.now);
            let again = step(&self.desired, &self.observed, self.now);
            assert_eq!(planned, again, "the same input gives the same step");
            self.record_events(&planned);
            if planned.actions.is_empty() {
                let settled = self.observed.status == planned.status;
                self.observed.status = planned.status.clone();
                if !settled {
                    continue;
                }
                self.record_step(&planned);
                return self;
            }
            let line: Vec<String> = planned.actions.iter().map(show).collect();
            writeln!(self.text, "{}", line.join(" + ")).unwrap();
            self.observed.status = planned.status;
            for action in planned.actions {
                self.begin(action);
            }
        }
        panic!("no end of steps:\n{}", self.text);
    }

    /// Advances the clock.
    pub(super) fn pass(&mut self, secs: u64) -> &mut Self {
        self.now = self.now.plus(Duration::from_secs(secs));
        writeln!(self.text, "-- {secs} s later").unwrap();
        self
    }

    /// Applies a change.
    pub(super) fn then(&mut self, what: &str, change: impl FnOnce(&mut Self)) -> &mut Self {
        writeln!(self.text, "-- {what}").unwrap();
        change(self);
        self
    }

    /// The newest run of a container exits.
    pub(super) fn exits(&mut self, container: &str, code: i32) -> &mut Self {
        let what = format!("{container} exits with {code}");
        let now = self.now;
        let container = container.to_owned();
        self.then(&what, |story| {
            let runs = story.observed.runs.get_mut(&container).expect("it has run");
            end(runs.last_mut().expect("it has run"), code, now);
        })
    }

    /// The engine reports the container of a start that has not ended as running.
    pub(super) fn starts_slowly(&mut self, container: &str) -> &mut Self {
        let action = match container {
            super::HOLDER => Action::StartHolder,
            _ => Action::Start {
                container: container.to_owned(),
                attempt: 0,
                crashes: 0,
            },
        };
        self.observed.begin(&action, self.now);
        self.perform(action).expect("the engine works");
        self
    }

    /// The transcript since the last call.
    pub(super) fn transcript(&mut self) -> String {
        std::mem::take(&mut self.text)
    }

    /// The id of a container's newest run.
    pub(super) fn id(&self, container: &str) -> String {
        self.observed.latest(container).expect("it has run").id.clone()
    }

    /// Restarts the agent: only the engine's list and the status known to the server remain.
    pub(super) fn restart_agent(&mut self) -> &mut Self {
        self.then("the agent restarts", |story| {
            let old = std::mem::take(&mut story.observed);
            story.observed.status = old.status;
            story.observed.boot = old.boot;
            story.observed.volumes = VolumeState::Unknown;
            story.observed.address = old.address;
            story.observed.holder = old.holder;
            story.observed.runs = old.runs;
        })
    }

    fn begin(&mut self, action: Action) {
        let Some(work) = action.work() else { return };
        if self.hangs {
            return self.observed.begin(&action, self.now);
        }
        match self.perform(action) {
            Ok(()) => drop(self.observed.failed.remove(&work)),
            Err((reason, message, engine)) => {
                let count = self.observed.failed.get(&work).map_or(0, |failure| failure.count) + 1;
                let failure = Failure {
                    reason,
                    message: message.to_owned(),
                    at: self.now,
                    count,
                    engine,
                };
                self.observed.failed.insert(work, failure);
            }
        }
    }

    fn perform(&mut self, action: Action) -> Result<(), (&'static str, &'static str, bool)> {
        let now = self.now;
        if let Some(words) = self.engine_fails
            && matches!(
                action,
                Action::Start { .. } | Action::StartHolder | Action::Resume { .. } | Action::Resize { .. }
            )
        {
            return Err(("RunContainerError", words, true));
        }
        match action {
            Action::SetUpVolumes => {
                self.observed.volumes = VolumeState::Ready {
                    sources: self.desired.sources,
                };
            }
            Action::TakeAddress => self.observed.address = Address::Held(Ipv4Addr::new(10, 0, 0, 2)),
            Action::FreeAddress => self.observed.address = Address::None,
            Action::TakeDevices => match &self.no_devices {
                Some(why) => self.observed.refused = Some(why.clone()),
                None => self.observed.devices = Some(Arc::default()),
            },
            Action::FreeDevices => self.observed.devices = None,
            Action::TearDownVolumes => self.observed.volumes = VolumeState::Absent,
            Action::StartHolder => {
                let run = Run {
                    id: self.fresh_id("holder"),
                    ..running(now)
                };
                self.observed.holder = Some(run);
            }
            Action::EnsureImage { container, .. } if self.no_image.contains(&container) => {
                return Err(("ErrImagePull", "no route to registry", false));
            }
            Action::EnsureImage { container, attempt } => {
                self.observed.images.insert(
                    container,
                    Image {
                        attempt,
                        info: ImageInfo::default(),
                    },
                );
            }
            Action::Start {
                container,
                attempt,
                crashes,
            } => self.start(&container, attempt, crashes),
            Action::Resume { container, .. } => {
                let runs = self.observed.runs.get_mut(&container).expect("it was made");
                runs.last_mut().expect("it was made").state = RunState::Running { started: now };
            }
            Action::PostStart { container, id } => {
                let bad = self.bad_hook.contains(&container);
                let hook = if bad {
                    Hook::Failed("no".to_owned())
                } else {
                    Hook::Done
                };
                self.observed.hooks.insert(id, hook);
            }
            Action::PreStop { id, .. } => drop(self.observed.pre_stops.insert(id, now)),
            Action::Stop { container, .. } => {
                let runs = self.observed.runs.get_mut(&container).expect("it runs");
                end(runs.last_mut().expect("it runs"), 143, now);
            }
            Action::Resize { container, id } => {
                let container = self
                    .desired
                    .pod
                    .spec
                    .container(&container)
                    .expect("the pod has it");
                self.observed.resize(&id, container.resources.clone());
            }
            Action::ResizePod { .. } => {
                self.observed.resources = Some(Box::new(self.desired.pod.spec.resources.clone()));
            }
            Action::Remove { id } => self.observed.forget(&id),
            Action::EmitEvent(_) => {}
        }
        Ok(())
    }

    fn start(&mut self, container: &str, attempt: u32, crashes: u32) {
        let running_already = self.observed.latest(container).is_some_and(Run::is_running);
        assert!(!running_already, "{container} is doubled:\n{}", self.text);
        let hash = self.desired.hash(container).to_owned();
        let id = self.fresh_id(container);
        let mut run = Run {
            id,
            sandbox: sandbox(&self.desired, &self.observed).to_owned(),
            round: super::round(&self.desired, &self.observed),
            joined: self.observed.holder.is_some(),
            attempt,
            crashes,
            hash,
            resources: self
                .desired
                .pod
                .spec
                .container(container)
                .map(|own| own.resources.clone()),
            ..running(self.now)
        };
        if self.cannot_start.contains(container) {
            run.state = RunState::Exited {
                code: 128,
                oom_killed: false,
                message: "no such file: /bin/nope".to_owned(),
                started: None,
                finished: self.now,
            };
        }
        self.observed.observe_run(container, run);
    }

    fn fresh_id(&mut self, of: &str) -> String {
        self.next_id += 1;
        format!("{of}-{}", self.next_id)
    }

    fn record_events(&mut self, planned: &Step) {
        for event in status_events(&self.observed.status, &planned.status) {
            writeln!(self.text, "! {}: {}", event.reason, event.message).unwrap();
        }
    }

    fn record_step(&mut self, planned: &Step) {
        let status = &planned.status;
        write!(self.text, "= {:?}", status.phase).unwrap();
        if !status.reason.is_empty() {
            write!(self.text, " {}", status.reason).unwrap();
        }
        for container in status
            .init_container_statuses
            .iter()
            .chain(&status.container_statuses)
            .chain(&status.ephemeral_container_statuses)
        {
            write!(self.text, "; {}", show_container(container)).unwrap();
        }
        if let Some(again_in) = planned.again_in {
            write!(self.text, "; again in {again_in:?}").unwrap();
        }
        writeln!(self.text, "{}", if planned.gone { "; gone" } else { "" }).unwrap();
    }
}

fn running(now: Time) -> Run {
    Run {
        image_id: "sha256:1".to_owned(),
        state: RunState::Running { started: now },
        ..Run::default()
    }
}

fn end(run: &mut Run, code: i32, now: Time) {
    let started = run.started();
    run.state = RunState::Exited {
        code,
        oom_killed: false,
        message: String::new(),
        started,
        finished: now,
    };
}

fn show(action: &Action) -> String {
    match action {
        Action::EnsureImage { container, attempt } => format!("EnsureImage {container}#{attempt}"),
        Action::Start {
            container,
            attempt,
            crashes: 0,
        } => format!("Start {container}#{attempt}"),
        Action::Start {
            container,
            attempt,
            crashes,
        } => format!("Start {container}#{attempt} (crash {crashes})"),
        Action::Resume { container, .. } => format!("Resume {container}"),
        Action::PostStart { container, .. } => format!("PostStart {container}"),
        Action::PreStop { container, .. } => format!("PreStop {container}"),
        Action::Stop {
            container,
            grace,
            pre_stop,
            ..
        } => {
            format!(
                "Stop {container} in {grace:?}{}",
                if *pre_stop { "" } else { " without hook" }
            )
        }
        Action::Resize { container, .. } => format!("Resize {container}"),
        Action::Remove { id } => format!("Remove {id}"),
        Action::EmitEvent(event) => format!("EmitEvent {}: {}", event.reason, event.message),
        other => format!("{other:?}"),
    }
}

fn show_container(status: &ContainerStatus) -> String {
    let mut text = format!("{} {}", status.name, show_state(&status.state));
    if status.ready {
        text.push_str(" ready");
    }
    if status.restart_count > 0 {
        write!(text, " restarts={}", status.restart_count).unwrap();
    }
    if status.last_state != ContainerState::default() {
        write!(text, " last={}", show_state(&status.last_state)).unwrap();
    }
    text
}

fn show_state(state: &ContainerState) -> String {
    if let Some(waiting) = &state.waiting {
        let separator = if waiting.message.is_empty() { "" } else { ": " };
        return format!("[{}{separator}{}]", waiting.reason, waiting.message);
    }
    match &state.terminated {
        Some(ended) => format!("({} {})", ended.reason, ended.exit_code),
        None => "running".to_owned(),
    }
}
