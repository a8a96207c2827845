//! The answers that depend on the pod of a stack that asks: names on its shared networks, and stable addresses.

use skep_api::{
    ObjectKey, Service,
    stack::{ALL_PORTS, BALANCED, NETWORK_LABEL, STABLE_ADDRESS, STACK},
};

use super::{Names, services::Addressing};
use crate::{facts::Pod, mesh};

#[derive(Clone, Copy, Debug)]
pub(super) struct StackClient<'a> {
    namespace: &'a str,
    pod: &'a Pod,
    gets_stable_addresses: bool,
}

impl<'a> Names<'a> {
    /// The names as this pod sees them.
    #[must_use]
    pub fn asked_by(self, namespace: &'a str, pod: &str) -> Self {
        let pod = self.facts.pod(&ObjectKey::new(namespace, pod));
        let client = pod
            .filter(|pod| pod.labels.contains_key(STACK))
            .map(|pod| StackClient {
                namespace,
                pod,
                // The proxies for mutual TLS know only the declared ports of a cluster IP.
                gets_stable_addresses: mesh::mode(self.facts, namespace).is_none(),
            });
        Self { client, ..self }
    }

    /// Answers with the pods behind stable addresses.
    pub(crate) fn without_stable_addresses(mut self) -> Self {
        if let Some(client) = &mut self.client {
            client.gets_stable_addresses = false;
        }
        self
    }

    /// The running service of another stack that has this name on one of the client's networks.
    pub(super) fn shared_service(self, namespace: &str, name: &str) -> Option<ObjectKey> {
        let client = self.client.filter(|client| client.namespace == namespace)?;
        let labels = client.pod.labels.keys();
        labels
            .filter_map(|label| label.strip_prefix(NETWORK_LABEL))
            .find_map(|network| {
                let is_on_it = |service: &Service| service.stack_networks().any(|own| own == network);
                self.facts
                    .namespaces_on(network)
                    .filter_map(|other| self.own_service(other, name))
                    .find(|key| {
                        self.facts.get(key).is_some_and(is_on_it) && !self.endpoints(key, None).is_empty()
                    })
            })
    }

