use expect_test::{Expect, expect};
use skep_api::{ConditionStatus, Kind, LoadBalancerIngress, NodeConditionType, ObjectKey, yaml};
use skep_test_kit::{at, node, pod, secret, service, start};

use super::{
    tests::{described, state_of},
    *,
};

/// A state with the objects of these manifests and those given.
fn cluster(manifests: &str, others: Vec<Object>) -> State {
    let documents = yaml::manifests(manifests).unwrap();
    let objects = documents.into_iter().map(|mut document| {
        let uid = format!("{}-{}", document["kind"], document["metadata"]["name"]);
        document["metadata"]["uid"] = uid.replace('"', "").into();
        document["metadata"]["creationTimestamp"] = start().to_string().into();
        let admitted = skep_api::admit::decode(document, skep_api::admit::Validation::Strict);
        admitted.unwrap_or_else(|errors| panic!("{errors:#?}")).object
    });
    state_of(objects.chain(others))
}

fn check(state: &State, kind: Kind, name: &str, expected: &Expect) {
    let key = match kind.namespaced() {
        true => ObjectKey::new("default", name),
        false => ObjectKey::cluster(name),
    };
    let object = state.object(kind, &key).expect("it is there");
    expected.assert_eq(&described(state, object, at(60)));
}

const WEB: &str = "
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  type: NodePort
  selector: {app: web, tier: front}
  ports: [{name: http, port: 80, targetPort: http, nodePort: 30080}, {name: admin, port: 81}]
";

const SLICES: &str = "
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: web-1, labels: {kubernetes.io/service-name: web}}
addressType: IPv4
ports: [{name: http, port: 8080}, {name: admin, port: 81}]
endpoints:
- {addresses: [10.244.0.7], nodeName: a, zone: z1, targetRef: {kind: Pod, name: web-0}}
- {addresses: [10.244.0.8], conditions: {ready: false}, hostname: web-1}
- {addresses: [10.244.0.9], conditions: {ready: false, serving: true, terminating: true}}
";

