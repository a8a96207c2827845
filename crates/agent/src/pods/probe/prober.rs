//! A loop that runs the due probes of all containers, and reports changes to their pods.

use std::{collections::HashMap, sync::Arc};

use skep_agent_node::{PodEvent, clock};
use skep_agent_runtime::ContainerId;
use skep_api::{Probe, Time};
use skep_proto::pod_messages;
use tokio::{
    sync::{Semaphore, mpsc},
    task::JoinSet,
};
use tokio_util::sync::CancellationToken;

use super::schedule::{ProbeKind, Schedule};
use crate::pods::{
    check::{self, CheckError, Passed, Target},
    lifecycle::Probed,
};

/// The most concurrent checks.
const IN_FLIGHT_MAX: usize = 64;

/// How long a repeated failure is not reported again.
const REPORT_EVERY_SECS: u64 = 60;

/// Receives the probe results of a pod's container.
pub(crate) trait Listener: Send + Sync {
    /// The container's results have changed.
    fn probed(&self, id: &str, probed: &Probed);

    /// An event to record.
    fn emit_event(&self, event: PodEvent);
}

/// A container to probe.
pub(crate) struct Watch {
    pub(crate) target: Target,
    /// When the container started.
    pub(crate) started_at: Time,
    /// Earlier results of this run.
    pub(crate) known: Probed,
    /// Receives the results.
    pub(crate) listener: Arc<dyn Listener>,
}

enum Command {
    Watch(Box<Watch>),
    KeepOnlyReadiness(ContainerId),
    Forget(ContainerId),
}

/// A handle to the loop.
#[derive(Clone)]
pub(crate) struct Prober {
    commands: mpsc::Sender<Command>,
}

impl Prober {
    /// Returns the handle, and the loop to run.
    pub(crate) fn new() -> (Self, impl Future<Output = ()> + Send) {
        let (commands, receiver) = mpsc::channel(256);
        (Self { commands }, Loop::default().run(receiver))
    }

    /// Starts probing a container.
    pub(crate) async fn watch(&self, watch: Watch) {
        // The loop ends only with the agent.
        let _ = self.commands.send(Command::Watch(Box::new(watch))).await;
    }

    /// Ends the startup and liveness probes of a container that is terminating.
    pub(crate) async fn keep_only_readiness(&self, id: ContainerId) {
        let _ = self.commands.send(Command::KeepOnlyReadiness(id)).await;
    }

    /// Stops probing a container.
    pub(crate) async fn forget(&self, id: ContainerId) {
        let _ = self.commands.send(Command::Forget(id)).await;
    }
}

struct Watched {
    watch: Watch,
    schedule: Schedule,
    reported: HashMap<&'static str, (String, Time)>,
    stop: CancellationToken,
}

struct ProbeResult {
    id: ContainerId,
    kind: ProbeKind,
    requested_at: Time,
    result: Result<Passed, CheckError>,
}

#[derive(Default)]
struct Loop {
    watched: HashMap<ContainerId, Watched>,
    in_flight: JoinSet<Option<ProbeResult>>,
}

impl Loop {
    async fn run(mut self, mut commands: mpsc::Receiver<Command>) {
        let permits = Arc::new(Semaphore::new(IN_FLIGHT_MAX));
        loop {
            let due = self.run_due(&permits);
            tokio::select! {
                command = commands.recv() => match command {
                    Some(command) => self.command(command),
                    None => return,
                },
                Some(answer) = self.in_flight.join_next() => {
                    if let Ok(Some(answer)) = answer {
                        self.answer(&answer);
                    }
                }
                () = clock::sleep_until(due) => {}
            }
        }
    }

    fn command(&mut self, command: Command) {
        match command {
            Command::Watch(watch) => {
                let container = Arc::clone(&watch.target.container);
                let schedule = Schedule::new(
                    &container,
                    clock::steady_at(watch.started_at),
                    watch.known.clone(),
                    clock::steady(),
                );
                watch.listener.probed(&watch.target.id, schedule.probed());
                let watched = Watched {
                    watch: *watch,
                    schedule,
                    reported: HashMap::new(),
                    stop: CancellationToken::new(),
                };
                self.watched.insert(watched.watch.target.id.clone(), watched);
            }
            Command::KeepOnlyReadiness(id) => {
                if let Some(watched) = self.watched.get_mut(&id) {
                    watched.schedule.keep_only_readiness();
                }
            }
            Command::Forget(id) => {
                if let Some(watched) = self.watched.remove(&id) {
                    watched.stop.cancel();
                }
            }
        }
    }

    /// Starts the due checks; returns when the next is due.
    fn run_due(&mut self, permits: &Arc<Semaphore>) -> Option<Time> {
        let now = clock::steady();
        for watched in self.watched.values_mut() {
            for (kind, probe) in watched.schedule.take_due(now) {
                let target = watched.watch.target.clone();
                let permits = Arc::clone(permits);
                let stop = watched.stop.clone();
                self.in_flight.spawn(async move {
                    stop.run_until_cancelled_owned(run_probe(target, kind, probe, permits))
                        .await
                });
            }
        }
        self.watched
            .values()
            .filter_map(|watched| watched.schedule.next_due())
            .min()
    }

    fn answer(&mut self, answer: &ProbeResult) {
        let Some(watched) = self
            .watched
            .get_mut(&answer.id)
            .filter(|watched| watched.schedule.has(answer.kind))
        else {
            return;
        };
        watched.report(answer.kind, &answer.result);
        let passed = match &answer.result {
            Ok(_) => Some(true),
            Err(CheckError::Failed(_)) => Some(false),
            Err(CheckError::NotRun(_)) => None,
        };
        if watched
            .schedule
            .answer(answer.kind, passed, answer.requested_at, clock::steady())
        {
            watched
                .watch
                .listener
                .probed(&answer.id, watched.schedule.probed());
        }
    }
}

impl Watched {
    fn report(&mut self, kind: ProbeKind, result: &Result<Passed, CheckError>) {
        let (reason, outcome, text) = match result {
            Ok(Passed::Clean) => return,
            Ok(Passed::Warning(text)) => ("ProbeWarning", "warning", text),
            Err(CheckError::Failed(text)) => ("Unhealthy", "failed", text),
            Err(CheckError::NotRun(text)) => ("Unhealthy", "errored", text),
        };
        let message = pod_messages::unhealthy(kind.title(), outcome, text);
        let now = clock::steady();
        let is_reported = self
            .reported
            .get(kind.as_str())
            .is_some_and(|(text, at)| *text == message && now.since(*at).as_secs() < REPORT_EVERY_SECS);
        if is_reported {
            return;
        }
        self.reported.insert(kind.as_str(), (message.clone(), now));
        self.watch.listener.emit_event(PodEvent {
            container: self.watch.target.container.name.clone(),
            warning: true,
            reason,
            message,
        });
    }
}

async fn run_probe(target: Target, kind: ProbeKind, probe: Probe, permits: Arc<Semaphore>) -> ProbeResult {
    let _permit = permits.acquire_owned().await;
    let requested_at = clock::steady();
    let result = check::probe(&target, &probe).await;
    ProbeResult {
        id: target.id,
        kind,
        requested_at,
        result,
    }
}