    /// The Service whose cluster IP the client gets for this name of a headless Service. A pod gets its own address for its own
    /// name, since it may listen there.
    pub(super) fn stable_service(self, headless: &ObjectKey, name: &str) -> Option<ObjectKey> {
        let client = self.client.filter(|client| client.gets_stable_addresses)?;
        let annotation = |key, name| self.facts.get::<Service>(key)?.metadata.annotations.get(name);
        let key = ObjectKey::new(&headless.namespace, annotation(headless, STABLE_ADDRESS)?);
        let mut endpoints = self.endpoints(&key, None);
        if endpoints.is_empty() {
            // The slices of the two Services arrive one by one, and a client may keep the first answer for good.
            endpoints = self.endpoints(headless, None);
        }
        let is_wanted = match endpoints[..] {
            [] => false,
            [only] => Some(self.facts.ipv4_of(only.address)) != client.pod.address,
            _ => annotation(&key, ALL_PORTS)? == BALANCED,
        };
        let wants_pods = name.starts_with("tasks.") && headless.name != "tasks";
        let has_address = matches!(self.service(&key), Some(Addressing::Virtual(_)));
        (is_wanted && has_address && !wants_pods).then_some(key)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use skep_api::{
        Kind,
        stack::{COMPOSE_NAME, NETWORKS},
    };

    use super::*;
    use crate::{
        facts::Facts,
        names::{
            RecordType,
            testing::{settings, shop},
        },
    };

    const STABLE: &str = "10.96.7.7";

    /// The stack `wiki` with the service `app` on the network `edge`, and the pods `on` and `off` of the stack `proxy`.
    fn stacks(endpoints: &[&str], mode: &str) -> Facts {
        let mut facts = shop();
        let mut set = |object: Value| facts.set(&serde_json::from_value(object).unwrap());
        for (name, address, annotations) in [
            (
                "app",
                "None",
                json!({COMPOSE_NAME: "app,wiki-app-", NETWORKS: "edge", STABLE_ADDRESS: "app-vip"}),
            ),
            (
                "db",
                "None",
                json!({COMPOSE_NAME: "db", NETWORKS: "wiki_default"}),
            ),
            ("app-vip", STABLE, json!({ALL_PORTS: mode})),
        ] {
            let labels = json!({"kubernetes.io/service-name": name});
            let metadata =
                json!({"name": name, "namespace": "wiki", "annotations": annotations, "labels": labels});
            let endpoints: Value = endpoints
                .iter()
                .map(|address| json!({"addresses": [address]}))
                .collect();
            set(
                json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": {"clusterIP": address}}),
            );
            set(
                json!({"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "metadata": metadata,
                "addressType": "IPv4", "endpoints": endpoints}),
            );
        }
        for (stack, name, network, address) in [
            ("wiki", "app", "edge", "10.244.7.1"),
            ("proxy", "on", "edge", "10.244.7.8"),
            ("proxy", "off", "proxy_default", "10.244.7.9"),
        ] {
            let labels = json!({STACK: stack, format!("{NETWORK_LABEL}{network}"): "true"});
            let metadata = json!({"name": name, "namespace": stack, "labels": labels});
            set(
                json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "status": {"podIP": address}}),
            );
        }
        facts
    }

    fn resolve(facts: &Facts, stack: &str, pod: &str, name: &str) -> Vec<String> {
        let settings = settings();
        let names = Names::new(facts, &settings).asked_by(stack, pod);
        let searched = names.lookup(&format!("{name}.{stack}.svc.{}", settings.domain), RecordType::A);
        let [searched, absolute] = [
            searched.unwrap(),
            names.lookup_in_stack(stack, name, RecordType::A),
        ]
        .map(|answer| {
            let addresses = answer
                .unwrap_or_default()
                .records
                .into_iter()
                .map(|record| match record.data {
                    crate::names::Data::Address(address) => address.to_string(),
                    other => panic!("{other:?}"),
                });
            Vec::from_iter(addresses)
        });
        assert_eq!(searched, absolute);
        searched
    }

    #[test]
    fn names_hold_on_shared_networks_only() {
        let mut facts = stacks(&["10.244.7.1"], "true");
        for name in ["app", "wiki-app-1", "wiki_app"] {
            assert_eq!(resolve(&facts, "proxy", "on", name), [STABLE]);
        }
        assert!(resolve(&facts, "proxy", "on", "db").is_empty());
        assert!(resolve(&facts, "proxy", "off", "app").is_empty());
        facts.remove(Kind::Service, &ObjectKey::new("wiki", "app"));
        assert_eq!(facts.namespaces_on("edge").count(), 0);
    }

    #[test]
    fn the_stable_address_is_answered_before_its_own_endpoints_arrive() {
        let mut facts = stacks(&["10.244.7.1"], "true");
        facts.remove(Kind::EndpointSlice, &ObjectKey::new("wiki", "app-vip"));
        assert!(facts.slices(&ObjectKey::new("wiki", "app-vip")).is_empty());
        assert_eq!(resolve(&facts, "proxy", "on", "app"), [STABLE]);
        assert_eq!(resolve(&facts, "wiki", "app", "app"), ["10.244.7.1"]);
    }

    #[test]
    fn a_pod_its_tasks_and_replicas_under_compose_have_their_own_addresses() {
        let both = ["10.244.7.1", "10.244.7.2"];
        let single = stacks(&both[..1], "true");
        assert_eq!(resolve(&single, "wiki", "app", "app"), both[..1]);
        assert_eq!(resolve(&single, "proxy", "on", "tasks.app"), both[..1]);
        assert_eq!(resolve(&stacks(&both, "true"), "proxy", "on", "app"), both);
        assert_eq!(resolve(&stacks(&both, BALANCED), "proxy", "on", "app"), [STABLE]);
        assert!(resolve(&stacks(&[], "true"), "wiki", "app", "app").is_empty());
    }
}
