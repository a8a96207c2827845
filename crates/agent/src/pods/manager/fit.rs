//! Whether a pod fits the node beside the others: the scheduler's checks, for pods and resizes that have not passed them.

use skep_agent_node::spec::forbidden_sysctl;
use skep_api::{Condition, ContainerPort, Node, OsName, Pod, Quantity};

use crate::pods::lifecycle::{Obstacle, REJECTED};

/// The node, as a pod finds it.
pub(super) struct NodeFit<'a> {
    pub(super) node: &'a Node,
    /// The other pods that hold resources and ports.
    pub(super) others: Vec<&'a Pod>,
    pub(super) unsafe_sysctls: &'a [String],
    /// True for the resources that are allocated by the piece, and checked then.
    pub(super) is_device: &'a dyn Fn(&str) -> bool,
}

impl NodeFit<'_> {
    /// Why a new pod is rejected. skep's scheduler knows more about the pods that come and go, so a pod of its own has only to select
    /// and fit the empty node: a client may have bound it, or the node may have lost a resource since.
    pub(super) fn rejection(&self, pod: &Pod) -> Option<Obstacle> {
        let (reason, why) = if let Some(why) = forbidden_sysctl(pod, self.unsafe_sysctls) {
            ("SysctlForbidden".to_owned(), why)
        } else if pod.spec.os.as_ref().is_some_and(|os| os.name != OsName::Linux) {
            (
                "PodOSNotSupported".to_owned(),
                "os.name: this node runs Linux".to_owned(),
            )
        } else if !self.is_selected(pod) {
            (
                "NodeAffinity".to_owned(),
                "its nodeSelector or node affinity does not select this node".to_owned(),
            )
        } else if Condition::is_true(&pod.status.conditions, "PodScheduled")
            && pod.spec.other_scheduler().is_none()
        {
            // Other amounts may be zero for a while after the start of an agent or a driver.
            let is_checked = |name: &str| {
                matches!(name, "cpu" | "memory")
                    || name.contains('/') && !self.node.status.allocatable.contains_key(name)
            };
            self.shortage(pod, &[], is_checked)?
        } else if let Some(why) = self.taken_port(pod) {
            ("NodePorts".to_owned(), why)
        } else {
            self.shortage(pod, &self.others, |_| true)?
        };
        Some(Obstacle {
            reason,
            message: format!("{REJECTED}{why}"),
        })
    }

    /// Why a pod that has `granted` cannot have the requests of `wanted`: never, or not now.
    pub(super) fn resize_obstacle(&self, granted: &Pod, wanted: &Pod) -> Option<Obstacle> {
        let before = granted.requests();
        let after = wanted.requests();
        let grows = |name: &str| after.get(name) > before.get(name);
        let obstacle = |reason: &str, (_, message)| Obstacle {
            reason: reason.to_owned(),
            message,
        };
        let never = self
            .shortage(wanted, &[], grows)
            .map(|why| obstacle(Pod::RESIZE_INFEASIBLE, why));
        never.or_else(|| {
            self.shortage(wanted, &self.others, grows)
                .map(|why| obstacle("Deferred", why))
        })
    }

    fn is_selected(&self, pod: &Pod) -> bool {
        let meta = &self.node.metadata;
        let affinity = pod
            .spec
            .affinity
            .as_ref()
            .and_then(|affinity| affinity.node_affinity.as_ref());
        let required = affinity.and_then(|affinity| {
            affinity
                .required_during_scheduling_ignored_during_execution
                .as_ref()
        });
        pod.spec
            .node_selector
            .iter()
            .all(|(key, value)| meta.labels.get(key) == Some(value))
            && required.is_none_or(|required| required.selects(&meta.name, &meta.labels))
    }

    fn taken_port(&self, pod: &Pod) -> Option<String> {
        pod.spec.host_ports().find_map(|port| {
            let holder = self
                .others
                .iter()
                .find(|other| other.spec.host_ports().any(|held| clash(port, held)))?;
            // Its name is not for the users of another namespace.
            let holder = Some(&holder.metadata).filter(|meta| meta.namespace == pod.metadata.namespace);
            let holder = holder.map_or("of another namespace", |meta| &meta.name);
            Some(format!(
                "port {} of the node belongs to the pod {holder}",
                port.host_port
            ))
        })
    }

    /// Reason and words for the first of the `checked` resources that is short.
    fn shortage(
        &self,
        pod: &Pod,
        others: &[&Pod],
        checked: impl Fn(&str) -> bool,
    ) -> Option<(String, String)> {
        let requests = |pod: &Pod| {
            let mut requests = pod.requests();
            requests.insert("pods".to_owned(), Quantity::from_units(1));
            requests
        };
        let held: Vec<_> = others.iter().map(|other| requests(other)).collect();
        requests(pod).into_iter().find_map(|(name, requested)| {
            let amounts = held.iter().filter_map(|held| held.get(&name));
            let used = amounts.fold(Quantity::default(), |sum, amount| sum + *amount);
            let capacity = self.node.status.allocatable.get(&name).copied().unwrap_or_default();
            let is_short = !requested.is_zero() && used + requested > capacity;
            (is_short && checked(&name) && !(self.is_device)(&name)).then(|| {
                let why = format!("the node has not enough {name}: requested: {requested}, used: {used}, capacity: {capacity}");
                (format!("OutOf{name}"), why)
            })
        })
    }
}

