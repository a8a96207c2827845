//! Every pod connects to every other one under many network policies, with real packets: what comes through is what the definition
//! says.

#[path = "../../../../net-plan/tests/it/definition.rs"]
mod definition;
mod policies;
mod testbed;

use std::collections::BTreeSet;

use serde_json::json;
use skep_api::{NetworkPolicy, Object, Protocol, yaml};

use self::{
    definition::World,
    policies::SPECS,
    testbed::{Connection, PORTS, Testbed},
};
use crate::support::isolated;

fn policy(namespace: &str, spec: usize) -> NetworkPolicy {
    let document = json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy",
        "metadata": {"name": format!("policy-{spec}"), "namespace": namespace},
        "spec": yaml::documents(SPECS[spec]).unwrap().remove(0),
    });
    match Object::from_value(document).unwrap() {
        Object::NetworkPolicy(policy) => *policy,
        other => panic!("not a policy: {other:?}"),
    }
}

fn defined(testbed: &Testbed, policies: &[NetworkPolicy]) -> BTreeSet<Connection> {
    let world = World {
        namespaces: &testbed.namespaces,
        policies: policies.iter().collect(),
    };
    let mut allowed = BTreeSet::new();
    for (one, from) in testbed.pods.iter().enumerate() {
        for (other, to) in testbed.pods.iter().enumerate().filter(|(other, _)| *other != one) {
            for (protocol, port) in [Protocol::Tcp, Protocol::Udp]
                .into_iter()
                .flat_map(|protocol| PORTS.map(|port| (protocol, port)))
            {
                let connection = definition::Connection {
                    from,
                    to,
                    protocol,
                    port,
                };
                if world.may_leave(connection) && world.may_arrive(connection) {
                    allowed.insert((one, other, protocol, port));
                }
            }
        }
    }
    allowed
}

/// Sets one group of policies after the other, and compares.
async fn compare(groups: impl IntoIterator<Item = Vec<NetworkPolicy>>) {
    let mut testbed = Testbed::new();
    let mut before = Vec::new();
    let mut compared = 0;
    for policies in groups {
        testbed.set_policies(&before, &policies);
        let expected = defined(&testbed, &policies);
        let seen = testbed.connections(&expected).await;
        let name = |(from, to, protocol, port): &Connection| {
            let pod = |index: usize| testbed.pods[index].metadata.key();
            format!("{} to {} at {port}/{protocol}", pod(*from), pod(*to))
        };
        let wrong: Vec<String> = expected.symmetric_difference(&seen).map(name).collect();
        let policies_in_yaml: Vec<_> = policies
            .iter()
            .map(|policy| serde_json::to_string(&policy).unwrap())
            .collect();
        assert!(
            wrong.is_empty(),
            "{policies_in_yaml:#?}\nnot as defined: {wrong:#?}"
        );
        compared += 1;
        before = policies;
    }
    println!("{compared} groups of policies are as defined");
}

#[test]
fn each_policy_agrees_with_the_definition() {
    let each = (0..SPECS.len()).map(|spec| vec![policy("x", spec)]);
    isolated(compare(std::iter::once(Vec::new()).chain(each)));
}

/// Takes minutes: a part of `./dev soak`.
#[test]
#[ignore = "the long proof"]
fn every_pair_of_policies_agrees_with_the_definition() {
    let pairs = (0..SPECS.len()).flat_map(|one| (0..SPECS.len()).map(move |other| (one, other)));
    isolated(compare(pairs.map(|(one, other)| {
        let namespace = if one < other { "x" } else { "y" };
        vec![policy("x", one), policy(namespace, other)]
    })));
}
