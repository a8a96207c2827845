//! Watches the processes of containers and their shims from outside the engine, which reports nothing while it or a shim hangs.
//!
//! A healthy shim is never called, as a node may have hundreds. One is probed if it is halted, has not reported a container's
//! death, keeps a start or a stop waiting, or has a container that is paused for a backup.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use skep_agent_node::{Inventory, NodeHealth, inventory::Run};
use skep_agent_runtime::{ContainerId, Process, Runtime, RuntimeError, blocking::blocking};
use skep_observe_evidence::{Part, Witness};
use tokio::{
    sync::mpsc,
    task::JoinSet,
    time::{sleep, timeout},
};

use super::{
    EngineUpdate,
    pulse::{MISS, MISSES_TO_FAULT},
    shims::{Shims, group_of},
};

/// The interval while no shim is probed.
const EVERY: Duration = Duration::from_secs(10);

/// How long a slow engine may delay a round.
const INSPECT_TIMEOUT: Duration = Duration::from_secs(4);

/// A shim that has missed so many rounds gets no new members.
const MISSES_TO_CLOSE: u32 = 2;

/// The longest silence of the rounds themselves.
const SILENCE_MAX: Duration = Duration::from_secs(120);

pub(super) struct ProcessWatch {
    runtime: Arc<dyn Runtime>,
    health: Arc<NodeHealth>,
    inventory: Arc<Inventory>,
    shims: Arc<Shims>,
    /// The last known process ids: a list has none for a container whose inspection hangs.
    pids: BTreeMap<ContainerId, i32>,
    /// As last published.
    dead: BTreeSet<ContainerId>,
    /// By the shim's process id.
    probes: BTreeMap<i32, Probe>,
}

/// A running container, and its process.
type Sighting = (Arc<Run>, Process);

/// A call through a suspected shim.
#[derive(Default)]
struct Probe {
    /// Ends with true if the shim has answered. Dropping the set aborts it.
    call: JoinSet<bool>,
    members: BTreeSet<ContainerId>,
    misses: u32,
    /// Only a shim that hangs is on the ledger.
    witness: Option<Witness>,
}

impl ProcessWatch {
    pub(super) fn new(
        runtime: Arc<dyn Runtime>,
        health: Arc<NodeHealth>,
        inventory: Arc<Inventory>,
        shims: Arc<Shims>,
    ) -> Self {
        Self {
            runtime,
            health,
            inventory,
            shims,
            pids: BTreeMap::new(),
            dead: BTreeSet::new(),
            probes: BTreeMap::new(),
        }
    }

    /// Runs for ever. While the engine is late, no shim is to blame.
    pub(super) async fn run(mut self, is_engine_late: &AtomicBool, updates: &mpsc::Sender<EngineUpdate>) {
        let witness = self
            .health
            .evidence
            .witness(Part::Task, "process watch", SILENCE_MAX);
        loop {
            sleep(if self.probes.is_empty() { EVERY } else { MISS }).await;
            let is_late = is_engine_late.load(Ordering::Relaxed);
            // A simulated engine's containers have no processes on this machine.
            if !is_late && self.runtime.stats().is_some() {
                let _ = timeout(INSPECT_TIMEOUT, self.inventory.refresh(&*self.runtime)).await;
            }
            let sightings = self.look().await;
            if !is_late {
                self.probe(&sightings);
            }
            let dead = sightings.iter().filter(|(_, process)| process.is_dead);
            let dead = BTreeSet::from_iter(dead.map(|(run, _)| run.id.clone()));
            if dead != self.dead && updates.try_send(EngineUpdate::Dead(dead.clone())).is_ok() {
                self.dead = dead;
            }
            witness.works();
        }
    }

