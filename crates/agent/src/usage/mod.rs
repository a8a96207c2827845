//! Measures the node, its pods and their containers, and reports to the server.
//!
//! `meter` reads the kernel's files at every interval. `disk` and `gpu` take longer and may hang, so they run beside it, and
//! each report carries their latest results.

mod disk;
mod endpoint;
mod files;
mod gpu;
mod meter;

use std::{sync::Arc, time::Duration};

use skep_agent_node::{
    Inventory, Link, Machine, NodeHealth, Objects, Outbox, Roster, clock, config::AgentConfig,
    volumes::Volumes,
};
use skep_agent_runtime::Runtime;
use skep_agent_storage::Storage;
use skep_observe_evidence::Part;
use skep_observe_metrics::Received;
use tokio::{
    net::TcpListener,
    sync::watch,
    time::{Instant, MissedTickBehavior},
};

pub(crate) use self::endpoint::listen;
use self::{disk::DiskUsage, gpu::Gpus, meter::Meter};
use crate::{devices::Devices, network::Network};

/// The second reading follows the first this soon, so that a node has rates right after its start.
const FIRST_WINDOW: Duration = Duration::from_secs(1);

/// A reading that takes longer hangs.
const READING_MAX: Duration = Duration::from_secs(120);

/// The handles used by usage measurement.
pub(crate) struct Handles {
    pub(crate) config: Arc<AgentConfig>,
    pub(crate) health: Arc<NodeHealth>,
    pub(crate) machine: Arc<Machine>,
    pub(crate) outbox: Arc<Outbox>,
    pub(crate) link: Arc<Link>,
    pub(crate) roster: Arc<Roster>,
    pub(crate) objects: Arc<Objects>,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) inventory: Arc<Inventory>,
    pub(crate) volumes: Volumes,
    pub(crate) storage: Arc<Storage>,
    pub(crate) devices: Arc<Devices>,
    pub(crate) network: Arc<Network>,
}

/// Runs for ever. A simulated engine has no containers on this machine, and nothing is measured.
pub(crate) async fn measure(handles: Arc<Handles>, listener: Option<TcpListener>) {
    let Some(engine) = handles.runtime.stats() else {
        return std::future::pending().await;
    };
    let disk = watch::Sender::<DiskUsage>::default();
    let gpus = watch::Sender::<Gpus>::default();
    let (latest, scraped) = watch::channel(None);
    let report = async {
        let mut meter = Meter::new(&handles, engine);
        let mut ticks =
            tokio::time::interval_at(Instant::now() + FIRST_WINDOW, handles.config.metrics_interval);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let within = handles.config.metrics_interval + READING_MAX;
        let witness = handles
            .health
            .evidence
            .witness(Part::Task, "usage measurement", within);
        loop {
            meter.read().await;
            witness.works();
            let report = meter.report(&disk.borrow(), &gpus.borrow());
            handles.outbox.usage(report.clone());
            latest.send_replace(Some(Received {
                at: clock::now(),
                report: Arc::new(report),
            }));
            ticks.tick().await;
        }
    };
    tokio::join!(
        report,
        disk::measure(&handles, engine, &disk),
        gpu::measure(&handles.config, &handles.devices, &gpus),
        endpoint::serve(&handles, listener, scraped),
    );
}
