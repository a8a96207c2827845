//! Answers to the question who may connect to whom.

use expect_test::{Expect, expect};
use serde_json::json;
use skep_api::Object;
use skep_net_plan::{
    facts::Facts,
    names::{Names, ResolvConf},
    reach::{Client, Destination, Reachability, can_reach},
};

use crate::cluster::{node, object, pod, service, settings, slice};

fn shop() -> Facts {
    let policy = json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "web", "namespace": "shop"},
        "spec": {"podSelector": {"matchLabels": {"app": "web"}}, "ingress": [
            {"from": [{"podSelector": {"matchLabels": {"app": "none"}}}, {"podSelector": {"matchLabels": {"app": "client"}}}],
             "ports": [{"port": "http"}]}]}});
    let names = json!({
        "apiVersion": "skep.io/v1", "kind": "EgressPolicy", "metadata": {"name": "names", "namespace": "shop"},
        "spec": {"podSelector": {"matchLabels": {"app": "web"}}, "egress": [{"names": ["*.example.com"]}]}});
    let node_port = json!({"type": "NodePort", "ports": [{"name": "http", "port": 80, "nodePort": 30080}]});
    let mut endpoints = slice("web", &["10.64.1.2@a", "10.64.2.2@b"]);
    if let Object::EndpointSlice(slice) = &mut endpoints {
        slice.ports[0].name = Some("http".to_owned());
    }
    let objects = [
        object(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}})),
        node("a", "192.168.0.1", "10.64.1.0/24"),
        node("b", "192.168.0.2", "10.64.2.0/24"),
        pod("web", "a", "10.64.1.2", json!({"app": "web"})),
        pod("web-b", "b", "10.64.2.2", json!({"app": "web"})),
        pod("client", "b", "10.64.2.5", json!({"app": "client"})),
        service("web", node_port),
        endpoints,
        service("idle", json!({"clusterIP": "10.96.0.21"})),
        object(policy),
        object(names),
        service("open", json!({"clusterIP": "10.96.0.22"})),
        slice("open", &["10.64.2.5@b"]),
        ingress("web", "www.shop.test"),
        ingress("open", "*.shop.test"),
        ingress("idle", "idle.shop.test"),
    ];
    let mut facts = Facts::default();
    facts.begin_snapshot();
    objects.iter().for_each(|object| facts.set(object));
    facts.end_snapshot();
    facts
}

