//! Connections that a change would cut.

use std::collections::BTreeSet;

use expect_test::{Expect, expect};
use serde_json::{Value, json};
use skep_api::{Object, ObjectKey};
use skep_net_plan::{
    facts::{Facts, Pod},
    reach::{Cuts, Group, cuts},
};

use crate::cluster::{TCP, object, pod};

/// The most cuts to list.
const MOST: usize = 100;

fn facts(objects: &[&Object]) -> Facts {
    let mut facts = Facts::default();
    let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}});
    facts.set(&object(namespace));
    objects.iter().for_each(|object| facts.set(object));
    facts
}

fn policy(name: &str, spec: Value) -> Object {
    object(json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy",
        "metadata": {"name": name, "namespace": "shop"}, "spec": spec}))
}

/// Two pods `web`, and `db` at port 5432 and 9187.
fn shop() -> Vec<Group> {
    let group = |name: &str, address: &str, ports: &[u16]| {
        let Object::Pod(pod) = pod(name, "a", address, json!({"app": name})) else {
            unreachable!("it is a pod");
        };
        let pod = Pod::of(&pod);
        Group {
            key: ObjectKey::new("shop", name),
            before: pod.clone(),
            after: pod,
            ports: ports.iter().map(|port| (TCP, *port)).collect::<BTreeSet<_>>(),
            has_several: name == "web",
        }
    };
    vec![
        group("web", "10.64.1.2", &[]),
        group("db", "10.64.1.3", &[5432, 9187]),
    ]
}

fn check(before: &[&Object], after: &[&Object], groups: &[Group], expected: &Expect) {
    let name = |index: Option<usize>| index.map_or("outside", |index| groups[index].key.name.as_str());
    let found = cuts(&facts(before), &facts(after), groups, MOST);
    assert!(!found.has_more);
    let lines = found.found.iter().map(|cut| {
        let port = cut
            .port
            .map_or_else(|| "every port".to_owned(), |(_, port)| port.to_string());
        let why: Vec<String> = cut.why.iter().map(ToString::to_string).collect();
        format!(
            "{} to {} at {port}: {}\n",
            name(cut.from),
            name(cut.to),
            why.join(", ")
        )
    });
    expected.assert_eq(&lines.collect::<String>());
}

#[test]
fn only_a_new_default_deny_cuts_every_port() {
    let deny = policy("deny", json!({"podSelector": {}}));
    check(
        &[],
        &[&deny],
        &shop(),
        &expect![[r#"
            web to web at every port: NetworkPolicy shop/deny
            db to web at every port: NetworkPolicy shop/deny
            outside to web at every port: NetworkPolicy shop/deny
            web to db at every port: NetworkPolicy shop/deny
            outside to db at every port: NetworkPolicy shop/deny
        "#]],
    );
    check(&[&deny], &[&deny], &shop(), &expect![""]);
    check(&[&deny], &[], &shop(), &expect![""]);
}

#[test]
fn what_a_policy_no_longer_allows_is_named_by_port() {
    let db = policy(
        "db",
        json!({"podSelector": {"matchLabels": {"app": "db"}}, "ingress": [
            {"from": [{"podSelector": {"matchLabels": {"app": "web"}}}], "ports": [{"port": 5432}]}]}),
    );
    check(
        &[],
        &[&db],
        &shop(),
        &expect![[r#"
            web to db at 9187: NetworkPolicy shop/db
            outside to db at every port: NetworkPolicy shop/db
        "#]],
    );
    // Without policyTypes, it restricts connections to the pods as well.
    let egress = policy(
        "egress",
        json!({"podSelector": {"matchLabels": {"app": "web"}}, "egress": [{"ports": [{"port": 5432}]}]}),
    );
    check(
        &[&db],
        &[&egress],
        &shop(),
        &expect![[r#"
            web to web at every port: NetworkPolicy shop/egress
            db to web at every port: NetworkPolicy shop/egress
            outside to web at every port: NetworkPolicy shop/egress
        "#]],
    );
}

#[test]
fn a_new_label_may_cut_connections_as_well() {
    let db = policy(
        "db",
        json!({"podSelector": {"matchLabels": {"app": "db"}}, "ingress": [
            {"from": [{"podSelector": {"matchLabels": {"app": "web"}}}]}]}),
    );
    let mut groups = shop();
    let Object::Pod(renamed) = pod("web", "a", "10.64.1.2", json!({"app": "front"})) else {
        unreachable!("it is a pod");
    };
    groups[0].after = Pod::of(&renamed);
    check(
        &[&db],
        &[&db],
        &groups,
        &expect![[r#"
            web to db at every port: NetworkPolicy shop/db
        "#]],
    );
}

#[test]
fn the_list_of_cuts_respects_its_limit() {
    let deny = policy("deny", json!({"podSelector": {}}));
    let found = cuts(&facts(&[]), &facts(&[&deny]), &shop(), 2);
    assert_eq!((found.found.len(), found.has_more), (2, true));
}

#[test]
fn many_workloads_are_compared_quickly() {
    const WORKLOADS: u16 = 500;
    let groups = (0..WORKLOADS).map(|number| {
        let [high, low] = number.to_be_bytes();
        let name = format!("app-{number}");
        let address = format!("10.64.{high}.{low}");
        let Object::Pod(pod) = pod(&name, "a", &address, json!({"app": name})) else {
            unreachable!("it is a pod");
        };
        let pod = Pod::of(&pod);
        Group {
            key: ObjectKey::new("shop", name),
            before: pod.clone(),
            after: pod,
            ports: [(TCP, 8080)].into(),
            has_several: true,
        }
    });
    let groups: Vec<Group> = groups.collect();
    // Restricts everybody and takes nothing away: each is compared with each.
    let all = json!([{"from": [{"podSelector": {"matchExpressions": [{"key": "app", "operator": "Exists"}]}}, {"ipBlock": {"cidr": "0.0.0.0/0"}}]}]);
    let open = policy("open", json!({"podSelector": {}, "ingress": all}));
    let start = std::time::Instant::now();
    assert_eq!(
        cuts(&facts(&[]), &facts(&[&open]), &groups, MOST),
        Cuts::default()
    );
    println!("{WORKLOADS} workloads: {:?}", start.elapsed());
}