    async fn look(&mut self) -> Vec<Sighting> {
        let runs = self.inventory.runs();
        let pid_of = |run: &Run| {
            (run.pid > 0)
                .then_some(run.pid)
                .or(self.pids.get(&run.id).copied())
        };
        let runs = Vec::from_iter(runs.into_iter().filter_map(|run| Some((pid_of(&run)?, run))));
        self.pids = runs.iter().map(|(pid, run)| (run.id.clone(), *pid)).collect();
        if runs.is_empty() {
            return Vec::new();
        }
        let runtime = Arc::clone(&self.runtime);
        let sight = move |(pid, run)| Some((run, runtime.process(pid)?));
        blocking(move || runs.into_iter().filter_map(sight).collect()).await
    }

    fn probe(&mut self, sightings: &[Sighting]) {
        let mut by_shim: BTreeMap<i32, Vec<&Sighting>> = BTreeMap::new();
        for sighting in sightings {
            if let Some(shim) = sighting.1.shim {
                by_shim.entry(shim).or_default().push(sighting);
            }
        }
        self.probes
            .retain(|shim, probe| by_shim.contains_key(shim) && !probe.is_answered());
        let overdue = self.shims.overdue();
        // Docker holds a container's lock while it pauses or resumes it, so a call that hangs there holds up all others.
        let storage = self.runtime.storage();
        let is_paused = |run: &Run| storage.is_some_and(|engine| engine.is_paused(&run.id));
        let mut closed = BTreeSet::new();
        for (shim, members) in by_shim {
            let is_halted = members.iter().any(|(_, process)| process.is_shim_halted);
            let is_suspect =
                |(run, process): &&Sighting| process.is_dead || overdue.may_wait_for(run) || is_paused(run);
            if !is_halted && !self.probes.contains_key(&shim) && !members.iter().any(is_suspect) {
                continue;
            }
            let probe = self.probes.entry(shim).or_default();
            probe.advance(
                &self.runtime,
                members.iter().map(|(run, _)| run.id.clone()).collect(),
            );
            probe.report(&self.health, shim);
            if is_halted || probe.misses >= MISSES_TO_CLOSE {
                closed.extend(members.iter().filter_map(|(run, _)| group_of(run)));
            }
        }
        self.shims.close(closed);
    }
}

impl Probe {
    fn is_answered(&mut self) -> bool {
        matches!(self.call.try_join_next(), Some(Ok(true)))
    }

    /// A shim whose members change is only busy: it starts one container at a time, and calls queue behind those starts.
    fn advance(&mut self, runtime: &Arc<dyn Runtime>, members: BTreeSet<ContainerId>) {
        self.misses = if members == self.members {
            self.misses.saturating_add(1)
        } else {
            0
        };
        self.members = members;
        if let Some(id) = self.members.first().filter(|_| self.call.is_empty()).cloned() {
            let runtime = Arc::clone(runtime);
            self.call.spawn(async move {
                !matches!(runtime.processes(&id).await, Err(RuntimeError::Unavailable(_)))
            });
        }
    }

    fn report(&mut self, health: &NodeHealth, shim: i32) {
        if self.misses < MISSES_TO_FAULT {
            return;
        }
        let enter = || health.evidence.witness(Part::Shim, shim.to_string(), SILENCE_MAX);
        let whose = match self.members.len() {
            1 => "its container".to_owned(),
            count => format!("its {count} containers"),
        };
        self.witness.get_or_insert_with(enter).fails(format_args!(
            "it does not answer, so {whose} cannot stop or restart"
        ));
    }
}

#[cfg(test)]
mod tests {
    use skep_agent_node::spec::label;
    use skep_agent_runtime::{Container, EngineStorage, RunState};
    use skep_api::Time;
    use skep_test_engine::{FakeRuntime, Hang};

    use super::*;

    const SHIM: i32 = 7;
    const WEB: i32 = 100;

    const HEALTHY: Process = Process {
        is_dead: false,
        shim: Some(SHIM),
        is_shim_halted: false,
    };

    /// A node on which the container `web` runs in shim 0.
    struct Node {
        runtime: FakeRuntime,
        health: Arc<NodeHealth>,
        shims: Arc<Shims>,
        is_engine_late: Arc<AtomicBool>,
        updates: mpsc::Receiver<EngineUpdate>,
    }