fn ingress(service: &str, host: &str) -> Object {
    let backend = json!({"service": {"name": service, "port": {"number": 80}}});
    object(json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"name": service, "namespace": "shop"},
        "spec": {"rules": [{"host": host, "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]}}]}}))
}

fn check(from: &str, to: &str, expected: &Expect) {
    let client = Client::parse(from, "shop");
    let destination = Destination::parse(to, "shop");
    let facts = shop();
    let client = client.unwrap();
    let settings = settings();
    let conf = ResolvConf::parse(
        "nameserver 10.96.0.10\nsearch shop.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5",
    );
    let found = destination
        .unwrap()
        .resolved(Names::new(&facts, &settings), &conf);
    let answer = found.map_or_else(Some, |all| {
        Reachability::of_all(all.iter().map(|to| can_reach(&facts, &client, to)))
    });
    expected.assert_eq(&answer.unwrap().to_string());
}

#[test]
fn the_policy_and_field_that_decide_are_named() {
    check(
        "pod/client",
        "pod/web:8080",
        &expect![[r#"
        yes
          no policy restricts connections from shop/client
          NetworkPolicy shop/web allows it among connections to shop/web: spec.ingress[0].from[1]"#]],
    );
    check(
        "pod/client",
        "pod/shop/web:8081",
        &expect![[r#"
        no
          no policy restricts connections from shop/client
          no rule allows it among connections to shop/web, which are restricted by NetworkPolicy shop/web"#]],
    );
    check(
        "pod/client",
        "service/web",
        &expect![[r#"
        yes
          no policy restricts connections from shop/client
          NetworkPolicy shop/web allows it among connections to shop/web: spec.ingress[0].from[1]"#]],
    );
    check(
        "203.0.113.7",
        "10.96.0.20:80",
        &expect![[r#"
        no
          no rule allows it among connections to shop/web, which are restricted by NetworkPolicy shop/web"#]],
    );
}

#[test]
fn the_egress_policy_that_decides_on_a_host_name_is_named() {
    check(
        "pod/web",
        "api.example.com:443",
        &expect![[r#"
        yes
          EgressPolicy shop/names allows it among connections from shop/web: spec.egress[0].names[0]"#]],
    );
    check(
        "pod/web",
        "api.example.org:443/udp",
        &expect![[r#"
        no
          no rule allows it among connections from shop/web, which are restricted by EgressPolicy shop/names"#]],
    );
}

#[test]
fn a_node_always_reaches_its_own_pods() {
    check(
        "192.168.0.1",
        "pod/web:9",
        &expect![[r#"
        yes
          a node always reaches its own pods: shop/web"#]],
    );
}

#[test]
fn a_destination_may_be_a_name_of_the_cluster_and_a_port_may_have_one() {
    let yes = expect![[r#"
        yes
          no policy restricts connections from shop/client
          NetworkPolicy shop/web allows it among connections to shop/web: spec.ingress[0].from[1]"#]];
    for to in [
        "pod/web:http",
        "service/web:http",
        "web",
        "web.shop:80",
        "web.shop.svc.cluster.local:http",
        "10.96.0.20:http",
        "10.64.1.2:http",
    ] {
        check("pod/client", to, &yes);
    }
}

#[test]
fn an_unknown_port_name_is_reported() {
    check(
        "pod/client",
        "pod/web:sql",
        &expect![[r#"
        no
          Pod shop/web has no port sql/TCP"#]],
    );
    check(
        "pod/client",
        "service/web:sql",
        &expect![[r#"
        no
          Service shop/web has no port sql/TCP"#]],
    );
}

#[test]
fn an_unknown_cluster_name_is_reported() {
    check(
        "pod/client",
        "nobody:80",
        &expect![[r#"
        no
          there is no name nobody: there is no Service shop/nobody"#]],
    );
    check(
        "pod/client",
        "nobody.shop.svc.cluster.local:80",
        &expect![[r#"
        no
          there is no name nobody.shop.svc.cluster.local: there is no Service shop/nobody"#]],
    );
}

#[test]
fn a_port_of_a_node_leads_to_a_service() {
    check(
        "203.0.113.7",
        "192.168.0.1:30080",
        &expect![[r#"
        no
          no rule allows it among connections to shop/web, which are restricted by NetworkPolicy shop/web"#]],
    );
    check(
        "pod/client",
        "node/b:30080",
        &expect![[r#"
        yes
          no policy restricts connections from shop/client
          NetworkPolicy shop/web allows it among connections to shop/web: spec.ingress[0].from[1]"#]],
    );
    // Another node sees the address of the pod's node.
    check(
        "pod/client",
        "node/a:30080",
        &expect![[r#"
        no
          no policy restricts connections from shop/client
          no rule allows it among connections to shop/web, which are restricted by NetworkPolicy shop/web"#]],
    );
    check(
        "pod/client",
        "node/a:22",
        &expect![[r#"
        yes
          no policy restricts connections from shop/client"#]],
    );
    check(
        "node/a",
        "pod/web:22",
        &expect![[r#"
        yes
          a node always reaches its own pods: shop/web"#]],
    );
    check(
        "node/c",
        "pod/web:22",
        &expect![[r#"
        no
          there is no Node c"#]],
    );
}

#[test]
fn unanswerable_queries_are_explained() {
    check(
        "pod/none",
        "pod/web:80",
        &expect![[r#"
        no
          there is no Pod shop/none"#]],
    );
    check(
        "pod/client",
        "service/web:81",
        &expect![[r#"
        no
          Service shop/web has no port 81/TCP"#]],
    );
    check(
        "pod/client",
        "service/idle",
        &expect![[r#"
        no
          Service shop/idle has no endpoint that is ready"#]],
    );
    check(
        "pod/client",
        "pod/web",
        &expect![[r#"
        no
          a port is missing; write it after a colon, such as pod/web:8080"#]],
    );
}

#[test]
fn ends_that_cannot_be_read_are_explained() {
    let errors = ["deployment/web:80", "pod/web:0", "pod/web:80/icmp", ""].map(|text| {
        let error = Destination::parse(text, "shop").unwrap_err();
        format!("{error}\n")
    });
    expect![[r#"
        `deployment/web:80` is no destination; write pod/NAME, service/NAME, gateway/NAME, node/NAME, an IP address or a host name
        `pod/web:0` is without a valid port; write 1 to 65535, or a port's name, after the colon
        `pod/web:80/icmp` is of no known protocol; write tcp, udp or sctp after the port
        `` is no destination; write pod/NAME, service/NAME, gateway/NAME, node/NAME, an IP address or a host name
    "#]]
    .assert_eq(&errors.concat());
}

#[test]
fn the_host_of_an_ingress_leads_through_every_node_to_its_backends() {
    check(
        "203.0.113.9",
        "WWW.shop.test",
        &expect![[r#"
        no
          Ingress shop/web has the host: requests continue from node a
          no rule allows it among connections to shop/web-b, which are restricted by NetworkPolicy shop/web"#]],
    );
    check(
        "pod/client",
        "any.shop.test:443",
        &expect![[r#"
        yes
          no policy restricts connections from shop/client
          Ingress shop/open has the host: requests continue from node a
          no policy restricts connections to shop/client"#]],
    );
    check(
        "pod/web",
        "any.shop.test",
        &expect![[r#"
        no
          no rule allows it among connections from shop/web, which are restricted by EgressPolicy shop/names
          Ingress shop/open has the host: requests continue from node a
          no policy restricts connections to shop/client"#]],
    );
    check(
        "pod/client",
        "idle.shop.test",
        &expect![[r#"
        no
          Service shop/idle has no endpoint that is ready"#]],
    );
    check(
        "pod/client",
        "www.shop.test:22",
        &expect![[r#"
        yes
          no policy restricts connections from shop/client"#]],
    );
}
