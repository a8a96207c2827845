//! Convergence: after the failures, exactly the desired pods run, and no pod, container or address is left over.

use std::collections::{BTreeMap, BTreeSet};

use skep_agent_node::spec::label;
use skep_agent_runtime::{Container, RunState};
use skep_api::{Deployment, Node, NodeCondition, NodeConditionType, Pod};

/// The state according to the servers, and to the engines.
pub(in crate::cluster) struct ObservedState {
    /// The servers' addresses by name.
    pub(in crate::cluster) servers: BTreeMap<String, String>,
    pub(in crate::cluster) deployments: Vec<Deployment>,
    pub(in crate::cluster) nodes: Vec<Node>,
    pub(in crate::cluster) pods: Vec<Pod>,
    pub(in crate::cluster) engines: BTreeMap<String, Vec<Container>>,
}

impl ObservedState {
    /// The first difference from the desired state; `None` if there is none.
    pub(in crate::cluster) fn divergence(
        &self,
        servers: &BTreeMap<String, String>,
        wanted: &BTreeMap<String, i32>,
        singles: &BTreeSet<String>,
    ) -> Option<String> {
        self.server_divergence(servers)
            .or_else(|| self.node_divergence())
            .or_else(|| self.deployment_divergence(wanted))
            .or_else(|| self.pod_divergence(wanted, singles))
            .or_else(|| self.engine_divergence())
            .or_else(|| self.address_divergence())
    }

    fn server_divergence(&self, wanted: &BTreeMap<String, String>) -> Option<String> {
        (self.servers != *wanted).then(|| format!("the servers are {wanted:?}, and know {:?}", self.servers))
    }

    fn node_divergence(&self) -> Option<String> {
        let divergence = |node: &&Node| {
            !NodeCondition::is_true(&node.status.conditions, NodeConditionType::Ready)
                || !node.spec.taints.is_empty()
        };
        if let Some(node) = self.nodes.iter().find(divergence) {
            let name = &node.metadata.name;
            let taints = &node.spec.taints;
            return Some(format!("node {name} is not ready: {taints:?}"));
        }
        let known: BTreeSet<&str> = self
            .nodes
            .iter()
            .map(|node| node.metadata.name.as_str())
            .collect();
        let unknown = self.engines.keys().find(|name| !known.contains(name.as_str()))?;
        Some(format!("node {unknown} has not joined"))
    }

    fn deployment_divergence(&self, wanted: &BTreeMap<String, i32>) -> Option<String> {
        let found: BTreeMap<&str, &Deployment> = self
            .deployments
            .iter()
            .map(|found| (found.metadata.name.as_str(), found))
            .collect();
        let missing = wanted.keys().find(|name| !found.contains_key(name.as_str()));
        if let Some(missing) = missing {
            return Some(format!("there is no deployment {missing}"));
        }
        found.values().find_map(|deployment| {
            let name = &deployment.metadata.name;
            let status = &deployment.status;
            let replicas = wanted.get(name).copied().unwrap_or(0);
            let ready_pod = status.ready_replicas == replicas
                && status.updated_replicas == replicas
                && status.replicas == replicas
                && status.observed_generation == deployment.metadata.generation;
            (!ready_pod)
                .then(|| format!("deployment {name} is to have {replicas} replicas, and is at {status:?}"))
        })
    }

    fn pod_divergence(&self, wanted: &BTreeMap<String, i32>, singles: &BTreeSet<String>) -> Option<String> {
        let count = usize::try_from(wanted.values().sum::<i32>()).unwrap_or(0) + singles.len();
        let unwell = self
            .pods
            .iter()
            .find(|pod| !pod.is_ready() || pod.metadata.is_deleting());
        if let Some(pod) = unwell {
            return Some(format!(
                "pod {} on {} is not well: {:?}",
                pod.metadata.name, pod.spec.node_name, pod.status.phase
            ));
        }
        let names: BTreeSet<&str> = self.pods.iter().map(|pod| pod.metadata.name.as_str()).collect();
        if let Some(single) = singles.iter().find(|single| !names.contains(single.as_str())) {
            return Some(format!("pod {single} is missing"));
        }
        (self.pods.len() != count).then(|| format!("{} pods, {count} are wanted: {names:?}", self.pods.len()))
    }

    fn engine_divergence(&self) -> Option<String> {
        for (node, containers) in &self.engines {
            let uids = |of: &dyn Fn(&Container) -> bool| -> BTreeSet<String> {
                let ours = containers.iter().filter(|container| of(container));
                ours.filter_map(|container| container.labels.get(label::POD_UID).cloned())
                    .collect()
            };
            let running = uids(&|container| matches!(container.state, RunState::Running { .. }));
            let bound: BTreeSet<String> = self
                .pods
                .iter()
                .filter(|pod| pod.spec.node_name == *node)
                .map(|pod| pod.metadata.uid.clone())
                .collect();
            if running != bound {
                return Some(format!("node {node} is to run {bound:?}, and runs {running:?}"));
            }
            let all = uids(&|_| true);
            if all != bound {
                return Some(format!(
                    "node {node} keeps containers of {all:?}, and runs {bound:?}"
                ));
            }
        }
        None
    }

