//! The task of one copy: observes, gets the next step from `skep-volume-replication`, reports, and acts.

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use skep_agent_runtime::blocking::blocking;
use skep_api::{CopyObservation, Handover, PersistentVolume, Struct, VolumeCopy, VolumeReplication};
use skep_proto::VolumeReport;
use skep_sys::Backoff;
use skep_volume_replication::{Action, Link, Observed, Replica, Report, Request};
use tokio::{sync::watch, time::Instant};

use super::{Handles, actions::Target, local::Local, slot::Connection, status::Statuses};
use crate::{Result, directory::Directory, size_bytes};

/// How long a secondary lets a primary that it has lost claim the volume first. If only the link has failed, the pod then stays.
const PRIMARY_TIMEOUT: Duration = Duration::from_secs(8);

/// The pause before a report is repeated, and the shortest between two runs of one action.
const RETRY_MIN: Duration = Duration::from_secs(1);
const RETRY_MAX: Duration = Duration::from_secs(8);

/// How often a copy at rest checks for a new address, and for missing files.
const RECHECK_EVERY: Duration = Duration::from_secs(10);

/// So many connections that DRBD has ended itself count as an error.
const REFUSALS_MAX: u32 = 4;

pub(super) struct LocalCopy {
    handles: Arc<Handles>,
    /// As last received; kept when the volume is no longer sent.
    volume: Arc<PersistentVolume>,
    directory: Directory,
    replica: Replica,
    /// The size that the files are known to have room for.
    bytes: u64,
    is_connected: bool,
    peer_lost_at: Option<Instant>,
    /// When each action may run again; forgotten once the two copies are in step.
    pauses: BTreeMap<Action, (Instant, Backoff)>,
    /// The connection that was tried last, and how often in vain.
    attempts: (Option<Connection>, u32),
    /// True from the creation of the files until their first connection: new files would be refused as well.
    is_blank: bool,
    error: String,
    reported: Option<(Instant, Report)>,
}

/// When to poll again, unless the record or the device changes.
enum Next {
    After(Duration),
    Never,
}

impl LocalCopy {
    pub(super) fn new(handles: Arc<Handles>, volume: &Arc<PersistentVolume>) -> Self {
        let storage = &handles.storage;
        Self {
            volume: Arc::clone(volume),
            directory: Directory {
                data_dir: storage.data_dir.clone(),
                source: volume.spec.csi.clone().unwrap_or_default(),
                mount_options: Vec::new(),
            },
            replica: Replica::new(&storage.config.node_name, rand::random()),
            bytes: volume.provided_size().units().unsigned_abs(),
            is_connected: false,
            peer_lost_at: None,
            pauses: BTreeMap::new(),
            attempts: (None, 0),
            is_blank: false,
            error: String::new(),
            reported: None,
            handles,
        }
    }

    /// Runs until the node has no copy and no device any more; returns the volume's uid.
    pub(super) async fn run(mut self, mut statuses: watch::Receiver<Statuses>) -> String {
        let mut assigned = self.handles.storage.assigned.subscribe();
        let mut departure = self.handles.storage.departure.subscribe();
        let uid = self.volume.metadata.uid.clone();
        let find =
            |all: &Vec<Arc<PersistentVolume>>| all.iter().find(|volume| volume.metadata.uid == uid).cloned();
        loop {
            let volume = find(&assigned.borrow_and_update());
            self.volume = volume.clone().unwrap_or(self.volume);
            let record = volume.as_ref().and_then(|volume| volume.replication());
            let directory = self.directory.clone();
            let polled = statuses.borrow_and_update().clone();
            let (next, port) = match blocking(move || Local::read(&directory)).await {
                Ok(local) => {
                    let port = local.slot.map(|slot| slot.0);
                    (self.pass(record, local).await, port)
                }
                Err(error) => {
                    tracing::warn!(volume = self.volume.metadata.name, %error, "cannot observe a replicated volume");
                    (Next::After(RETRY_MAX), None)
                }
            };
            let Next::After(pause) = next else {
                return uid;
            };
            // The waits of a departure end by the clock.
            let pause = if departure.borrow().is_some() {
                pause.min(RETRY_MIN)
            } else {
                pause
            };
            let own = move |all: &Statuses| port.and_then(|port| all.get(&port).copied());
            let known = own(&polled);
            tokio::select! {
                _ = assigned.wait_for(|all| find(all) != volume) => {}
                _ = statuses.wait_for(|all| own(all) != known) => {}
                _ = departure.changed() => {}
                () = tokio::time::sleep(pause) => {}
            }
        }
    }