fn clash(one: &ContainerPort, other: &ContainerPort) -> bool {
    let is_any = |port: &ContainerPort| matches!(port.host_ip.as_str(), "" | "0.0.0.0");
    (one.host_port, one.protocol) == (other.host_port, other.protocol)
        && (one.host_ip == other.host_ip || is_any(one) || is_any(other))
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use serde_json::{Value, json};
    use skep_api::ConditionStatus;

    use super::*;

    fn pod(container: &Value, mut spec: Value) -> Pod {
        spec["containers"] = json!([container]);
        serde_json::from_value(json!({ "metadata": { "name": "first" }, "spec": spec })).unwrap()
    }

    fn requesting(resource: &str, amount: &str) -> Pod {
        pod(
            &json!({ "resources": { "requests": { resource: amount } } }),
            json!({}),
        )
    }

    fn listens(address: &str, protocol: &str) -> Pod {
        pod(
            &json!({ "ports": [{ "hostPort": 80, "hostIP": address, "protocol": protocol }] }),
            json!({}),
        )
    }

    fn describe(check: impl Fn(&NodeFit<'_>) -> Vec<Option<Obstacle>>) -> String {
        let node = skep_test_kit::node("n1")
            .resource("example.com/seat", "2")
            .build();
        let others = [requesting("cpu", "3"), listens("127.0.0.1", "TCP")];
        let fit = NodeFit {
            node: &node,
            others: others.iter().collect(),
            unsafe_sysctls: &["net.core.*".to_owned()],
            is_device: &|name| name == "nvidia.com/gpu",
        };
        let line = |why: Option<Obstacle>| {
            why.map_or("fits\n".to_owned(), |why| {
                format!("{}: {}\n", why.reason, why.message)
            })
        };
        check(&fit).into_iter().map(line).collect()
    }

    #[test]
    fn a_pod_that_was_not_scheduled_is_checked_by_the_node() {
        let scheduled = |mut pod: Pod| {
            pod.status
                .conditions
                .push(Condition::new("PodScheduled", ConditionStatus::True, "", ""));
            pod
        };
        let setting = |name: &str| {
            pod(
                &json!({}),
                json!({ "securityContext": { "sysctls": [{ "name": name }] } }),
            )
        };
        let mut foreign = scheduled(requesting("cpu", "2"));
        foreign.spec.scheduler_name = "other".to_owned();
        let pods = [
            requesting("cpu", "1"),
            requesting("cpu", "2"),
            scheduled(requesting("cpu", "2")),
            requesting("example.com/seat", "2"),
            scheduled(requesting("example.com/gone", "1")),
            requesting("nvidia.com/gpu", "1"),
            listens("", "TCP"),
            listens("", "UDP"),
            listens("192.0.2.1", "TCP"),
            pod(&json!({}), json!({ "nodeSelector": { "disk": "ssd" } })),
            scheduled(pod(&json!({}), json!({ "nodeSelector": { "disk": "ssd" } }))),
            setting("vm.max_map_count"),
            setting("kernel.msgmnb"),
            setting("net/core/somaxconn"),
            setting("kernel.shm_rmid_forced"),
            foreign,
            scheduled(requesting("cpu", "5")),
        ];
        expect![[r"
            fits
            OutOfcpu: Pod was rejected: the node has not enough cpu: requested: 2, used: 3, capacity: 4
            fits
            fits
            OutOfexample.com/gone: Pod was rejected: the node has not enough example.com/gone: requested: 1, used: 0, capacity: 0
            fits
            NodePorts: Pod was rejected: port 80 of the node belongs to the pod first
            fits
            fits
            NodeAffinity: Pod was rejected: its nodeSelector or node affinity does not select this node
            NodeAffinity: Pod was rejected: its nodeSelector or node affinity does not select this node
            SysctlForbidden: Pod was rejected: the sysctl vm.max_map_count would be set for the whole node
            SysctlForbidden: Pod was rejected: the sysctl kernel.msgmnb is not among the node's --allowed-unsafe-sysctls
            fits
            fits
            OutOfcpu: Pod was rejected: the node has not enough cpu: requested: 2, used: 3, capacity: 4
            OutOfcpu: Pod was rejected: the node has not enough cpu: requested: 5, used: 0, capacity: 4
        "]]
        .assert_eq(&describe(|fit| pods.iter().map(|pod| fit.rejection(pod)).collect()));
    }

    #[test]
    fn a_resize_waits_for_resources_unless_it_shrinks() {
        let resizes = [("500m", "1"), ("1", "2"), ("1", "5"), ("3", "2")];
        let check = |fit: &NodeFit<'_>| {
            resizes
                .map(|(from, to)| fit.resize_obstacle(&requesting("cpu", from), &requesting("cpu", to)))
                .into()
        };
        expect![[r"
            fits
            Deferred: the node has not enough cpu: requested: 2, used: 3, capacity: 4
            Infeasible: the node has not enough cpu: requested: 5, used: 0, capacity: 4
            fits
        "]]
        .assert_eq(&describe(check));
    }
}
