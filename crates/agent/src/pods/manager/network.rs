//! The bridge that pods live on, once the server has given the node its addresses.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use skep_agent_node::{Bridge, Ipam, spec::label};
use skep_agent_runtime::{Network, RuntimeError};
use skep_api::{Node, Pod};
use skep_sys::Backoff;
use tokio::time::{Instant, timeout};

use super::{Manager, NetworkState, Source};
use crate::engine::leftovers;

/// The wait after the first failure; it doubles with each.
const WAIT_MIN: Duration = Duration::from_secs(1);
const WAIT_MAX: Duration = Duration::from_secs(60);

/// How often an existing bridge is checked: `docker network prune` takes it away while no container is on it.
const CHECK_EVERY: Duration = Duration::from_secs(5);

/// An engine that hangs holds up the updates of all pods for so long at such a check.
const CHECK_TIMEOUT: Duration = Duration::from_secs(10);

/// A bridge that was seen this long ago is checked before a new pod starts.
const SEEN_WITHIN: Duration = Duration::from_secs(1);

/// When the bridge is checked next.
#[derive(Clone, Copy, Debug)]
pub(super) struct Retry {
    pub(super) at: Instant,
    backoff: Backoff,
}

impl Retry {
    /// At once.
    pub(super) fn now() -> Self {
        Self {
            at: Instant::now(),
            backoff: Backoff::new(WAIT_MIN, WAIT_MAX),
        }
    }

    /// The bridge exists.
    fn seen() -> Self {
        Self {
            at: Instant::now() + CHECK_EVERY,
            backoff: Backoff::new(WAIT_MIN, WAIT_MAX),
        }
    }

    /// True where the wait is over.
    pub(super) fn is_due(&self) -> bool {
        self.at <= Instant::now()
    }

    /// True where the bridge was seen a moment ago.
    fn is_fresh(&self) -> bool {
        self.at + SEEN_WITHIN > Instant::now() + CHECK_EVERY
    }

    fn back_off(&mut self) {
        self.at = Instant::now() + self.backoff.next_delay();
    }
}

impl Manager {
    /// The server has given the node its addresses for pods.
    pub(super) async fn take_node(&mut self, node: &Node) {
        let cidr = &node.spec.pod_cidr;
        if cidr.is_empty() {
            return;
        }
        match Ipam::new(cidr) {
            Ok(ipam) => {
                let is_new = self.handles.addresses.set_ipam(cidr, ipam);
                if is_new && self.handles.config.connects_pods() {
                    self.handles.network.begin(cidr).await;
                } else if is_new {
                    self.network = NetworkState::Wanted;
                    self.network_retry = Retry::now();
                }
            }
            Err(error) => tracing::error!(%error, "cannot use the node's podCIDR"),
        }
        // The engine's bridge has one subnet, which cannot change while containers are on it.
        let additional = &node.spec.additional_pod_cidrs;
        if self.handles.config.connects_pods() && self.handles.addresses.set_additional(additional) {
            self.retry();
        }
    }

    /// True where there is a bridge to be set up or checked, and an engine to do it.
    pub(super) fn wants_network(&self) -> bool {
        self.network != NetworkState::Unknown && !self.engine_away
    }

    /// Sees to the bridge before these pods start, where it has not been seen to just now.
    pub(super) async fn set_up_network_for(&mut self, pods: &[Arc<Pod>]) {
        let is_due = match self.network {
            NetworkState::Unknown => false,
            NetworkState::Wanted => self.network_retry.is_due(),
            NetworkState::Ready => {
                let mut new = pods.iter().map(|pod| &pod.metadata.uid);
                !self.network_retry.is_fresh() && new.any(|uid| !self.pods.contains_key(uid))
            }
        };
        if is_due && self.wants_network() {
            self.set_up_network().await;
        }
    }

    /// Makes the bridge, or makes sure that it is there.
    pub(super) async fn set_up_network(&mut self) {
        let Some((cidr, gateway)) = self.handles.addresses.block() else {
            return;
        };
        let config = &self.handles.config;
        let data_dir = config.data_dir.display().to_string();
        let network = Network {
            name: self.handles.identity.own_network(&config.node_name),
            cidr,
            gateway: Some(gateway),
            labels: self.handles.identity.labels(),
            notes: BTreeMap::from([(label::DATA_DIR.to_owned(), data_dir)]),
        };
        let ensured = leftovers::ensure_network(&self.handles.leftovers, &network);
        let ensured = if self.network == NetworkState::Ready {
            let late = RuntimeError::Unavailable("timed out".to_owned());
            timeout(CHECK_TIMEOUT, ensured).await.unwrap_or(Err(late))
        } else {
            ensured.await
        };
        match ensured {
            Ok(is_new) => {
                self.have_network(&network, is_new);
                if self.source == Source::Server
                    && let Err(error) = leftovers::forget_former_names(&self.handles.leftovers).await
                {
                    tracing::debug!(%error, "cannot remove the network of a former node name");
                }
            }
            // The node's conditions report an unavailable engine anyway.
            Err(RuntimeError::Unavailable(_)) => self.network_retry.back_off(),
            Err(error) => {
                self.network = NetworkState::Wanted;
                self.network_retry.back_off();
                if self
                    .handles
                    .addresses
                    .set_bridge(&Bridge::Failed(error.to_string()))
                {
                    tracing::warn!("cannot set up the pods' bridge; trying again every minute: {error}");
                }
            }
        }
    }

    fn have_network(&mut self, network: &Network, is_new: bool) {
        self.network_retry = Retry::seen();
        let was_there = std::mem::replace(&mut self.network, NetworkState::Ready) == NetworkState::Ready;
        if self.handles.addresses.set_bridge(&Bridge::Ready) {
            tracing::info!(
                network = self.handles.addresses.bridge_name(),
                cidr = network.cidr,
                "the pod bridge is ready"
            );
        } else if was_there && is_new {
            tracing::warn!(
                network = network.name,
                "recreated the pod bridge, which was removed"
            );
        }
        if is_new || !was_there {
            self.retry();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_bridge_that_cannot_be_had_is_tried_ever_less_often_up_to_a_minute() {
        let mut retry = Retry::now();
        let mut waits = Vec::new();
        for _ in 0..8 {
            assert!(retry.is_due());
            retry.back_off();
            waits.push((retry.at - Instant::now()).as_secs());
            assert!(!retry.is_due());
            tokio::time::sleep_until(retry.at).await;
        }
        assert_eq!(waits, [1, 2, 4, 8, 16, 32, 60, 60]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_bridge_that_is_there_is_checked_again_after_some_seconds() {
        let retry = Retry::seen();
        assert!(retry.is_fresh() && !retry.is_due());
        tokio::time::sleep(SEEN_WITHIN).await;
        assert!(!retry.is_fresh() && !retry.is_due());
        tokio::time::sleep_until(retry.at).await;
        assert!(retry.is_due());
    }
}