    async fn pass(&mut self, record: Option<&VolumeReplication>, local: Local) -> Next {
        let node = self.handles.storage.config.node_name.clone();
        let own = record.and_then(|record| record.copy(&node));
        let mut observation = self.observation(own, &local);
        let connection = record.and_then(|record| connection(&observation, &record.peer_of(&node)?.observed));
        let target = Target {
            storage: Arc::clone(&self.handles.storage),
            volume: Arc::clone(&self.volume),
            directory: self.directory.clone(),
            connection,
        };
        if own.is_none() && local.status.is_none() {
            let is_released = self.settle(target.release(&local).await);
            return if is_released {
                Next::Never
            } else {
                Next::After(RETRY_MAX)
            };
        }
        if let Some(pause) = self.depart(record, &target, &local).await {
            return Next::After(pause);
        }
        let observed = self.observed(record, &local, &target).await;
        let step = self.replica.step(record, &observed);
        if let Err(error) = local.store(step.store).await {
            observation.error = error.to_string();
            self.report(record, observation, None);
            return Next::After(RETRY_MIN);
        }
        let is_reported = self.report(record, observation, step.request);
        let link = observed.device.map_or_default(|device| device.link);
        self.count_attempts(link, target.connection.as_ref());
        if let Some(action) = step.action {
            return Next::After(self.act(action, &target, &local).await);
        }
        if link.is_synced() {
            self.pauses.clear();
        }
        let wanted = size_bytes(&self.volume);
        if local.status.is_some() && self.bytes < wanted {
            let is_grown = self.settle(target.enlarge().await);
            self.bytes = if is_grown { wanted } else { self.bytes };
            return Next::After(if is_grown { Duration::ZERO } else { RETRY_MAX });
        }
        let is_timing = self.peer_lost_at.is_some() && !observed.is_peer_overdue;
        let was_failing = !std::mem::take(&mut self.error).is_empty();
        Next::After(if is_reported && !is_timing && !was_failing {
            RECHECK_EVERY
        } else {
            RETRY_MIN
        })
    }

    /// Takes the device down for a shutdown of the node, and returns the pause before the next pass; `None` if the usual rules apply.
    async fn depart(
        &mut self,
        record: Option<&VolumeReplication>,
        target: &Target,
        local: &Local,
    ) -> Option<Duration> {
        let departure = self.handles.storage.departure.borrow().clone()?;
        let Some(status) = local.status else {
            self.is_connected = false;
            self.peer_lost_at = None;
            return Some(RECHECK_EVERY);
        };
        let action = departure.action(record, status.device, Instant::now())?;
        Some(self.act(action, target, local).await)
    }

    async fn observed(
        &mut self,
        record: Option<&VolumeReplication>,
        local: &Local,
        target: &Target,
    ) -> Observed {
        let device = local.status.map(|status| status.device);
        let is_peer_lost = device.is_some_and(|device| !device.link.is_up());
        let was_connected = std::mem::replace(&mut self.is_connected, device.is_some() && !is_peer_lost);
        if let Some(connection) = local
            .connection
            .as_ref()
            .filter(|_| was_connected && is_peer_lost)
            && record.is_some_and(VolumeReplication::is_redundant)
        {
            self.handles.link.suspect(connection.peer.ip());
        }
        self.peer_lost_at = is_peer_lost.then(|| self.peer_lost_at.unwrap_or_else(Instant::now));
        let is_leaving = record.is_none_or(|record| {
            record.handover == Handover::Planned || record.copy(&target.storage.config.node_name).is_none()
        });
        Observed {
            device,
            stored: local.stored,
            is_in_use: !is_leaving || target.is_in_use().await,
            can_connect: target.connection.is_some(),
            is_link_stale: local.connection != target.connection,
            is_refused: self.attempts.1 >= REFUSALS_MAX
                && !self.is_blank
                && device.is_none_or(|device| device.link == Link::Off),
            is_peer_overdue: self
                .peer_lost_at
                .is_some_and(|at| at.elapsed() >= PRIMARY_TIMEOUT),
        }
    }

