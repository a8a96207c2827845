//! Keeps a WireGuard device and a key for each generation that the cluster names, and reports the node's tunnels.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use skep_agent_runtime::blocking::blocking;
use skep_api::tunnels::{Encryption, Generation, Tunnels, WIREGUARD_PORTS};
use skep_net_kernel::Error;
use skep_net_plan::{Device, Observed, Pending, links::Slot};
use skep_sys::Locked;
use tokio::time::Instant;

use super::{Handles, keys::Key};
use crate::{
    error::with_causes,
    network::{Member, timer::Timer},
};

/// How often handshakes are polled in a transition: the kernel has no event for them.
const POLL_EVERY: Duration = Duration::from_millis(250);
/// How often a failure is tried again, and a stalled transition checked.
const RETRY_EVERY: Duration = Duration::from_secs(5);
/// How often settled devices are checked for peers that have fallen silent at an endpoint that the kernel has learned.
const CHECK_EVERY: Duration = Duration::from_secs(60);
/// When a missing handshake is reported. The kernel tries every five seconds.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(30);
/// The most nodes that a report names.
const NAMED_MAX: usize = 5;

/// The node's WireGuard devices.
#[derive(Default)]
pub(super) struct Wireguard {
    /// As on disk; `None` before they are read.
    keys: Option<BTreeMap<Slot, Key>>,
    devices: BTreeMap<Generation, Device>,
    /// Slots that are known to have neither a device nor a file.
    empty: BTreeSet<Slot>,
    failure: Option<String>,
    /// Since when a handshake with each of these nodes is missing.
    awaited: BTreeMap<String, Instant>,
    /// Whether there was a device when the pods last got their MTU.
    fitted_with_device: Option<bool>,
    is_due: bool,
    is_unreported: bool,
    timer: Timer,
}

impl Wireguard {
    /// Waits until it is time to poll the devices again.
    pub(super) async fn due(&mut self) {
        self.timer.expired().await;
        self.is_due = true;
    }

    /// Brings devices and the pods' MTU up to date, before routes are planned. A failure leaves the rest of the network alone.
    pub(super) async fn follow(
        &mut self,
        handles: &Handles,
        members: &BTreeMap<String, Member>,
        is_fresh: bool,
    ) {
        if !(std::mem::take(&mut self.is_due) || is_fresh || handles.network.planner().has_new_nodes()) {
            return;
        }
        if is_fresh {
            self.fitted_with_device = None;
        }
        let encryption = handles.network.planner().encryption();
        let devices = self.set_devices(handles, &encryption).await;
        let fitted = self.fit_pods(handles, members).await;
        self.failure = devices.and(fitted).err().map(|error| explain(&error));
        self.is_unreported = true;
        let mut observed = Observed {
            devices: self.devices.clone(),
            ..Observed::default()
        };
        if !encryption.is_settled() {
            observed.silent.clone_from(&handles.silent.locked());
        }
        handles.network.change().observe(observed);
    }

    /// Publishes the state of the tunnels, once rules and routes are applied.
    pub(super) fn report(&mut self, handles: &Handles) {
        if !std::mem::take(&mut self.is_unreported) {
            return;
        }
        let planner = handles.network.planner();
        let encryption = planner.encryption();
        let pending = planner.pending();
        drop(planner);
        let stall = self.stall(&pending);
        let problem = self.failure.clone().or(stall);
        if problem.is_some() {
            self.timer.set(RETRY_EVERY);
        } else if !pending.is_empty() {
            self.timer.set(POLL_EVERY);
        } else if !self.devices.is_empty() {
            self.timer.set(CHECK_EVERY);
        }
        let report = self.tunnels(&encryption, pending.is_empty(), problem.unwrap_or_default());
        let is_cut_off = encryption.is_enforced() && self.devices.is_empty();
        let why = self.failure.as_deref().filter(|_| is_cut_off);
        handles.health.bar("WireGuardUnavailable", why);
        let before = handles.health.tunnels().unwrap_or_default();
        if !report.problem.is_empty() && report.problem != before.problem {
            tracing::warn!("{}", report.problem);
            handles
                .events
                .node(true, "WireGuardFailed", report.problem.clone());
        }
        handles.health.set_tunnels(report);
    }

    fn tunnels(&self, encryption: &Encryption, has_moved_all: bool, problem: String) -> Tunnels {
        let has = |direction: &Option<Generation>| {
            direction
                .iter()
                .all(|generation| self.devices.contains_key(generation))
        };
        let sends = if has_moved_all && has(&encryption.wanted) {
            encryption.wanted.clone()
        } else {
            encryption.settled.clone().filter(|_| has(&encryption.settled))
        };
        let devices = self.devices.iter();
        Tunnels {
            wireguard: devices
                .map(|(generation, device)| (generation.clone(), device.listener()))
                .collect(),
            sends,
            enforced: encryption.is_enforced(),
            problem,
            ..Tunnels::default()
        }
    }

