//! Which pod gets which second interface, and who may ask for one.

use std::collections::BTreeSet;

use skep_admission::{
    older_agents,
    privileges::{Request, check},
};
use skep_api::{Deployment, Namespace, Node, Object, Pod, admit::Validation, yaml};
use skep_controllers::status_warnings;
use skep_net_plan::attachment::{Assignment, NETWORKS};
use skep_state::{Propagation, State};
use skep_test_kit::{namespace, pod};

use crate::sim::{Sim, manifest};

const RANGE: &str = r#"{"type": "whereabouts", "range": "192.0.2.10-192.0.2.12/24"}"#;
const FIXED: &str = r#"{"type": "static", "addresses": [{"address": "192.0.2.10/24"}]}"#;

fn definition(sim: &Sim, namespace: &str, ipam: &str) -> Object {
    let text = format!(
        r#"{{apiVersion: k8s.cni.cncf.io/v1, kind: NetworkAttachmentDefinition, metadata: {{name: plant, namespace: {namespace}}},
  spec: {{config: '{{"type": "macvlan", "master": "eth1", "ipam": {ipam}}}'}}}}"#
    );
    sim.state
        .decode(yaml::documents(&text).unwrap().remove(0), Validation::Strict)
        .unwrap()
        .object
}

fn deploy(sim: &mut Sim, kind: &str, fields: &str, networks: &str) {
    sim.create(manifest(&format!(
        "{{apiVersion: apps/v1, kind: {kind}, metadata: {{name: web}}, spec: {{{fields} selector: {{matchLabels: {{app: web}}}},
  template: {{metadata: {{labels: {{app: web}}, annotations: {{{NETWORKS}: {networks}}}}}, spec: {{containers: [{{name: a, image: a}}]}}}}}}}}"
    )));
    sim.advance(60);
}

fn cluster(ipam: &str, kind: &str, fields: &str) -> Sim {
    let mut sim = Sim::new();
    sim.create(definition(&sim, "default", ipam));
    deploy(&mut sim, kind, fields, "plant");
    sim
}

/// The IP and MAC addresses that pods hold, sorted.
fn held(state: &State) -> Vec<String> {
    let pods = state.list::<Pod>(None).filter(|pod| !pod.is_terminal());
    let attachments = pods.filter_map(Assignment::confirmed).flatten();
    let mut all = Vec::from_iter(
        attachments.flat_map(|one| [one.addressing.addresses[0].ip.to_string(), one.mac.to_string()]),
    );
    all.sort();
    all
}

fn warnings(sim: &Sim) -> String {
    status_warnings(&sim.state).join("\n")
}

fn grant(sim: &mut Sim) {
    sim.edit::<Namespace>("default", |namespace| {
        namespace
            .metadata
            .annotations
            .insert("skep.io/allow-interfaces".to_owned(), "eth1".to_owned());
    });
    sim.advance(10);
}

#[test]
fn replicas_hand_their_addresses_on_and_never_share_one() {
    let mut sim = cluster(RANGE, "Deployment", "replicas: 3,");
    let before = held(&sim.state);
    assert_eq!(before.len(), 6);
    sim.invariant = Some(Box::new(|state| {
        assert_eq!(BTreeSet::from_iter(held(state)).len(), held(state).len());
    }));
    let name = sim.pods()[1].metadata.name.clone();
    sim.delete::<Pod>(&name, Propagation::Background);
    sim.advance(60);
    assert_eq!(held(&sim.state), before);
    sim.edit::<Deployment>("web", |web| {
        "b".clone_into(&mut web.spec.template.spec.containers[0].image);
    });
    sim.advance(300);
    assert!(sim.pods().iter().all(|pod| pod.spec.containers[0].image == "b"));
    assert_eq!(held(&sim.state), before);
    sim.edit::<Deployment>("web", |web| web.spec.replicas = 4);
    sim.advance(60);
    assert!(warnings(&sim).contains("all addresses of its range are in use"));
}

#[test]
fn a_lost_node_does_not_keep_an_address() {
    let mut sim = cluster(FIXED, "Deployment", "");
    let first = sim.pods()[0].clone();
    sim.kubelet.dead.insert(first.spec.node_name.clone());
    sim.advance(900);
    let second = sim
        .pods()
        .into_iter()
        .find(|pod| pod.spec.node_name != first.spec.node_name)
        .unwrap();
    assert_eq!(
        Assignment::confirmed(second).unwrap(),
        Assignment::confirmed(&first).unwrap()
    );
}

#[test]
fn only_a_daemon_set_has_one_address_on_several_nodes() {
    assert_eq!(held(&cluster(FIXED, "DaemonSet", "").state).len(), 6);
    let sim = cluster(FIXED, "Deployment", "replicas: 2,");
    assert_eq!(held(&sim.state).len(), 2);
    assert!(
        warnings(&sim).contains("address 192.0.2.10 on network default/plant is in use by pod default/web-")
    );
}

#[test]
fn a_user_needs_a_grant_to_define_a_network_or_to_use_that_of_another_namespace() {
    let mut sim = Sim::new();
    sim.create(namespace("other"));
    sim.create(definition(&sim, "other", RANGE));
    deploy(&mut sim, "Deployment", "", "other/plant");
    let user = Request {
        is_administrator: false,
        api_ports: &[],
    };
    let [old, new] = [FIXED, RANGE].map(|ipam| definition(&sim, "default", ipam));
    let remedy = "`eth1` in the annotation skep.io/allow-interfaces of namespace default";
    assert!(held(&sim.state).is_empty() && warnings(&sim).contains(remedy));
    for live in [None, Some(&old)] {
        assert!(
            check(&sim.state, user, live, &new).unwrap_err()[0]
                .message
                .contains(remedy)
        );
    }
    grant(&mut sim);
    assert_eq!(check(&sim.state, user, None, &new), Ok(Vec::new()));
    assert_eq!(held(&sim.state).len(), 2);
}

#[test]
fn no_agent_gets_an_assignment_that_it_would_ignore_or_that_a_user_has_written() {
    let mut sim = cluster(FIXED, "Deployment", "");
    let assigned = sim.pods()[0].clone();
    assert_eq!(older_agents::obstacle(&sim.state, &assigned), None);
    let mut copy = pod("copy").node("a").build();
    Assignment::of(&assigned).unwrap().write(&mut copy);
    assert!(older_agents::obstacle(&sim.state, &copy).is_some());
    skep_admission::pod(&sim.state, &mut copy).unwrap();
    assert_eq!(Assignment::of(&copy), None);
    sim.edit::<Node>(&assigned.spec.node_name, |node| {
        node.metadata
            .annotations
            .insert(older_agents::ANNOTATION.to_owned(), "21".to_owned());
    });
    assert!(
        older_agents::obstacle(&sim.state, &assigned)
            .unwrap()
            .contains("upgrade skep there")
    );
}
