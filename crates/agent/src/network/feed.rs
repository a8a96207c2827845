//! Receives the network facts from a server, and checkpoints them for offline operation.

use std::{
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
};

use skep_api::{Cidr, Object, ObjectKey, convert};
use skep_net_plan::{Planner, settings::Settings};
use skep_proto::{NetworkFacts, NetworkSettings, Removal};

use super::NetworkManager;

/// The Service CIDR if no server has sent one.
const SERVICES: Cidr = Cidr {
    address: IpAddr::V4(Ipv4Addr::new(10, 96, 0, 0)),
    prefix: 12,
};
const DOMAIN: &str = "cluster.local";

/// Before the node has addresses for pods.
const NOWHERE: Cidr = Cidr {
    address: IpAddr::V4(Ipv4Addr::UNSPECIFIED),
    prefix: 32,
};

/// The network's settings. Servers of earlier releases do not send any: then a node knows of no pods but its own, which have
/// addresses of `block`.
pub(super) fn settings(received: Option<&NetworkSettings>, block: &str) -> Settings {
    let nothing = NetworkSettings::default();
    let received = received.unwrap_or(&nothing);
    let mut domain = received.cluster_domain.as_str();
    if domain.is_empty() {
        domain = DOMAIN;
    }
    let pods = received.pod_cidr.parse().or_else(|_| block.parse());
    Settings {
        pods: pods.unwrap_or(NOWHERE),
        services: received.service_cidr.parse().unwrap_or(SERVICES),
        domain: domain.to_owned(),
        direct_routes: received.direct_routes,
    }
}

impl NetworkManager {
    /// Takes in a message of a server.
    pub(super) fn learn(&mut self, message: NetworkFacts) {
        let handles = Arc::clone(&self.handles);
        let checkpoint = &handles.checkpoint;
        if let Some(settings) = message.settings {
            checkpoint.put_settings(&settings);
            self.set_settings(settings);
        }
        let mut planner = handles.network.change();
        if message.snapshot {
            planner.begin_snapshot();
            checkpoint.begin_facts();
            self.is_in_snapshot = true;
        }
        for document in message.upserts {
            match convert::any_from_struct(document) {
                Ok(object) => {
                    planner.set(&object);
                    handles.ingress.put(&object);
                    checkpoint.put_fact(&object);
                    if !self.is_in_snapshot {
                        handles.network.netd.put(object);
                    }
                }
                Err(error) => {
                    tracing::warn!(%error, "cannot decode a network object; is the server newer?");
                }
            }
        }
        for Removal {
            kind,
            namespace,
            name,
            ..
        } in message.removals
        {
            if let Some(kind) = skep_net_plan::facts::kind_named(&kind) {
                let key = ObjectKey::new(namespace, name);
                planner.remove(kind, &key);
                handles.ingress.remove(kind, &key);
                checkpoint.remove_fact(kind, &key);
                handles.network.netd.remove(kind, key);
            }
        }
        if message.more {
            return;
        }
        let is_snapshot = std::mem::take(&mut self.is_in_snapshot);
        if is_snapshot {
            planner.end_snapshot();
            checkpoint.end_facts();
        }
        handles.network.netd.commit(&planner, is_snapshot);
        drop(planner);
        self.know(message.revision);
        handles.ingress.know(message.revision, is_snapshot);
    }

    /// Goes on with what was known when the agent ended.
    pub(super) fn remember(&mut self, facts: &[Object], settings: Option<NetworkSettings>) {
        if let Some(settings) = settings {
            self.set_settings(settings);
        }
        let mut planner = self.handles.network.change();
        planner.begin_snapshot();
        facts.iter().for_each(|object| planner.set(object));
        planner.end_snapshot();
        self.handles.network.netd.commit(&planner, true);
        drop(planner);
        self.handles.ingress.know(0, true);
        // Others follow the facts by it.
        self.handles.network.revisions.known.send_modify(|_| {});
    }

    /// Starts over if the settings have changed: all facts are sent after them.
    fn set_settings(&mut self, received: NetworkSettings) {
        if self.settings.as_ref() != Some(&received) {
            self.settings = Some(received);
            self.replan();
        }
    }

    /// No server has sent facts, like those of earlier releases: there is nothing but the node's own pods.
    pub(super) fn use_default_settings(&mut self) {
        self.replan();
        let mut planner = self.handles.network.change();
        planner.begin_snapshot();
        planner.end_snapshot();
        self.handles.network.netd.commit(&planner, true);
    }

    /// Begins anew with the present settings and pods.
    fn replan(&mut self) {
        let settings = settings(self.settings.as_ref(), self.block.as_deref().unwrap_or_default());
        let mut planner = Planner::new(&self.handles.config.node_name, settings);
        for member in self.members.values() {
            planner.add_pod(&member.pod, member.interface.address);
        }
        planner.avoid(self.handles.network.planner().avoided().clone());
        *self.handles.network.change() = planner;
        (self.is_prepared, self.has_rules) = (false, false);
    }
}