    fn address_divergence(&self) -> Option<String> {
        let mut seen = BTreeMap::new();
        for pod in &self.pods {
            let name = &pod.metadata.name;
            let address = &pod.status.pod_ip;
            if let Some(other) = seen.insert(address, name) {
                return Some(format!(
                    "pods {other} and {name} have the address {address:?} both"
                ));
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use skep_api::TaintEffect;
    use skep_test_kit::{deployment, node, pod};

    use super::*;

    fn names<V>(of: impl IntoIterator<Item = (&'static str, V)>) -> BTreeMap<String, V> {
        of.into_iter()
            .map(|(name, value)| (name.to_owned(), value))
            .collect()
    }

    fn at(address: &str) -> BTreeMap<String, String> {
        names([("s1", address.to_owned())])
    }

    fn ready_pod(name: &str, address: &str) -> Pod {
        let mut pod = pod(name).uid(name).node("n1").ready().build();
        address.clone_into(&mut pod.status.pod_ip);
        pod
    }

    fn container(uid: &str, state: RunState) -> Container {
        Container {
            id: uid.to_owned(),
            name: uid.to_owned(),
            labels: names([(label::POD_UID, uid.to_owned())]),
            state,
            ..Container::default()
        }
    }

    fn runs() -> RunState {
        RunState::Running {
            started: skep_test_kit::start(),
        }
    }

    /// A deployment `web` with one replica, and the pod `solo`.
    fn observed() -> ObservedState {
        let mut web = deployment("web", 1).build();
        web.status.ready_replicas = 1;
        web.status.updated_replicas = 1;
        web.status.replicas = 1;
        web.status.observed_generation = web.metadata.generation;
        ObservedState {
            servers: at("10.0.0.1:7443"),
            deployments: vec![web],
            nodes: vec![node("n1").build()],
            pods: vec![ready_pod("web-1", "10.1.0.1"), ready_pod("solo", "10.1.0.2")],
            engines: names([("n1", vec![container("web-1", runs()), container("solo", runs())])]),
        }
    }

    /// The difference that a change causes.
    fn divergence(change: impl FnOnce(&mut ObservedState)) -> Option<String> {
        let mut observed = observed();
        change(&mut observed);
        let singles = BTreeSet::from(["solo".to_owned()]);
        observed.divergence(&at("10.0.0.1:7443"), &names([("web", 1)]), &singles)
    }

    #[test]
    fn the_desired_state_has_no_divergence() {
        assert_eq!(divergence(|_| {}), None);
    }

    #[test]
    fn every_divergence_is_noticed() {
        type Damage = fn(&mut ObservedState);
        let damages: [(&str, Damage); 12] = [
            ("the servers are", |observed| {
                observed.servers = at("10.0.1.1:7443");
            }),
            ("node n1 is not ready", |observed| {
                observed.nodes = vec![node("n1").not_ready().build()];
            }),
            ("node n1 is not ready", |observed| {
                let lost = node("n1").taint("lost", "", TaintEffect::NoExecute);
                observed.nodes = vec![lost.build()];
            }),
            ("node n2 has not joined", |observed| {
                observed.engines.insert("n2".to_owned(), Vec::new());
            }),
            ("there is no deployment web", |observed| {
                observed.deployments.clear();
            }),
            ("deployment web is to have 1 replicas", |observed| {
                observed.deployments[0].status.ready_replicas = 0;
            }),
            ("pod solo on n1 is not well", |observed| {
                observed.pods[1] = pod("solo").uid("solo").node("n1").running().build();
            }),
            ("pod solo is missing", |observed| drop(observed.pods.pop())),
            ("3 pods, 2 are wanted", |observed| {
                observed.pods.push(ready_pod("web-2", "10.1.0.3"));
            }),
            ("node n1 is to run", |observed| {
                let containers = observed.engines.get_mut("n1").unwrap();
                containers.pop();
            }),
            ("node n1 keeps containers of", |observed| {
                let containers = observed.engines.get_mut("n1").unwrap();
                containers.push(container("gone", RunState::Created));
            }),
            ("have the address \"10.1.0.1\" both", |observed| {
                observed.pods[1] = ready_pod("solo", "10.1.0.1");
            }),
        ];
        for (words, damage) in damages {
            let message = divergence(damage).unwrap_or_default();
            assert!(message.contains(words), "{words}: {message:?}");
        }
    }
}
