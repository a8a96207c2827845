//! Takes in changed objects and pods, and records which rules the next plan has to compute again.

use std::{collections::BTreeSet, net::IpAddr};

use skep_api::{
    IpFamily, Kind, Object, ObjectKey, Pod, Resource, Service, tunnels::Encryption, well_known::KUBELET_PORT,
};

use super::{
    Planner,
    pods::{self, LocalPod},
    zone,
};
use crate::{
    facts::{Facts, Frontend, frontends},
    policy::ClusterPolicy,
};

impl Planner {
    /// As [`Facts::begin_snapshot`].
    pub fn begin_snapshot(&mut self) {
        self.facts.begin_snapshot();
    }

    /// As [`Facts::end_snapshot`]. The node's own pods stay.
    pub fn end_snapshot(&mut self) {
        let own: BTreeSet<&ObjectKey> = self.pods.values().map(|pod| &pod.key).collect();
        let mut unnamed = self.facts.unnamed();
        unnamed.retain(|(kind, key)| *kind != Kind::Pod || !own.contains(key));
        for (kind, key) in unnamed {
            self.remove(kind, &key);
        }
        self.facts.complete();
    }

    /// Inserts or replaces an object.
    pub fn set(&mut self, object: &Object) {
        match object {
            Object::Pod(pod) => return self.set_pod(pod),
            Object::Service(service) => {
                let wanted = frontends(service).into_iter().map(|(frontend, ..)| frontend);
                self.touch_service(&service.key(), wanted.collect());
            }
            Object::EndpointSlice(slice) => {
                self.touch_slice(&slice.key());
                if let Some(name) = slice.service() {
                    self.touch(&ObjectKey::new(&slice.metadata.namespace, name));
                }
            }
            Object::Node(node) => {
                self.has_new_nodes = true;
                if node.metadata.name == self.node && zone(node) != self.locality(IpFamily::IPv4).zone {
                    self.touch_all();
                }
                self.touch(&Service::api_key());
            }
            Object::Namespace(_) => {
                return self.change_namespace(&object.meta().name, |facts| facts.set(object));
            }
            _ => self.touch_policies(object.kind(), &object.meta().namespace),
        }
        self.facts.set(object);
    }

    /// Removes an object if it exists.
    pub fn remove(&mut self, kind: Kind, key: &ObjectKey) {
        match kind {
            Kind::Service => self.touch_service(key, Vec::new()),
            Kind::EndpointSlice => self.touch_slice(key),
            Kind::Node => {
                self.has_new_nodes = true;
                if key.name == self.node {
                    self.touch_all();
                }
                self.touch(&Service::api_key());
            }
            Kind::Pod => return self.change_pod(key, |facts| facts.remove(kind, key)),
            Kind::Namespace => return self.change_namespace(&key.name, |facts| facts.remove(kind, key)),
            _ => self.touch_policies(kind, &key.namespace),
        }
        self.facts.remove(kind, key);
    }

    /// Adds a pod of this node before it starts; its address has to be unique.
    pub fn add_pod(&mut self, pod: &Pod, address: IpAddr) {
        let local = LocalPod::new(pod, address);
        let fact = pods::fact(pod, Some(address));
        self.touch_pod(&pod.metadata.uid, Some(&local));
        self.pod_namespaces.insert(pod.metadata.namespace.clone());
        self.pods.insert(pod.metadata.uid.clone(), local);
        self.change_pod(&pod.key(), |facts| facts.set(&fact));
    }

    /// Removes a pod of this node after its last process has ended.
    pub fn remove_pod(&mut self, uid: &str) {
        self.touch_pod(uid, None);
        let Some(pod) = self.pods.remove(uid) else {
            return;
        };
        self.pod_namespaces.insert(pod.key.namespace.clone());
        if !self.pods.values().any(|other| other.key == pod.key) {
            self.change_pod(&pod.key, |facts| facts.remove(Kind::Pod, &pod.key));
        }
    }

