//! Takes readings, derives rates from consecutive ones, and assembles the report.

use std::{
    collections::BTreeMap,
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use skep_agent_node::{MachineFacts, clock, config::AgentConfig, gauges, inventory::Run};
use skep_agent_runtime::{ContainerId, EngineStats, Stats, blocking::blocking};
use skep_observe_metrics::{
    kernel,
    report::{derive_network_rates, derive_rates},
};
use skep_proto::{ContainerUsage, MachineUsage, NetworkUsage, PodUsage, Usage, UsageReport};
use tokio::time::timeout;

use super::{
    Handles,
    disk::DiskUsage,
    files::{self, Buffer, Interfaces, Process},
    gpu::Gpus,
};

/// How long a slow engine may delay a reading, once for inspecting and once for statistics.
const ENGINE_TIMEOUT: Duration = Duration::from_secs(4);

pub(super) struct Meter<'a> {
    handles: &'a Arc<Handles>,
    engine: &'a dyn EngineStats,
    readings: Readings,
}

#[derive(Default)]
struct Readings {
    node: Latest,
    machine: MachineUsage,
    containers: BTreeMap<ContainerId, Tracked>,
    took: Duration,
}

struct Tracked {
    run: Arc<Run>,
    process: Option<Process>,
    latest: Latest,
    /// Set while the reading waits for the engine, with the values read from files.
    incomplete: Option<Stats>,
}

/// The latest reading with its rates; `None` if it failed.
#[derive(Default)]
struct Latest(Option<(Instant, Stats)>);

impl<'a> Meter<'a> {
    pub(super) fn new(handles: &'a Arc<Handles>, engine: &'a dyn EngineStats) -> Self {
        Self {
            handles,
            engine,
            readings: Readings::default(),
        }
    }

    pub(super) async fn read(&mut self) {
        let handles = Arc::clone(self.handles);
        let mut readings = std::mem::take(&mut self.readings);
        timeout(ENGINE_TIMEOUT, handles.inventory.refresh(&*handles.runtime))
            .await
            .ok();
        self.readings = blocking(move || {
            describe(&mut readings.machine, &handles.machine.facts());
            readings.read_files(&handles.config, handles.inventory.runs());
            readings
        })
        .await;
        timeout(ENGINE_TIMEOUT, self.query_engine()).await.ok();
    }

    async fn query_engine(&mut self) {
        for tracked in self.readings.containers.values_mut() {
            let Some(partial) = tracked.incomplete else {
                continue;
            };
            let stats = self.engine.read(&tracked.run.id).await.ok().flatten();
            tracked.latest.advance(stats.map(|stats| Stats {
                network: partial.network.or(stats.network),
                ..stats
            }));
            tracked.incomplete = None;
        }
    }

    pub(super) fn report(&self, disk: &DiskUsage, gpus: &Gpus) -> UsageReport {
        let readings = &self.readings;
        UsageReport {
            time_millis: clock::now().as_millis(),
            interval_millis: self.handles.config.metrics_interval.as_millis() as u32,
            node: readings.node.usage().map(|usage| gpus.add_all(usage)),
            network: readings.node.network(),
            machine: Some(readings.machine.clone()),
            pods: self.pods(disk, gpus),
            claims: disk.claims.clone(),
            reading_micros: readings.took.as_micros() as u64,
        }
    }

    fn pods(&self, disk: &DiskUsage, gpus: &Gpus) -> Vec<PodUsage> {
        let mut pods = BTreeMap::new();
        for Tracked {
            run,
            latest,
            incomplete,
            ..
        } in self.readings.containers.values()
        {
            let pod = pods.entry(&run.pod_uid).or_insert_with(|| PodUsage {
                uid: run.pod_uid.clone(),
                volume_bytes: disk.volumes.get(&run.pod_uid).copied().unwrap_or(0),
                flows: self.handles.network.netd.flows(&run.pod_uid),
                ..PodUsage::default()
            });
            pod.network = pod.network.or(latest.network());
            let Some(name) = &run.name else { continue };
            let usage = latest
                .usage()
                .filter(|_| incomplete.is_none())
                .map(|usage| Usage {
                    disk_bytes: disk.containers.get(&run.id).copied(),
                    ..gpus.add_granted(usage, || self.handles.devices.grant(&run.pod_uid, name).gpus)
                });
            pod.containers.push(ContainerUsage {
                name: name.clone(),
                usage,
            });
        }
        pods.into_values().collect()
    }
}