#[test]
fn an_ingress_reports_what_keeps_it_from_answering_and_what_it_has_answered() {
    let manifests = "
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: a}
spec: {rules: [{host: a.com, http: {paths: [{path: /api, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: b}
spec:
  ingressClassName: nginx
  defaultBackend: {service: {name: web, port: {number: 80}}}
  rules: [{host: a.com, http: {paths: [{path: /api/, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}]
";
    let mut taken = node("n").build();
    taken.status.ingress = Some(skep_api::NodeIngress {
        https_port: 443,
        message: "port 80: another program listens there".to_owned(),
        ..Default::default()
    });
    let state = cluster(manifests, vec![taken.into()]);
    let requests = [("a.com", "/api", 1), ("", "", 0)].map(|(host, path, failures)| RouteTraffic {
        host: host.to_owned(),
        path: path.to_owned(),
        requests: 4,
        failures,
        millis: 10,
        ..RouteTraffic::default()
    });
    let key = ObjectKey::new("default", "b");
    let object = state.object(Kind::Ingress, &key).expect("it is there");
    let text = describe(&Settings::default(), &state, object, &requests, at(60));
    expect![[r#"
        Name:             b
        Namespace:        default
        Address:          <none>
        Ingress Class:    nginx
        Default backend:  web:80 (<none>)
        Rules:
          Host        Path   Backends
          ----        ----   --------
          a.com
                      /api/  web:80 (<none>)
        Waiting for:  node n: port 80: another program listens there
                      path /api of a.com, which Ingress default/a has already
                      service web, which waits for a pod with the labels app=web: there is no pod in its namespace
        Requests since the servers started:
          Host        Path  Requests  Failed  Mean Time
          ----        ----  --------  ------  ---------
          a.com       /api  4         1       2 ms
          *           *     4         0       2 ms
        Labels:       <none>
        Annotations:  <none>
        Events:       <none>
    "#]]
    .assert_eq(&text);
}

#[test]
fn a_service_is_explained_with_its_endpoints() {
    let state = cluster(&format!("{WEB}{SLICES}"), vec![]);
    check(
        &state,
        Kind::Service,
        "web",
        &expect![[r#"
        Name:                     web
        Namespace:                default
        Labels:                   <none>
        Annotations:              <none>
        Selector:                 app=web,tier=front
        Type:                     NodePort
        IP:                       <none>
        IPs:                      <none>
        Port:                     http  80/TCP
        TargetPort:               http/TCP
        NodePort:                 http  30080/TCP
        Endpoints:                10.244.0.7:8080
        Port:                     admin  81/TCP
        TargetPort:               81/TCP
        Endpoints:                10.244.0.7:81
        Session Affinity:         None
        External Traffic Policy:  Cluster
        Internal Traffic Policy:  Cluster
        Events:                   <none>
    "#]],
    );
    check(
        &state,
        Kind::EndpointSlice,
        "web-1",
        &expect![[r#"
        Name:         web-1
        Namespace:    default
        Labels:       kubernetes.io/service-name=web
        Annotations:  <none>
        AddressType:  IPv4
        Ports:
          Name   Port  Protocol
          ----   ----  --------
          http   8080  TCP
          admin  81    TCP
        Endpoints:
          Addresses   Conditions                  Hostname  TargetRef  NodeName  Zone
          ---------   ----------                  --------  ---------  --------  ----
          10.244.0.7  Ready                       <unset>   Pod/web-0  a         z1
          10.244.0.8  NotReady                    web-1     <unset>    <unset>   <unset>
          10.244.0.9  Terminating, still serving  <unset>   <unset>    <unset>   <unset>
        Events:       <none>
    "#]],
    );
}

/// The reasons why the service `web` waits.
fn waits(manifest: &str, pods: Vec<Object>) -> String {
    let state = cluster(manifest, pods);
    let web = state.get(&ObjectKey::new("default", "web")).expect("it is there");
    waiting::service(&state, web, at(60)).join("\n")
}

#[test]
fn a_service_without_endpoints_reports_why() {
    expect!["a pod with the labels app=web,tier=front: there is no pod in its namespace"]
        .assert_eq(&waits(WEB, vec![]));
    let front = |name: &str| pod(name).label("tier", "front").label("app", "web").node("a");
    let other = pod("api").label("app", "web").ready().object();
    expect!["a pod with the labels app=web,tier=front: no pod of its namespace has tier=front"]
        .assert_eq(&waits(WEB, vec![other.clone()]));
    let apart = pod("db").label("tier", "front").ready().object();
    expect!["a pod with the labels app=web,tier=front: no pod of its namespace has all of them"]
        .assert_eq(&waits(WEB, vec![other, apart]));
    let starting = front("web-0").waiting("ContainerCreating", "").object();
    expect![[r#"
        pod web-0, which waits for container "main" to be started
        a container port with the name http, the targetPort of port 80, in its pods: they name none"#]]
    .assert_eq(&waits(WEB, vec![node("a").object(), starting]));
    expect!["a container port with the name http, the targetPort of port 80, in its pods: they name none"]
        .assert_eq(&waits(WEB, vec![front("web-0").ready().object()]));
    let open = "apiVersion: v1\nkind: Service\nmetadata: {name: web}\nspec: {ports: [{port: 80}]}";
    expect!["an EndpointSlice with the label kubernetes.io/service-name=web, as the service has no selector"]
        .assert_eq(&waits(open, vec![]));
    assert_eq!(waits(&format!("{WEB}{SLICES}"), vec![]), "");
    let alias = "apiVersion: v1\nkind: Service\nmetadata: {name: web}\nspec: {type: ExternalName, externalName: a.com}";
    assert_eq!(waits(alias, vec![]), "");
    check(
        &cluster(alias, vec![]),
        Kind::Service,
        "web",
        &expect![[r#"
        Name:              web
        Namespace:         default
        Labels:            <none>
        Annotations:       <none>
        Selector:          <none>
        Type:              ExternalName
        External Name:     a.com
        Session Affinity:  None
        Events:            <none>
    "#]],
    );
}

#[test]
fn a_policy_is_explained_in_words() {
    let policies = "
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: db}
spec:
  podSelector: {matchLabels: {role: db}}
  policyTypes: [Ingress, Egress]
  ingress:
  - ports: [{port: 6379}, {port: 32000, endPort: 32768, protocol: UDP}]
    from:
    - ipBlock: {cidr: 172.17.0.0/16, except: [172.17.1.0/24]}
    - {namespaceSelector: {}, podSelector: {matchLabels: {role: frontend}}}
  - {}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: closed}
spec: {podSelector: {}}
";
    let db = pod("db-0").label("role", "db").object();
    let state = cluster(policies, vec![db, pod("done").succeeded().object()]);
    check(
        &state,
        Kind::NetworkPolicy,
        "db",
        &expect![[r#"
        Name:         db
        Namespace:    default
        Created on:   Thu, 01 Jan 2026 00:00:00 +0000
        Labels:       <none>
        Annotations:  <none>
        Spec:
          PodSelector:     role=db
          Pods:            db-0
          Allowing ingress traffic:
            To Port: 6379/TCP
            To Port: 32000-32768/UDP
            From:
              IPBlock:
                CIDR: 172.17.0.0/16
                Except: 172.17.1.0/24
            From:
              NamespaceSelector: <none> (all namespaces)
              PodSelector: role=frontend
            ----------
            To Port: <any> (traffic allowed to all ports)
            From: <any> (traffic not restricted by source)
          Allowing egress traffic:
            <none> (Selected pods are isolated for egress connectivity)
          Policy Types: Ingress, Egress
        Events:  <none>
    "#]],
    );
    check(
        &state,
        Kind::NetworkPolicy,
        "closed",
        &expect![[r#"
        Name:         closed
        Namespace:    default
        Created on:   Thu, 01 Jan 2026 00:00:00 +0000
        Labels:       <none>
        Annotations:  <none>
        Spec:
          PodSelector:     <none> (all pods of the namespace)
          Pods:            db-0
          Allowing ingress traffic:
            <none> (Selected pods are isolated for ingress connectivity)
          Not affecting egress traffic
          Policy Types: Ingress
        Events:  <none>
    "#]],
    );
}

#[test]
fn an_egress_policy_is_explained_in_words() {
    let policy = "
apiVersion: skep.io/v1
kind: EgressPolicy
metadata: {name: pay}
spec: {egress: [{names: [api.example.com], ports: [{port: 443}]}, {names: ['*.example.org']}]}
";
    let state = cluster(
        policy,
        vec![pod("db-0").object(), pod("done").succeeded().object()],
    );
    check(
        &state,
        Kind::EgressPolicy,
        "pay",
        &expect![[r#"
        Name:         pay
        Namespace:    default
        Created on:   Thu, 01 Jan 2026 00:00:00 +0000
        Labels:       <none>
        Annotations:  <none>
        Spec:
          PodSelector:     <none> (all pods of the namespace)
          Pods:            db-0
          Allowing egress traffic:
            To Port: 443/TCP
            To:
              Host: api.example.com
            ----------
            To Port: <any> (traffic allowed to all ports)
            To:
              Host: *.example.org
        Events:  <none>
    "#]],
    );
}

#[test]
fn an_ingress_is_explained_with_its_backends() {
    let ingress = "
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: {name: skep, annotations: {ingressclass.kubernetes.io/is-default-class: 'true'}}
spec: {controller: skep.io/ingress}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: shop, annotations: {cert-manager.io/cluster-issuer: ca}}
spec:
  tls: [{hosts: [shop.example.com], secretName: shop-tls}, {hosts: [a.com], secretName: lost}]
  rules:
  - host: shop.example.com
    http:
      paths:
      - {path: /, pathType: Prefix, backend: {service: {name: web, port: {name: http}}}}
      - {path: /api, pathType: Prefix, backend: {service: {name: web, port: {number: 82}}}}
      - {path: /old, pathType: Prefix, backend: {service: {name: old, port: {number: 80}}}}
";
    let state = cluster(
        &format!("{WEB}{SLICES}{ingress}"),
        vec![secret("shop-tls").object()],
    );
    check(
        &state,
        Kind::Ingress,
        "shop",
        &expect![[r#"
            Name:             shop
            Namespace:        default
            Address:          <none>
            Ingress Class:    skep (default)
            Default backend:  <none>
            TLS:
              shop-tls terminates shop.example.com
              lost terminates a.com (<error: secret "lost" not found>)
            Rules:
              Host              Path  Backends
              ----              ----  --------
              shop.example.com
                                /     web:http (10.244.0.7:8080)
                                /api  web:82 (<error: service "web" has no port 82>)
                                /old  old:80 (<error: service "old" not found>)
            Waiting for:        a node that serves ingresses: all do but those with --no-ingress or --pod-network engine
            Labels:             <none>
            Annotations:        cert-manager.io/cluster-issuer: ca
            Events:             <none>
        "#]],
    );
    check(
        &state,
        Kind::IngressClass,
        "skep",
        &expect![[r#"
        Name:         skep
        Labels:       <none>
        Annotations:  ingressclass.kubernetes.io/is-default-class: true
        Controller:   skep.io/ingress
        Default:      true
        Ingresses:    1
        Events:       <none>
    "#]],
    );
}

#[test]
fn certificates_and_issuers_are_explained() {
    let manifests = "
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: web}
spec: {secretName: web-tls, issuerRef: {name: ca, kind: ClusterIssuer}, dnsNames: [a.com, b.com]}
status:
  notAfter: 2026-04-01T00:00:00Z
  lastFailureTime: 2026-01-01T00:00:00Z
  failedIssuanceAttempts: 2
  conditions: [{type: Ready, status: 'True', message: up to date}]
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {name: le}
spec: {acme: {server: 'https://acme.example.com', privateKeySecretRef: {name: le-key}}}
";
    let state = cluster(manifests, vec![]);
    check(
        &state,
        Kind::Certificate,
        "web",
        &expect![[r#"
        Name:          web
        Namespace:     default
        Labels:        <none>
        Annotations:   <none>
        Secret:        web-tls
        Issuer:        ClusterIssuer/ca
        DNS Names:     a.com
                       b.com
        Not After:     Wed, 01 Apr 2026 00:00:00 +0000 (in 89d)
        Last Failure:  Thu, 01 Jan 2026 00:00:00 +0000 (60s ago)
        Next Try:      Thu, 01 Jan 2026 00:10:00 +0000 (in 9m)
        Ready:         True: up to date
        Events:        <none>
    "#]],
    );
    check(
        &state,
        Kind::Issuer,
        "le",
        &expect![[r#"
        Name:         le
        Namespace:    default
        Labels:       <none>
        Annotations:  <none>
        ACME Server:  https://acme.example.com
        Email:        <none>
        Account Key:  secret le-key
        Events:       <none>
    "#]],
    );
}

#[test]
fn a_pool_is_explained_with_its_services() {
    let manifests = "
apiVersion: skep.io/v1
kind: AddressPool
metadata: {name: lan}
spec: {addresses: [192.168.1.200-192.168.1.220]}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {type: LoadBalancer, selector: {app: web}, ports: [{port: 80}]}
status: {loadBalancer: {ingress: [{ip: 192.168.1.201}]}}
";
    let state = cluster(manifests, vec![]);
    check(
        &state,
        Kind::AddressPool,
        "lan",
        &expect![[r#"
        Name:         lan
        Labels:       <none>
        Annotations:  <none>
        Addresses:    192.168.1.200-192.168.1.220
        Auto Assign:  true
        Nodes:        all
        Assigned:     0
        Free:         0
        Services:     192.168.1.201 default/web
        Events:       <none>
    "#]],
    );
}

#[test]
fn a_service_names_the_node_that_announces_its_address() {
    const ADDRESS: &str = "192.168.1.9";
    let announcing = |name: &str, ready: ConditionStatus| {
        let mut node = node(name).condition(NodeConditionType::Ready, ready).build();
        node.status.load_balancer_ips = vec![ADDRESS.to_owned()];
        node.into()
    };
    let mut web = service("web").build();
    web.status.load_balancer.ingress = vec![LoadBalancerIngress {
        ip: ADDRESS.to_owned(),
        ..LoadBalancerIngress::default()
    }];
    let ready = ConditionStatus::True;
    let lost = ConditionStatus::Unknown;
    let nodes = [
        announcing("killed", ready),
        announcing("b", ready),
        announcing("lost", lost),
    ];
    let state = state_of([web.clone().into()].into_iter().chain(nodes));
    let described = described(&state, &web.into(), at(60));
    let line = described.lines().find(|line| line.starts_with("Announced By"));
    assert!(line.is_some_and(|line| line.ends_with(" b")), "{described}");
}
