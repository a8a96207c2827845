//! The inputs of the node's conditions: resource pressures, engine errors, reasons to start no pods.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
};

use skep_agent_runtime::EngineInfo;
use skep_api::{Ipv6Prefix, tunnels::Tunnels};
use skep_observe_evidence::Ledger;
use skep_sys::Locked;
use tokio::sync::Notify;

use crate::config::{Pressure, Signal};

/// The current pressures.
pub type Pressures = BTreeMap<Pressure, Scarcity>;

/// The cause of a pressure.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scarcity {
    /// The most urgent signal that is below its threshold.
    pub signal: Signal,
    /// Its amounts, in words.
    pub description: String,
    /// True if the shortage is not the pods' doing, and leaves enough for new ones.
    pub is_foreign: bool,
}

/// The inputs of the node's conditions.
#[derive(Default)]
pub struct NodeHealth {
    pressures: Mutex<Pressures>,
    engine: Mutex<Arc<EngineInfo>>,
    /// Set if the engine may not lower OOM scores; trying again costs a failed start each time.
    pub oom_score_refused: AtomicBool,
    /// Engine errors by the uid of the waiting pod.
    engine_errors: Mutex<BTreeMap<String, String>>,
    /// Why no pod is started although the machine is healthy, by the reason of the node's condition.
    barred: Mutex<BTreeMap<&'static str, String>>,
    /// `None` until the node's network is set up.
    tunnels: Mutex<Option<Tunnels>>,
    /// The evidence of the agent's parts. It goes to the server with the heartbeats, and never into the log.
    pub evidence: Ledger,
    /// Notified when the node's status has to be reported.
    pub changed: Notify,
}

impl NodeHealth {
    /// The node's current resource pressures.
    pub fn pressures(&self) -> Pressures {
        self.pressures.locked().clone()
    }

    /// Sets the node's resource pressures.
    pub fn set_pressures(&self, pressures: Pressures) {
        let mut known = self.pressures.locked();
        if *known != pressures {
            *known = pressures;
            self.changed.notify_one();
        }
    }

    /// The state of the node's tunnels; `None` until its network is set up.
    pub fn tunnels(&self) -> Option<Tunnels> {
        self.tunnels.locked().clone()
    }

    /// Sets the state of the node's tunnels, other than that of IPv6.
    pub fn set_tunnels(&self, tunnels: Tunnels) {
        self.change_tunnels(|known| Tunnels {
            ipv6: known.ipv6,
            ipv6_only: known.ipv6_only,
            no_ipv6: known.no_ipv6,
            ..tunnels
        });
    }

    /// Sets the cluster's settings that the node has followed, and the reason why it has no IPv6; true if they have changed.
    pub fn set_ipv6(&self, prefix: Option<Ipv6Prefix>, ipv6_only: bool, obstacle: &str) -> bool {
        let ipv6 = prefix.map_or_default(|prefix| prefix.to_string());
        self.change_tunnels(|known| Tunnels {
            ipv6,
            ipv6_only,
            no_ipv6: obstacle.to_owned(),
            ..known
        })
    }

    fn change_tunnels(&self, change: impl FnOnce(Tunnels) -> Tunnels) -> bool {
        let mut known = self.tunnels.locked();
        let new = Some(change(known.clone().unwrap_or_default()));
        let has_changed = *known != new;
        if has_changed {
            *known = new;
            self.changed.notify_one();
        }
        has_changed
    }

    /// The engine as it last described itself; the default until it has answered.
    pub fn engine(&self) -> Arc<EngineInfo> {
        self.engine.locked().clone()
    }

    /// Sets the engine's description, and forgets what was learned from an engine with another one.
    pub fn set_engine(&self, info: &EngineInfo) {
        let mut known = self.engine.locked();
        if **known != *info {
            *known = Arc::new(info.clone());
            self.oom_score_refused.store(false, Ordering::Relaxed);
        }
    }

    /// Sets or clears the engine error for a pod.
    pub fn set_engine_error(&self, pod_uid: &str, words: Option<String>) {
        let mut engine_errors = self.engine_errors.locked();
        let has_changed = engine_errors.get(pod_uid) != words.as_ref();
        match words {
            Some(words) => drop(engine_errors.insert(pod_uid.to_owned(), words)),
            None => drop(engine_errors.remove(pod_uid)),
        }
        drop(engine_errors);
        if has_changed {
            self.changed.notify_one();
        }
    }

    /// An engine error that affects some pod.
    pub fn engine_error(&self) -> Option<String> {
        let engine_errors = self.engine_errors.locked();
        engine_errors.values().next().cloned()
    }

    /// Sets or clears a reason for which no pods are started; the node's condition reports it.
    pub fn bar(&self, reason: &'static str, why: Option<&str>) {
        if self.set_barred(reason, why) {
            self.changed.notify_one();
        }
    }

    /// Sets or clears a reason for which no pods are started; true if it has changed.
    fn set_barred(&self, reason: &'static str, why: Option<&str>) -> bool {
        let mut state = self.barred.locked();
        let before = match why {
            Some(why) => state.insert(reason, why.to_owned()),
            None => state.remove(reason),
        };
        before.as_deref() != why
    }

    /// The reason for which no pods are started although the machine is healthy: the condition's reason, and its message.
    pub fn barred(&self) -> Option<(&'static str, String)> {
        let state = self.barred.locked();
        state.iter().next().map(|(reason, why)| (*reason, why.clone()))
    }
}