    fn labels(pod: &str) -> BTreeMap<String, String> {
        let labels = [
            (label::POD_UID, pod),
            (label::POD_NAME, pod),
            (label::CONTAINER_KIND, "app"),
            (label::CONTAINER_NAME, "main"),
        ];
        labels
            .map(|(key, value)| (key.to_owned(), value.to_owned()))
            .into()
    }

    fn node(process: Process, hang: Hang) -> Node {
        let (sender, updates) = mpsc::channel(8);
        let node = Node {
            runtime: FakeRuntime::new(&[]),
            health: Arc::default(),
            shims: Arc::default(),
            is_engine_late: Arc::default(),
            updates,
        };
        let mut web = Container {
            id: "web".to_owned(),
            labels: labels("web"),
            state: RunState::Running {
                started: Time::default(),
            },
            pid: WEB,
            ..Container::default()
        };
        node.shims.place(&mut web.labels, "web");
        let inventory = Arc::<Inventory>::default();
        inventory.replace(std::slice::from_ref(&web));
        node.runtime.put(web);
        node.runtime.set_process(WEB, process);
        node.runtime.hang(hang);
        let runtime = Arc::new(node.runtime.clone());
        let watch = ProcessWatch::new(runtime, node.health.clone(), inventory, node.shims.clone());
        let is_late = node.is_engine_late.clone();
        tokio::spawn(async move { watch.run(&is_late, &sender).await });
        node
    }

    impl Node {
        /// The names of the faulty parts after so many seconds.
        async fn faults_after(&self, seconds: u64) -> Vec<String> {
            sleep(Duration::from_secs(seconds)).await;
            let faults = self.health.evidence.evidence(Time::default()).faults;
            faults.into_iter().map(|fault| fault.name).collect()
        }

        fn place(&self, pod: &str) -> Option<u32> {
            self.shims.place(&mut labels(pod), pod)
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_hung_shim_is_named_and_gets_no_new_members_until_it_answers() {
        let halted = Process {
            is_shim_halted: true,
            ..HEALTHY
        };
        for symptom in [
            halted,
            Process {
                is_dead: true,
                ..HEALTHY
            },
        ] {
            let node = node(symptom, Hang::Shim(SHIM));
            assert_eq!(node.faults_after(39).await, ["7"]);
            assert_eq!(node.place("db"), Some(1));
            node.runtime.set_process(WEB, HEALTHY);
            node.runtime.hang(Hang::Nothing);
            assert!(node.faults_after(10).await.is_empty());
            assert_eq!(node.place("cache"), Some(0));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_shim_that_looks_healthy_is_probed_only_once_a_start_waits_for_it() {
        let node = node(HEALTHY, Hang::Shim(SHIM));
        assert!(node.faults_after(100).await.is_empty());
        assert_eq!(node.place("db"), Some(0));
        let _start = node.shims.call("db", Duration::ZERO);
        assert_eq!(node.faults_after(41).await, ["7"]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_paused_container_is_a_fault_only_if_its_shim_does_not_answer() {
        let node = node(HEALTHY, Hang::Nothing);
        node.runtime.pause("web").await.unwrap();
        assert!(node.faults_after(100).await.is_empty());
        node.runtime.hang(Hang::Shim(SHIM));
        assert_eq!(node.faults_after(45).await, ["7"]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_death_is_published_while_the_engine_hangs_and_no_shim_is_blamed() {
        let mut node = node(
            Process {
                is_dead: true,
                ..HEALTHY
            },
            Hang::Containerd,
        );
        node.is_engine_late.store(true, Ordering::Relaxed);
        assert!(node.faults_after(100).await.is_empty());
        assert!(matches!(node.updates.try_recv(), Ok(EngineUpdate::Dead(ids)) if ids.contains("web")));
        assert!(node.updates.try_recv().is_err());
    }
}
