//! A small cluster: objects with valid defaults, and a planner for its node `a`.

use std::net::IpAddr;

use serde_json::{Value, json};
use skep_api::Object;
use skep_net_plan::{Planner, links::interface_of, settings::Settings};

use crate::kernel::{Kernel, Outcome, Packet};

pub(crate) const TCP: u8 = 6;
pub(crate) const UDP: u8 = 17;

pub(crate) fn settings() -> Settings {
    Settings {
        pods: "10.64.0.0/16".parse().unwrap(),
        services: "10.96.0.0/12".parse().unwrap(),
        domain: "cluster.local".to_owned(),
        direct_routes: false,
    }
}

pub(crate) fn ip(text: &str) -> IpAddr {
    text.parse().unwrap()
}

pub(crate) fn object(value: Value) -> Object {
    Object::from_value(value).unwrap()
}

/// A service of the namespace `shop`, at 10.96.0.20 port 80.
pub(crate) fn service(name: &str, spec: Value) -> Object {
    let mut whole = json!({"clusterIP": "10.96.0.20", "ports": [{"port": 80}]});
    json_patch(&mut whole, spec);
    object(
        json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name, "namespace": "shop"}, "spec": whole}),
    )
}

fn json_patch(whole: &mut Value, part: Value) {
    let Value::Object(part) = part else { return };
    whole.as_object_mut().unwrap().extend(part);
}

/// The endpoints of a service at port 8080, such as `10.64.1.2@a`: on node `a`, in the zone of that name. `!` at the end: not
/// ready; `-`: ending, but still answering.
pub(crate) fn slice(service: &str, endpoints: &[&str]) -> Object {
    let endpoints = endpoints.iter().map(|text| {
        let (address, node) = text.split_once('@').unwrap();
        let ready = !node.ends_with(['!', '-']);
        let ending = node.ends_with('-');
        let node = node.trim_end_matches(['!', '-']);
        json!({"addresses": [address], "nodeName": node, "zone": node,
               "conditions": {"ready": ready, "serving": ready || ending, "terminating": ending}})
    });
    object(json!({
        "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
        "metadata": {"name": format!("{service}-x"), "namespace": "shop", "labels": {"kubernetes.io/service-name": service}},
        "endpoints": endpoints.collect::<Vec<_>>(), "ports": [{"port": 8080}],
    }))
}

/// A pod of the namespace `shop` on a node, with a port 8080 named `http`.
pub(crate) fn pod(name: &str, node: &str, address: &str, labels: Value) -> Object {
    object(json!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": name, "namespace": "shop", "uid": name, "labels": labels},
        "spec": {"nodeName": node, "containers": [
            {"name": "c", "image": "i", "ports": [{"name": "http", "containerPort": 8080}]}]},
        "status": {"phase": "Running", "podIP": address},
    }))
}

pub(crate) fn node(name: &str, address: &str, pods: &str) -> Object {
    object(json!({
        "apiVersion": "v1", "kind": "Node",
        "metadata": {"name": name, "labels": {"topology.kubernetes.io/zone": name}},
        "spec": {"podCIDR": pods}, "status": {"addresses": [{"type": "InternalIP", "address": address}]},
    }))
}

/// Node `a`, whose kernel has the rules that its planner wants.
pub(crate) struct NodeA {
    pub(crate) planner: Planner,
    pub(crate) kernel: Kernel,
}

impl NodeA {
    /// With these objects. Pods of the node are let in.
    pub(crate) fn new(objects: &[Object]) -> Self {
        let mut planner = Planner::new("a", settings());
        planner.set(&node("a", "192.168.0.1", "10.64.1.0/24"));
        planner.set(&node("b", "192.168.0.2", "10.64.2.0/24"));
        let kernel = Kernel::of(&planner.whole().changes);
        let mut node = Self { planner, kernel };
        objects.iter().for_each(|object| node.set(object));
        node
    }

    pub(crate) fn set(&mut self, object: &Object) {
        match object {
            Object::Pod(pod) if pod.spec.node_name == "a" => {
                self.planner.add_pod(pod, ip(&pod.status.pod_ip));
            }
            object => self.planner.set(object),
        }
        self.follow();
    }

    pub(crate) fn follow(&mut self) {
        self.kernel.apply(&self.planner.plan().changes);
    }

    /// The outcomes of connections, in words; of many, as some things are decided at random. `from` is an address; that of the
    /// node stands for its processes.
    pub(crate) fn outcomes(&mut self, from: &str, to: &str, protocol: u8, port: u16) -> String {
        let mut outcomes: Vec<Outcome> = (0..64).map(|_| self.send(from, to, protocol, port)).collect();
        outcomes.sort();
        outcomes.dedup();
        let outcomes = outcomes.iter().map(|outcome| match outcome {
            Outcome::Reaches(address, port) => format!("{address}:{port}"),
            Outcome::ReachesMasqueraded(address, port) => format!("{address}:{port} masqueraded"),
            Outcome::Refused => "refused".to_owned(),
            Outcome::Dropped => "dropped".to_owned(),
        });
        outcomes.collect::<Vec<_>>().join(", ")
    }

    pub(crate) fn send(&mut self, from: &str, to: &str, protocol: u8, port: u16) -> Outcome {
        let from = ip(from);
        let to = ip(to);
        let pod = self.planner.facts().pod_at(from);
        let interface = match pod {
            _ if from == ip("192.168.0.1") => String::new(),
            Some((key, pod)) if *pod.node == *"a" => interface_of(&key.name).to_string(),
            _ => "eth0".to_owned(),
        };
        let packet = Packet {
            interface,
            from,
            to,
            protocol,
            port,
        };
        self.kernel.send(packet, &[ip("192.168.0.1"), ip("127.0.0.1")])
    }
}