    /// Runs an action unless it has run a moment ago; returns the pause before the next pass.
    async fn act(&mut self, action: Action, target: &Target, local: &Local) -> Duration {
        let now = Instant::now();
        let (due, backoff) = self
            .pauses
            .entry(action)
            .or_insert((now, Backoff::new(RETRY_MIN, RETRY_MAX)));
        if now < *due {
            return RETRY_MIN.min(*due - now);
        }
        *due = now + backoff.next_delay();
        if matches!(action, Action::Connect { .. }) {
            self.attempts.1 += 1;
        }
        tracing::info!(
            volume = self.volume.metadata.name,
            ?action,
            "changing a replicated volume"
        );
        let is_done = self.settle(target.run(action, local).await);
        self.is_blank |= is_done && action == Action::Create;
        Duration::ZERO
    }

    /// Keeps the error for the next report; true without one.
    fn settle(&mut self, result: Result<()>) -> bool {
        let error = result.err().map_or_default(|error| error.to_string());
        if !error.is_empty() && error != self.error {
            tracing::warn!(
                volume = self.volume.metadata.name,
                error,
                "cannot change a replicated volume"
            );
        }
        self.error = error;
        self.error.is_empty()
    }

    fn count_attempts(&mut self, link: Link, connection: Option<&Connection>) {
        self.is_blank &= !link.is_up();
        if link.is_up() || self.attempts.0.as_ref() != connection {
            self.attempts = (connection.cloned(), 0);
        }
    }

    fn observation(&self, own: Option<&VolumeCopy>, local: &Local) -> CopyObservation {
        let last = own.and_then(|own| own.observed.address.parse::<SocketAddr>().ok());
        let address = local.slot.zip(self.address(last.map(|last| last.ip())));
        let error = match &self.attempts {
            _ if !self.error.is_empty() => self.error.clone(),
            _ if local.stored.is_none() && own.is_some_and(VolumeCopy::is_current) => {
                "its files are missing: bring them back, or see `skep volume lost`".to_owned()
            }
            (Some(tried), REFUSALS_MAX..) => {
                format!(
                    "DRBD ends the connection to {}: the kernel's log says why",
                    tried.peer
                )
            }
            _ => String::new(),
        };
        CopyObservation {
            address: address.map_or_default(|(slot, ip)| SocketAddr::new(ip, slot.0).to_string()),
            secret: local.secret.clone(),
            disk: local.status.map_or_default(|status| status.device.disk),
            bytes: i64::try_from(self.bytes).unwrap_or(i64::MAX),
            synced_percent: local.status.and_then(|status| status.synced_percent),
            error,
        }
    }

    /// With WireGuard, the node's address in the pod network: packets to its own address would go in plain text.
    fn address(&self, last: Option<IpAddr>) -> Option<IpAddr> {
        let Handles {
            storage,
            addresses,
            health,
            ..
        } = &*self.handles;
        match health.tunnels() {
            Some(tunnels) if tunnels.enforced => addresses.block()?.0.split('/').next()?.parse().ok(),
            // Not known yet, after a restart of the agent.
            None if storage.config.connects_pods() => last,
            _ => addresses.host_ip().parse().ok(),
        }
    }

    /// True if the record has all that there is to report.
    fn report(
        &mut self,
        record: Option<&VolumeReplication>,
        observed: CopyObservation,
        request: Option<Request>,
    ) -> bool {
        let storage = &self.handles.storage;
        let Some((record, own)) =
            record.and_then(|record| Some((record, record.copy(&storage.config.node_name)?)))
        else {
            return true;
        };
        if request.is_none() && own.observed == observed {
            return true;
        }
        let report = Report {
            epoch: record.epoch,
            observed,
            request,
        };
        if self
            .reported
            .as_ref()
            .is_none_or(|(at, last)| *last != report || at.elapsed() >= RETRY_MIN)
        {
            storage.outbox.volume(VolumeReport {
                name: self.volume.metadata.name.clone(),
                uid: self.volume.metadata.uid.clone(),
                status: None,
                copy: Struct::of(&report).ok(),
            });
            self.reported = Some((Instant::now(), report));
        }
        false
    }
}

fn connection(own: &CopyObservation, peer: &CopyObservation) -> Option<Connection> {
    let mut halves = [own.secret.as_str(), &peer.secret];
    halves.sort_unstable();
    Some(Connection {
        own: own.address.parse().ok()?,
        peer: peer.address.parse().ok()?,
        secret: halves.concat(),
    })
}