    /// Names the nodes whose handshakes are overdue.
    fn stall(&mut self, pending: &[Pending]) -> Option<String> {
        let before = std::mem::take(&mut self.awaited);
        let now = Instant::now();
        let nodes = pending
            .iter()
            .filter(|one| one.lacks_handshake)
            .map(|one| &one.node);
        self.awaited = nodes
            .map(|node| (node.clone(), *before.get(node).unwrap_or(&now)))
            .collect();
        let overdue = self
            .awaited
            .iter()
            .filter(|(_, since)| now - **since >= HANDSHAKE_TIMEOUT);
        let names = Vec::from_iter(overdue.take(NAMED_MAX).map(|(node, _)| node.as_str())).join(", ");
        let [first, second] = WIREGUARD_PORTS;
        (!names.is_empty()).then(|| {
            format!("no WireGuard handshake with {names}: open UDP {first} and {second} between the nodes")
        })
    }

    async fn set_devices(&mut self, handles: &Handles, encryption: &Encryption) -> Result<(), Error> {
        let generations = encryption.generations();
        let mut keys = match self.keys.take() {
            Some(keys) => keys,
            None => load(handles).await,
        };
        keys.retain(|_, key| generations.contains(&&key.generation));
        self.devices
            .retain(|generation, _| generations.contains(&generation));
        let mut outcome = Ok(());
        for slot in Slot::ALL.into_iter().filter(|slot| !keys.contains_key(slot)) {
            outcome = outcome.and(self.clear(handles, slot).await);
        }
        for generation in generations {
            outcome = outcome.and(self.set_device(handles, &mut keys, generation).await);
        }
        self.keys = Some(keys);
        outcome
    }

    /// A new key is saved once the kernel has taken it, and published only then.
    async fn set_device(
        &mut self,
        handles: &Handles,
        keys: &mut BTreeMap<Slot, Key>,
        generation: &Generation,
    ) -> Result<(), Error> {
        let peers = handles.network.planner().wireguard_peers(generation);
        let dataplane = &handles.network.dataplane;
        if let Some((slot, key)) = keys.iter().find(|(_, key)| key.generation == *generation) {
            let device = dataplane.set_wireguard(*slot, &key.private, peers).await?;
            self.devices.insert(generation.clone(), device);
            return Ok(());
        }
        // A slot that could not be cleared is tried again later.
        let Some(slot) = self.empty.pop_first() else {
            return Ok(());
        };
        let key = Key::generate(generation);
        let made = async {
            let device = dataplane.set_wireguard(slot, &key.private, peers).await?;
            save(handles, &key, slot).await.map(|()| device)
        };
        match made.await {
            Ok(device) => {
                keys.insert(slot, key);
                self.devices.insert(generation.clone(), device);
                Ok(())
            }
            Err(error) => self.clear(handles, slot).await.and(Err(error)),
        }
    }

    async fn clear(&mut self, handles: &Handles, slot: Slot) -> Result<(), Error> {
        if !self.empty.contains(&slot) {
            handles.network.dataplane.remove_wireguard(slot).await?;
            let config = Arc::clone(&handles.config);
            let erased = blocking(move || Key::erase(&config.data_dir, slot)).await;
            erased.map_err(file_error("remove an old WireGuard key"))?;
            self.empty.insert(slot);
        }
        Ok(())
    }

    /// Not before the first rules, when it is not yet known whether pods keep an IPv6 address; all are fitted after those.
    async fn fit_pods(&mut self, handles: &Handles, members: &BTreeMap<String, Member>) -> Result<(), Error> {
        let with_device = Some(!self.devices.is_empty());
        if self.fitted_with_device != with_device && handles.network.ipv6.borrow().is_some() {
            for member in members.values() {
                handles.network.fit(member).await?;
            }
            self.fitted_with_device = with_device;
        }
        Ok(())
    }
}

async fn load(handles: &Handles) -> BTreeMap<Slot, Key> {
    let config = Arc::clone(&handles.config);
    let load = move |slot| Some((slot, Key::load(&config.data_dir, slot)?));
    blocking(move || Slot::ALL.into_iter().filter_map(load).collect()).await
}

async fn save(handles: &Handles, key: &Key, slot: Slot) -> Result<(), Error> {
    let config = Arc::clone(&handles.config);
    let key = key.clone();
    let saved = blocking(move || key.save(&config.data_dir, slot)).await;
    saved.map_err(file_error("save the WireGuard key"))
}

fn file_error(doing: &'static str) -> impl FnOnce(std::io::Error) -> Error {
    move |source| Error::Kernel {
        doing: doing.to_owned(),
        source,
    }
}

fn explain(error: &Error) -> String {
    let words = with_causes(error);
    match error {
        Error::Missing { .. } => {
            format!("{words}; install its module or another kernel, or do without (`skep wireguard off`)")
        }
        _ => words,
    }
}