impl Readings {
    fn read_files(&mut self, config: &AgentConfig, runs: Vec<Arc<Run>>) {
        let start = Instant::now();
        let buffer = &mut [0; _];
        let devices = files::proc(&config.system_root, "net/dev");
        let interfaces = kernel::interfaces(&devices);
        self.read_machine(config, &interfaces);
        let mut before = std::mem::take(&mut self.containers);
        for run in runs {
            let known = before.remove(&run.id).filter(|known| known.run == run);
            let mut tracked = known.unwrap_or_else(|| Tracked::new(&config.system_root, run));
            tracked.read_files(&interfaces, buffer);
            self.containers.insert(tracked.run.id.clone(), tracked);
        }
        self.took = start.elapsed();
    }

    fn read_machine(&mut self, config: &AgentConfig, interfaces: &Interfaces<'_>) {
        let read = |name| files::proc(&config.system_root, name);
        let mut usage = kernel::machine(&read("stat"), &read("meminfo"), &read("vmstat"));
        if let (Some(usage), Some(disk)) = (&mut usage, gauges::disk(&config.data_dir)) {
            usage.disk_bytes = Some(disk.total_bytes.saturating_sub(disk.available_bytes));
            self.machine.disk_bytes = disk.total_bytes;
        }
        let network = interfaces.get(self.machine.interface.as_str()).copied();
        self.node.advance(usage.map(|usage| Stats { usage, network }));
    }
}

impl Tracked {
    fn new(root: &Path, run: Arc<Run>) -> Self {
        Self {
            process: Process::find(root, run.pid, &run.id),
            run,
            latest: Latest::default(),
            incomplete: None,
        }
    }

    fn read_files(&mut self, interfaces: &Interfaces<'_>, buffer: &mut Buffer) {
        let process = self.process.as_ref();
        let network =
            || files::pod_network(interfaces, &self.run.pod_uid).or_else(|| process?.network(buffer));
        let network = self.run.owns_network.then(network).flatten();
        let partial = Stats {
            network,
            ..Stats::default()
        };
        match (process.map(|process| &process.cgroup), &self.run.name) {
            (Some(_), None) => self.latest.advance(Some(partial)),
            (Some(Some(cgroup)), _) => self
                .latest
                .advance(cgroup.read(buffer).map(|usage| Stats { usage, network })),
            _ => self.incomplete = Some(partial),
        }
    }
}

impl Latest {
    fn advance(&mut self, mut stats: Option<Stats>) {
        let now = Instant::now();
        if let (Some(stats), Some((then, before))) = (&mut stats, &self.0) {
            derive_rates(&mut stats.usage, &before.usage, now - *then);
            if let (Some(network), Some(before)) = (&mut stats.network, &before.network) {
                derive_network_rates(network, before, now - *then);
            }
        }
        self.0 = stats.map(|stats| (now, stats));
    }

    fn usage(&self) -> Option<Usage> {
        Some(self.0?.1.usage)
    }

    fn network(&self) -> Option<NetworkUsage> {
        self.0?.1.network
    }
}

/// Copies the machine's size and uplink into a report.
fn describe(usage: &mut MachineUsage, facts: &MachineFacts) {
    usage.cores = facts.capacity.get("cpu").map_or(0, |cpus| cpus.units() as u32);
    usage.memory_bytes = facts.memory_bytes;
    usage.interface = facts
        .uplink
        .as_ref()
        .map_or_default(|uplink| uplink.interface.clone());
}
