//! Facts: what is kept of objects, how it is found, and what it takes.

use std::net::IpAddr;

use serde_json::json;
use skep_api::{Kind, Namespace, Object, ObjectKey, Service};
use skep_net_plan::facts::{Facts, reduced};

fn object(value: serde_json::Value) -> Object {
    Object::from_value(value).unwrap()
}

fn service(name: &str, ip: &str) -> Object {
    object(json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": name, "namespace": "shop", "labels": {"a": "b"}},
        "spec": {"clusterIP": ip, "clusterIPs": [ip], "selector": {"app": name}, "ports": [{"port": 80}]},
    }))
}

fn slice(name: &str, service: &str, addresses: &[&str]) -> Object {
    let endpoints: Vec<_> = addresses
        .iter()
        .map(|address| json!({"addresses": [address], "nodeName": "a", "zone": "z", "conditions": {"ready": true}}))
        .collect();
    object(json!({
        "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
        "metadata": {"name": name, "namespace": "shop", "labels": {"kubernetes.io/service-name": service}},
        "endpoints": endpoints, "ports": [{"port": 8080}],
    }))
}

fn pod(name: &str, ip: &str, phase: &str) -> Object {
    object(json!({
        "apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "namespace": "shop", "labels": {"app": "web"}},
        "spec": {"nodeName": "a", "containers": [{"name": "c", "image": "i", "ports": [
            {"name": "http", "containerPort": 8080, "hostPort": 80}, {"containerPort": 9}]}]},
        "status": {"phase": phase, "podIP": ip},
    }))
}

fn ip(text: &str) -> IpAddr {
    text.parse().unwrap()
}

fn shop(name: &str) -> ObjectKey {
    ObjectKey::new("shop", name)
}

#[test]
fn objects_are_found_by_name_and_by_address() {
    let mut facts = Facts::default();
    let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}});
    for object in [
        object(namespace),
        service("web", "10.96.0.20"),
        slice("web-1", "web", &["10.64.0.2", "10.64.0.3"]),
        slice("web-2", "web", &["10.64.0.3"]),
        pod("web-a", "10.64.0.2", "Running"),
    ] {
        facts.set(&object);
    }
    assert!(facts.has_namespace("shop") && !facts.has_namespace("other"));
    assert_eq!(facts.service_at(ip("10.96.0.20")), Some(&shop("web")));
    assert_eq!(facts.service_at(ip("10.96.0.21")), None);
    assert_eq!(facts.slices(&shop("web")).len(), 2);
    assert_eq!(facts.pod_at(ip("10.64.0.2")).unwrap().0, &shop("web-a"));
    assert!(facts.pod_at(ip("10.64.0.1")).is_none());

    facts.remove(Kind::EndpointSlice, &shop("web-1"));
    let with = |address| facts.services_with(ip(address)).count();
    assert_eq!(
        (with("10.64.0.2"), with("10.64.0.3")),
        (0, 1),
        "one moved to the other slice"
    );
}

#[test]
fn a_changed_address_replaces_the_old_one() {
    let mut facts = Facts::default();
    facts.set(&service("web", "10.96.0.20"));
    facts.set(&service("web", "10.96.0.21"));
    assert_eq!(facts.service_at(ip("10.96.0.20")), None);
    assert_eq!(facts.service_at(ip("10.96.0.21")), Some(&shop("web")));
    facts.remove(Kind::Service, &shop("web"));
    assert_eq!(facts.service_at(ip("10.96.0.21")), None);
    assert!(facts.get::<Service>(&shop("web")).is_none());
}

#[test]
fn an_ended_pod_has_no_address_any_more() {
    let mut facts = Facts::default();
    facts.set(&pod("a", "10.64.0.2", "Running"));
    facts.set(&pod("a", "10.64.0.2", "Succeeded"));
    facts.set(&pod("b", "10.64.0.2", "Running"));
    assert_eq!(facts.pod_at(ip("10.64.0.2")).unwrap().0, &shop("b"));
    assert_eq!(facts.pod(&shop("a")).unwrap().address, None);
}

#[test]
fn a_snapshot_removes_what_it_does_not_name() {
    let mut facts = Facts::default();
    facts.set(&service("old", "10.96.0.20"));
    facts.set(&pod("old", "10.64.0.2", "Running"));
    facts.set(&slice("old", "old", &["10.64.0.2"]));
    assert!(!facts.is_complete());
    facts.begin_snapshot();
    facts.set(&service("new", "10.96.0.21"));
    assert!(
        facts.get::<Service>(&shop("old")).is_some(),
        "until the snapshot is whole"
    );
    facts.end_snapshot();
    assert!(facts.is_complete());
    assert_eq!(
        facts.objects().map(|object| object.key()).collect::<Vec<_>>(),
        [shop("new")]
    );
}

#[test]
fn stored_facts_equal_the_reduced_objects() {
    let mut facts = Facts::default();
    let all = [
        service("web", "10.96.0.20"),
        slice("web-1", "web", &["10.64.0.2"]),
        pod("web-a", "10.64.0.2", "Running"),
    ];
    all.iter().for_each(|object| facts.set(object));
    let reduced: Vec<_> = all.iter().map(|object| reduced(object).unwrap()).collect();
    assert_eq!(facts.objects().collect::<Vec<_>>(), reduced);
    let twice: Vec<_> = reduced
        .iter()
        .map(|object| skep_net_plan::facts::reduced(object).unwrap())
        .collect();
    assert_eq!(twice, reduced);
}

#[test]
fn a_namespace_has_its_name_as_a_label() {
    let mut facts = Facts::default();
    facts.set(&object(
        json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}}),
    ));
    let namespace = facts.get::<Namespace>(&ObjectKey::cluster("shop")).unwrap();
    assert_eq!(namespace.metadata.labels["kubernetes.io/metadata.name"], "shop");
}

#[test]
fn objects_that_the_network_does_not_need_are_left_out() {
    let map = |namespace, labels| json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "m", "namespace": namespace, "labels": labels}});
    let challenge = json!({"skep.io/acme-challenge": "x"});
    assert!(reduced(&object(map("kube-system", json!({})))).is_none());
    assert!(reduced(&object(map("shop", challenge.clone()))).is_none());
    assert!(reduced(&object(map("kube-system", challenge))).is_some());
    let secret = |kind| json!({"apiVersion": "v1", "kind": "Secret", "type": kind, "metadata": {"name": "s", "namespace": "shop"}});
    assert!(reduced(&object(secret("Opaque"))).is_none());
    assert!(reduced(&object(secret("kubernetes.io/tls"))).is_some());
}

#[test]
fn a_slice_comes_back_with_the_share_of_its_canary() {
    let mut slice = skep_api::EndpointSlice::default();
    let meta = &mut slice.metadata;
    meta.labels
        .insert(skep_api::EndpointSlice::SERVICE_NAME.to_owned(), "web".to_owned());
    meta.annotations.insert(
        skep_api::rollout::TrafficShare::ANNOTATION.to_owned(),
        "a share".to_owned(),
    );
    let mut facts = Facts::default();
    facts.set(&slice.clone().into());
    assert_eq!(facts.objects().next().unwrap().meta(), &slice.metadata);
}