    /// A service may gain or lose frontends that others claim too.
    fn touch_service(&mut self, key: &ObjectKey, mut wanted: Vec<Frontend>) {
        if let Some(service) = self.facts.get::<Service>(key) {
            wanted.extend(frontends(service).into_iter().map(|(frontend, ..)| frontend));
        }
        self.touch(key);
        if wanted.iter().any(|frontend| frontend.port == KUBELET_PORT) {
            self.touch(&Service::api_key());
        }
        for neighbour in self.facts.neighbours(&wanted) {
            self.touch(&neighbour);
        }
    }

    fn touch_slice(&mut self, slice: &ObjectKey) {
        if let Some(service) = self.facts.service_of_slice(slice).cloned() {
            self.touch(&service);
        }
    }

    /// The node is in another zone.
    fn touch_all(&mut self) {
        let services = self.facts.list::<Service>(None);
        let keys: Vec<ObjectKey> = services.map(|(key, _)| key.clone()).collect();
        keys.iter().for_each(|key| self.touch(key));
    }

    fn touch_policies(&mut self, kind: Kind, namespace: &str) {
        if matches!(kind, Kind::NetworkPolicy | Kind::EgressPolicy) {
            self.namespaces.insert(namespace.to_owned());
        } else if kind == ClusterPolicy::kind() {
            let inhabited = self.pods.values().map(|pod| &pod.key.namespace);
            self.namespaces
                .extend(inhabited.chain(&self.pod_namespaces).cloned());
        }
    }

    /// For pods of this node, the agent's own record of addresses takes precedence.
    fn set_pod(&mut self, pod: &Pod) {
        let key = pod.key();
        if pod.spec.node_name != self.node {
            let pod = Object::from(pod.clone());
            return self.change_pod(&key, |facts| facts.set(&pod));
        }
        let local = self.pods.values_mut().find(|local| local.key == key);
        let fact = pods::fact(pod, local.as_ref().map(|local| local.address));
        if let Some(local) = local.filter(|local| local.labels != pod.metadata.labels) {
            local.labels.clone_from(&pod.metadata.labels);
            self.namespaces.insert(key.namespace.clone());
        }
        self.change_pod(&key, |facts| facts.set(&fact));
    }

    fn change_pod(&mut self, key: &ObjectKey, change: impl FnOnce(&mut Facts)) {
        if let Some(pod) = self.facts.pod(key) {
            for table in &mut self.tables {
                table.groups.remove(&self.facts, &key.namespace, pod);
            }
        }
        let before = self.facts.pod(key).and_then(|pod| pod.address);
        change(&mut self.facts);
        for address in before
            .into_iter()
            .chain(self.facts.pod(key).and_then(|pod| pod.address))
        {
            self.meshed.update(&self.facts, &self.node, address);
        }
        if let Some(pod) = self.facts.pod(key) {
            for table in &mut self.tables {
                table.groups.add(&self.facts, &key.namespace, pod);
            }
        }
    }

    /// The labels of a namespace count for its pods.
    fn change_namespace(&mut self, name: &str, change: impl FnOnce(&mut Facts)) {
        self.has_new_nodes |= name == Encryption::key().name;
        if !self.facts.cluster_policies().is_empty() {
            self.namespaces.insert(name.to_owned());
        }
        for (_, pod) in self.facts.pods(Some(name)) {
            for table in &mut self.tables {
                table.groups.remove(&self.facts, name, pod);
            }
        }
        let families = |facts: &Facts| (facts.primary(), crate::mesh::mode(facts, name).is_some());
        let before = families(&self.facts);
        change(&mut self.facts);
        if families(&self.facts) != before {
            self.changed_pods = None;
        }
        for (_, pod) in self.facts.pods(Some(name)) {
            for table in &mut self.tables {
                table.groups.add(&self.facts, name, pod);
            }
            if let Some(address) = pod.address {
                self.meshed.update(&self.facts, &self.node, address);
            }
        }
    }
}
