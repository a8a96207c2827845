//! Services, endpoints, policies, ingresses and certificates: what is accepted, what is refused, and in which words.

use expect_test::{Expect, expect};
use serde_json::{Value, json};
use skep_api::{
    Kind, Object,
    admit::{Decoded, Validation, decode},
    merge, validate, yaml,
};

fn document(kind: Kind, spec: &str) -> Value {
    let text = format!(
        "apiVersion: {}\nkind: {kind}\nmetadata: {{name: one}}\nspec: {spec}",
        kind.api_version()
    );
    read(&text)
}

fn read(text: &str) -> Value {
    yaml::manifests(text)
        .unwrap_or_else(|error| panic!("{error}"))
        .remove(0)
}

fn admitted(document: Value) -> Decoded {
    decode(document, Validation::Strict).unwrap_or_else(|errors| panic!("{errors:#?}"))
}

fn refused(document: Value, expected: &Expect) {
    let errors = decode(document, Validation::Strict).expect_err("something is wrong with it");
    let lines: Vec<String> = errors.iter().map(ToString::to_string).collect();
    expected.assert_eq(&lines.join("\n"));
}

/// The spec with its defaults, as YAML, and the warnings.
fn completed(kind: Kind, spec: &str, expected: &Expect) {
    let decoded = admitted(document(kind, spec));
    let warnings = decoded
        .warnings
        .iter()
        .map(|warning| format!("warning {warning}\n"));
    let spec = yaml::to_string(&decoded.object.to_value()["spec"]);
    expected.assert_eq(&format!("{spec}{}", warnings.collect::<String>()));
}

#[test]
fn manifests_of_a_gateway_are_taken_as_they_stand() {
    let manifests = r#"
apiVersion: v1
kind: Service
metadata: { name: api-gateway-service, namespace: production }
spec:
  selector: { app: api-gateway }
  ports:
  - port: 8080
    targetPort: 8080
---
apiVersion: v1
kind: Service
metadata: { name: api-gateway-metrics, namespace: production }
spec:
  type: ClusterIP
  selector: { app: api-gateway }
  ports:
  - { name: metrics, port: 9090, targetPort: 9090, protocol: TCP }
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: api-gateway
  namespace: production
  annotations:
    cert-manager.io/cluster-issuer: letsencrypt
spec:
  ingressClassName: nginx
  tls:
  - hosts: [api.company.com]
    secretName: api-company-com-tls
  rules:
  - host: api.company.com
    http:
      paths:
      - path: /api
        pathType: Prefix
        backend: { service: { name: api-gateway-service, port: { number: 8080 } } }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: default-deny, namespace: production }
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: gateway-to-orders, namespace: production }
spec:
  podSelector: { matchLabels: { app: orders } }
  ingress:
  - from:
    - podSelector: { matchLabels: { app: api-gateway } }
      namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: production } }
    ports:
    - { protocol: TCP, port: 8080 }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: egress-to-known-endpoints, namespace: production }
spec:
  podSelector: { matchLabels: { app: payments } }
  policyTypes: [Egress]
  egress:
  - to:
    - ipBlock: { cidr: 203.0.113.0/24, except: [203.0.113.128/25] }
    ports:
    - { port: 443 }
  - to:
    - namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: kube-system } }
      podSelector: { matchLabels: { k8s-app: kube-dns } }
    ports:
    - { port: 53, protocol: UDP }
    - { port: 53, protocol: TCP }
"#;
    for document in yaml::manifests(manifests).unwrap() {
        let decoded = admitted(document);
        assert_eq!(decoded.warnings, Vec::<String>::new());
        let again = admitted(decoded.object.to_value());
        assert_eq!(again.object, decoded.object);
    }
}

#[test]
fn a_service_gets_its_defaults_and_no_address() {
    completed(
        Kind::Service,
        "{selector: {app: web}, ports: [{port: 80}]}",
        &expect![[r#"
            internalTrafficPolicy: Cluster
            ports:
            - port: 80
              protocol: TCP
              targetPort: 80
            selector:
              app: web
            type: ClusterIP
        "#]],
    );
}

#[test]
fn a_load_balancer_gets_its_defaults() {
    completed(
        Kind::Service,
        "{type: LoadBalancer, sessionAffinity: ClientIP, loadBalancerSourceRanges: [' 10.0.0.0/8 '],
          ports: [{port: 80, targetPort: http, protocol: UDP}]}",
        &expect![[r#"
            allocateLoadBalancerNodePorts: true
            externalTrafficPolicy: Cluster
            internalTrafficPolicy: Cluster
            loadBalancerSourceRanges:
            - 10.0.0.0/8
            ports:
            - port: 80
              protocol: UDP
              targetPort: http
            sessionAffinity: ClientIP
            sessionAffinityConfig:
              clientIP:
                timeoutSeconds: 10800
            type: LoadBalancer
        "#]],
    );
}

#[test]
fn an_external_name_warns_of_fields_without_effect() {
    completed(
        Kind::Service,
        "{type: ExternalName, externalName: db.example.com., externalIPs: [192.0.2.1], loadBalancerIP: 192.0.2.2}",
        &expect![[r#"
            externalIPs:
            - "192.0.2.1"
            externalName: db.example.com.
            loadBalancerIP: "192.0.2.2"
            type: ExternalName
            warning spec.externalIPs: has no effect where the type is ExternalName
            warning spec.loadBalancerIP: has no effect unless the type is LoadBalancer
        "#]],
    );
}

#[test]
fn a_headless_service_gets_its_defaults() {
    completed(
        Kind::Service,
        "{clusterIP: None, selector: {app: db}}",
        &expect![[r#"
            clusterIP: None
            clusterIPs:
            - None
            internalTrafficPolicy: Cluster
            selector:
              app: db
            type: ClusterIP
        "#]],
    );
}

#[test]
fn ports_of_a_service_are_sound() {
    let service = |spec| document(Kind::Service, spec);
    refused(
        service("{selector: {app: web}}"),
        &expect!["spec.ports: is missing; write for example `- port: 80`"],
    );
    refused(
        service(
            "{ports: [{port: 80}, {name: a, port: 80, nodePort: 30080}, {name: a, port: 70000, targetPort: 0x, appProtocol: a/b/c},
              {name: B_, targetPort: 70000}]}",
        ),
        &expect![[r#"
            spec.ports[0].name: is missing; of several ports each needs a name
            spec.ports[1]: `80/TCP` appears more than once
            spec.ports[1].nodePort: must be left out unless the type is NodePort or LoadBalancer
            spec.ports[2].name: `a` appears more than once
            spec.ports[2].port: 70000 is not between 1 and 65535
            spec.ports[2].appProtocol: `a/b/c` must consist of letters, digits, `-`, `_` and `.`, and start and end with a letter or digit
            spec.ports[3].name: `B_` must consist of lower-case letters, digits and `-`, and start and end with a letter or digit
            spec.ports[3].port: is missing; write the port that clients connect to
            spec.ports[3].targetPort: 70000 is not between 1 and 65535"#]],
    );
    refused(
        service(
            "{type: NodePort, ports: [{name: a, port: 1, nodePort: 30001}, {name: b, port: 2, nodePort: 30001}]}",
        ),
        &expect!["spec.ports[1].nodePort: `30001` appears more than once"],
    );
    let both = "{type: NodePort, ports: [{name: a, port: 53, nodePort: 30053}, {name: b, port: 53, nodePort: 30053, protocol: UDP}]}";
    admitted(service(both));
    let mut named = service("{ports: [{port: 80}]}");
    named["metadata"]["name"] = "2web".into();
    refused(
        named,
        &expect!["metadata.name: `2web` must start with a letter, as names of services do"],
    );
}

#[test]
fn fields_of_a_service_fit_its_type() {
    let service = |spec| document(Kind::Service, spec);
    refused(
        service(
            "{ports: [{port: 80}], loadBalancerClass: x, loadBalancerSourceRanges: [10.0.0.0], allocateLoadBalancerNodePorts: false,
              externalTrafficPolicy: Local, healthCheckNodePort: 30001, externalIPs: []}",
        ),
        &expect![[r#"
            spec.externalTrafficPolicy: must be left out unless the type is NodePort or LoadBalancer, or there are externalIPs
            spec.healthCheckNodePort: must be left out unless the type is LoadBalancer and externalTrafficPolicy is Local
            spec.loadBalancerClass: must be left out unless the type is LoadBalancer
            spec.loadBalancerSourceRanges: must be left out unless the type is LoadBalancer
            spec.allocateLoadBalancerNodePorts: must be left out unless the type is LoadBalancer
            spec.loadBalancerSourceRanges[0]: `10.0.0.0` is not a range of addresses such as 10.64.3.0/24"#]],
    );
    refused(
        service("{type: NodePort, clusterIP: None, ports: [{port: 80}], externalIPs: [127.0.0.1, web]}"),
        &expect![[r#"
            spec.clusterIP: may not be None where the type is NodePort, which needs an address
            spec.externalIPs[0]: `127.0.0.1` may not be used: it is an unspecified, loopback, link-local, broadcast or multicast address
            spec.externalIPs[1]: `web` is not an IP address such as 10.0.0.1"#]],
    );
    refused(
        service("{type: ExternalName, clusterIP: 10.96.0.7, ipFamilies: [IPv4]}"),
        &expect![[r#"
            spec.clusterIP: must be left out where the type is ExternalName
            spec.ipFamilies: must be left out where the type is ExternalName
            spec.externalName: is missing; write the DNS name that the service stands for"#]],
    );
    let reported = admitted(service("{type: ExternalName, externalName: 10.0.0.7}")).warnings;
    assert!(
        reported[0].starts_with("spec.externalName: `10.0.0.7` is an address"),
        "{reported:?}"
    );
    refused(
        service(
            "{ports: [{port: 80}], clusterIP: 10.96.0.7, clusterIPs: [10.96.0.8, 10.96.0.9], ipFamilies: [IPv4, IPv6],
              ipFamilyPolicy: RequireDualStack, sessionAffinity: ClientIP, sessionAffinityConfig: {clientIP: {timeoutSeconds: 0}}}",
        ),
        &expect![[r#"
            spec.clusterIPs[0]: must be clusterIP, which is `10.96.0.7`
            spec.clusterIPs: must be one address, or one of IPv4 and one of IPv6
            spec.clusterIPs[1]: `10.96.0.9` is not of IPv6, as ipFamilies[1] says
            spec.sessionAffinityConfig.clientIP.timeoutSeconds: 0 is not between 1 and 86400"#]],
    );
}

/// The errors of an update from one spec to the other.
fn update(kind: Kind, old: &str, new: &str, expected: &Expect) {
    let object = |spec| admitted(document(kind, spec)).object;
    let errors = validate::update(&object(old), &object(new));
    let lines: Vec<String> = errors.iter().map(ToString::to_string).collect();
    expected.assert_eq(&lines.join("\n"));
}

#[test]
fn the_address_of_a_service_stays() {
    let with = |ip: &str| format!("{{ports: [{{port: 80}}], clusterIP: {ip}}}");
    update(
        Kind::Service,
        &with("10.96.0.7"),
        &with("None"),
        &expect![
            "spec.clusterIP: field is immutable: it is `10.96.0.7` and may not change; delete the service and create it again"
        ],
    );
    let alias = "{type: ExternalName, externalName: example.com}";
    update(Kind::Service, &with("10.96.0.7"), alias, &expect![""]);
    update(Kind::Service, alias, &with("10.96.0.7"), &expect![""]);
}

#[test]
fn the_class_of_a_load_balancer_is_immutable() {
    let class = |class| format!("{{type: LoadBalancer, ports: [{{port: 80}}], loadBalancerClass: {class}}}");
    update(
        Kind::Service,
        &class("a.b/c"),
        &class("a.b/d"),
        &expect!["spec.loadBalancerClass: may not change while the type is LoadBalancer"],
    );
}

#[test]
fn the_controller_of_an_ingress_class_is_immutable() {
    let controller = |name| format!("{{controller: {name}}}");
    update(
        Kind::IngressClass,
        &controller("skep.io/ingress"),
        &controller("k8s.io/ingress-nginx"),
        &expect![
            "spec.controller: field is immutable: it may not change; delete the object and create it again"
        ],
    );
}

#[test]
fn a_service_changes_its_type_without_remains() {
    let stored = |spec| admitted(document(Kind::Service, spec)).object.to_value();
    let live = stored(
        "{type: LoadBalancer, externalTrafficPolicy: Local, healthCheckNodePort: 31000, clusterIP: 10.96.0.7,
          loadBalancerClass: a.b/c, ports: [{port: 80, nodePort: 30080}]}",
    );
    let changed = |patch: Value| {
        let mut after = merge::strategic(&live, &json!({ "spec": patch }), Kind::Service).unwrap();
        merge::drop_remains(Kind::Service, &live, &mut after);
        let Object::Service(service) = admitted(after).object else {
            panic!("not a service")
        };
        service.spec
    };
    let inside = changed(json!({ "type": "ClusterIP" }));
    assert_eq!((inside.ports[0].node_port, inside.load_balancer_class), (0, None));
    assert_eq!(
        (inside.cluster_ip.as_str(), inside.external_traffic_policy),
        ("10.96.0.7", None)
    );
    let alias = changed(json!({ "type": "ExternalName", "externalName": "example.com" }));
    assert_eq!((alias.cluster_ip.as_str(), alias.cluster_ips.len()), ("", 0));
    let everywhere = changed(json!({ "externalTrafficPolicy": "Cluster" }));
    assert_eq!(
        (everywhere.health_check_node_port, everywhere.ports[0].node_port),
        (0, 30080)
    );
}

#[test]
fn ports_of_services_are_merged_by_number_and_protocol() {
    let live = document(
        Kind::Service,
        "{ports: [{name: tcp, port: 53, protocol: TCP}, {name: udp, port: 53, protocol: UDP, nodePort: 30053}]}",
    );
    let patch = json!({ "spec": { "ports": [{ "port": 53, "protocol": "UDP", "name": "dns" }] } });
    let merged = merge::strategic(&live, &patch, Kind::Service).unwrap();
    let ports = json!([{ "name": "tcp", "port": 53, "protocol": "TCP" },
        { "name": "dns", "port": 53, "protocol": "UDP", "nodePort": 30053 }]);
    assert_eq!(merged["spec"]["ports"], ports);
}

#[test]
fn endpoint_slices_are_sound() {
    let slice = "apiVersion: discovery.k8s.io/v1\nkind: EndpointSlice\nmetadata: {name: a, labels: {kubernetes.io/service-name: db}}\n";
    let decoded = admitted(read(&format!(
        "{slice}addressType: IPv4\nendpoints: [{{addresses: [192.0.2.7]}}]\nports: [{{port: 5432}}]"
    )));
    let Object::EndpointSlice(found) = decoded.object else {
        panic!("not a slice")
    };
    assert_eq!(
        (found.service(), found.ports[0].name.as_deref()),
        (Some("db"), Some(""))
    );
    refused(
        read(&format!(
            "{slice}addressType: IPv4\nendpoints: [{{}}, {{addresses: [127.0.0.1, 'fd00::1', db], hostname: a.b, nodeName: A}}]
ports: [{{port: 70000}}, {{name: ''}}]"
        )),
        &expect![[r#"
            endpoints[0].addresses: is missing; every endpoint needs an address
            endpoints[1].addresses[0]: `127.0.0.1` may not be used: it is an unspecified, loopback, link-local, broadcast or multicast address
            endpoints[1].addresses[1]: `fd00::1` is not an IPv4 address, as addressType says
            endpoints[1].addresses[2]: `db` is not an IP address such as 10.0.0.1
            endpoints[1].hostname: `a.b` must consist of lower-case letters, digits and `-`, and start and end with a letter or digit
            endpoints[1].nodeName: `A` must consist of lower-case letters, digits, `-` and `.`, and each part between dots must start and end with a letter or digit
            ports[1].name: `` appears more than once"#]],
    );
}

#[test]
fn endpoints_are_sound() {
    refused(
        read(
            "apiVersion: v1\nkind: Endpoints\nmetadata: {name: a}\nsubsets: [{}, {addresses: [{ip: 169.254.169.254}]}]",
        ),
        &expect![[r#"
            subsets[0]: needs addresses or notReadyAddresses
            subsets[1].addresses[0].ip: `169.254.169.254` may not be used: it is an unspecified, loopback, link-local, broadcast or multicast address"#]],
    );
}

#[test]
fn a_policy_restricts_the_directions_that_it_has_rules_for() {
    completed(
        Kind::NetworkPolicy,
        "{podSelector: {}}",
        &expect![[r#"
        podSelector: {}
        policyTypes:
        - Ingress
    "#]],
    );
    completed(
        Kind::NetworkPolicy,
        "{egress: [{ports: [{port: 443}]}]}",
        &expect![[r#"
            egress:
            - ports:
              - port: 443
                protocol: TCP
            podSelector: {}
            policyTypes:
            - Ingress
            - Egress
        "#]],
    );
    completed(
        Kind::NetworkPolicy,
        "{policyTypes: [Ingress], egress: [{}]}",
        &expect![[r#"
            egress:
            - {}
            podSelector: {}
            policyTypes:
            - Ingress
            warning spec.egress: has no effect, as policyTypes does not list Egress
        "#]],
    );
}

#[test]
fn a_policy_applied_with_new_rules_restricts_their_direction_too() {
    let manifest = |spec| document(Kind::NetworkPolicy, spec);
    let applied = |live: &Value, old: &Value, new: &Value| {
        let merged = merge::three_way(Some(old), live, new, Kind::NetworkPolicy);
        admitted(merged).object.to_value()["spec"]["policyTypes"].clone()
    };
    let before = manifest("{ingress: [{}]}");
    let after = manifest("{ingress: [{}], egress: [{}]}");
    let live = admitted(before.clone()).object.to_value();
    assert_eq!(applied(&live, &before, &after), json!(["Ingress", "Egress"]));
    let live = admitted(after.clone()).object.to_value();
    assert_eq!(applied(&live, &after, &before), json!(["Ingress"]));
    // Somebody else has closed the other direction, which the manifest does not mention.
    let mut live = admitted(before.clone()).object.to_value();
    live["spec"]["policyTypes"] = json!(["Ingress", "Egress"]);
    assert_eq!(applied(&live, &before, &before), json!(["Ingress", "Egress"]));
}

#[test]
fn rules_of_network_policies_are_sound() {
    refused(
        document(
            Kind::NetworkPolicy,
            "{podSelector: {matchLabels: {a: b c}}, policyTypes: [Egress, Egress],
              ingress: [{from: [{}, {podSelector: {}, ipBlock: {cidr: 10.0.0.0/8}}]}],
              egress: [{to: [{ipBlock: {cidr: 10.0.0.0/8, except: [10.0.0.0/8, 11.0.0.0/16, x]}}, {ipBlock: {}}],
                ports: [{port: 0}, {port: a b}, {endPort: 9}, {port: http, endPort: 9}, {port: 90, endPort: 80}, {port: 90, endPort: 99999}]}]}",
        ),
        &expect![[r#"
            spec.podSelector.matchLabels[a]: `b c` must consist of letters, digits, `-`, `_` and `.`, and start and end with a letter or digit
            spec.ingress[0].from[0]: needs podSelector, namespaceSelector or ipBlock; `podSelector: {}` stands for all pods of the namespace
            spec.ingress[0].from[1].ipBlock: must be left out beside podSelector and namespaceSelector: write it as an entry of its own
            spec.egress[0].ports[0].port: 0 is not between 1 and 65535
            spec.egress[0].ports[1].port: `a b` must consist of lower-case letters, digits and single `-`, with at least one letter, and start and end with a letter or digit
            spec.egress[0].ports[2].endPort: must be left out unless port is a number
            spec.egress[0].ports[3].endPort: must be left out unless port is a number
            spec.egress[0].ports[4].endPort: 80 is less than port, which is 90
            spec.egress[0].ports[5].endPort: 99999 is not between 1 and 65535
            spec.egress[0].to[0].ipBlock.except[0]: `10.0.0.0/8` is not a part of cidr, which is `10.0.0.0/8`
            spec.egress[0].to[0].ipBlock.except[1]: `11.0.0.0/16` is not a part of cidr, which is `10.0.0.0/8`
            spec.egress[0].to[0].ipBlock.except[2]: `x` is not a range of addresses such as 10.64.3.0/24
            spec.egress[0].to[1].ipBlock.cidr: is missing"#]],
    );
}

#[test]
fn rules_of_egress_policies_are_sound() {
    refused(
        document(
            Kind::EgressPolicy,
            "{egress: [{names: ['*', 'a.*.com', 10.0.0.1, '*.example.com'], ports: [{port: http}]}, {}]}",
        ),
        &expect![[r#"
            spec.egress[0].names[0]: `*` may have `*` only as its whole first part, such as *.example.com
            spec.egress[0].names[1]: `a.*.com` may have `*` only as its whole first part, such as *.example.com
            spec.egress[0].names[2]: `10.0.0.1` is an IP address, should be a DNS name
            spec.egress[0].ports[0].port: must be a number: hosts outside the cluster have no names for their ports
            spec.egress[1].names: is missing; write for example api.example.com or *.example.com"#]],
    );
    refused(
        document(Kind::EgressPolicy, "{}"),
        &expect!["spec.egress: is missing; write for example `- names: [api.example.com]`"],
    );
}

#[test]
fn an_ingress_is_sound() {
    refused(
        document(Kind::Ingress, "{}"),
        &expect!["spec: needs rules or a defaultBackend"],
    );
    refused(
        document(
            Kind::Ingress,
            "{tls: [{hosts: [10.0.0.1], secretName: A}], rules: [{host: '*.*.com', http: {paths: []}}, {host: a.com, http: {paths: [
              {path: api, pathType: Prefix, backend: {service: {name: web, port: {name: http, number: 80}}}},
              {path: /a//b, pathType: Exact, backend: {resource: {kind: Bucket, name: b}}},
              {path: '/a(', backend: {service: {}}},
              {path: /, backend: {}}]}}]}",
        ),
        &expect![[r#"
            spec.tls[0].hosts[0]: `10.0.0.1` is an IP address, should be a DNS name
            spec.tls[0].secretName: `A` must consist of lower-case letters, digits, `-` and `.`, and each part between dots must start and end with a letter or digit
            spec.rules[0].host: `*.*.com` may have `*` only as its whole first part, such as *.example.com
            spec.rules[0].http.paths: is missing; write at least one path with its backend
            spec.rules[1].http.paths[0].path: `api` must begin with `/`
            spec.rules[1].http.paths[0].backend.service.port: has a name and a number: write one of them
            spec.rules[1].http.paths[1].path: `/a//b` has `//`, which requests do not have once their paths are normalized
            spec.rules[1].http.paths[2].backend.service.name: is missing
            spec.rules[1].http.paths[2].backend.service.port: is missing; write the number or the name of a port of the service
            spec.rules[1].http.paths[3].backend: needs a service, with its name and port"#]],
    );
}

#[test]
fn paths_may_be_regular_expressions() {
    let with = |path: &str| {
        let backend = "backend: {service: {name: web, port: {number: 80}}}";
        let mut ingress = document(
            Kind::Ingress,
            &format!("{{rules: [{{http: {{paths: [{{path: '{path}', {backend}}}]}}}}]}}"),
        );
        ingress["metadata"]["annotations"] = json!({ "nginx.ingress.kubernetes.io/rewrite-target": "/$2" });
        ingress
    };
    admitted(with("/api(/|$)(.*)"));
    refused(
        with("/api(/|$"),
        &expect![[
            r#"spec.rules[0].http.paths[0].path: `/api(/|$` is not a regular expression: found open group without closing ')'"#
        ]],
    );
    refused(
        with("/.*(?!api)"),
        &expect![
            "spec.rules[0].http.paths[0].path: `/.*(?!api)` is not a regular expression: look-around is not supported"
        ],
    );
}

fn annotated_ingress(annotations: Value) -> Value {
    let mut ingress = document(
        Kind::Ingress,
        "{defaultBackend: {service: {name: web, port: {name: http}}}}",
    );
    ingress["metadata"]["annotations"] = annotations;
    ingress
}

#[test]
fn guards_of_an_ingress_are_left_to_the_server() {
    admitted(annotated_ingress(
        json!({ "nginx.ingress.kubernetes.io/denylist-source-range": "10.0.0.0/8", "nginx.ingress.kubernetes.io/enable-modsecurity": "false" }),
    ));
}

#[test]
fn the_two_classes_of_an_ingress_have_to_agree() {
    let mut guarded = annotated_ingress(
        json!({ "nginx.ingress.kubernetes.io/auth-type": "basic", "kubernetes.io/ingress.class": "nginx" }),
    );
    guarded["spec"]["ingressClassName"] = "other".into();
    refused(
        guarded,
        &expect![
            "metadata.annotations[kubernetes.io/ingress.class]: `nginx` contradicts spec.ingressClassName, which is `other`: remove one of them"
        ],
    );
}

#[test]
fn manifests_of_older_versions_get_a_migration_hint() {
    let old = |version: &str, spec: &str| {
        read(&format!(
            "apiVersion: {version}\nkind: Ingress\nmetadata: {{name: a}}\nspec: {spec}"
        ))
    };
    refused(
        old("networking.k8s.io/v1beta1", "{}"),
        &expect![
            "apiVersion: Ingress is in `networking.k8s.io/v1`, not in `networking.k8s.io/v1beta1`: write `apiVersion: networking.k8s.io/v1`"
        ],
    );
    refused(
        old(
            "networking.k8s.io/v1",
            "{backend: {serviceName: a, servicePort: 80}, rules: [{http: {paths: [{backend: {serviceName: a, servicePort: 80}}]}}]}",
        ),
        &expect![[r#"
            spec.backend: is not a known field; did you mean `defaultBackend`?
            spec.rules[0].http.paths[0].backend.serviceName: is not a known field; did you mean `service.name`?
            spec.rules[0].http.paths[0].backend.servicePort: is not a known field; did you mean `service.port.number`?
            spec.rules[0].http.paths[0].backend: needs a service, with its name and port"#]],
    );
}

#[test]
fn ingress_classes_are_sound() {
    completed(
        Kind::IngressClass,
        "{controller: traefik.io/ingress-controller}",
        &expect![[r#"
            controller: traefik.io/ingress-controller
        "#]],
    );
    refused(
        document(Kind::IngressClass, "{controller: nginx}"),
        &expect!["spec.controller: `nginx` is not a domain and a path such as skep.io/ingress"],
    );
    refused(
        document(Kind::IngressClass, "{}"),
        &expect!["spec.controller: is missing; write for example `skep.io/ingress`"],
    );
}

#[test]
fn address_pools_are_sound() {
    admitted(document(
        Kind::AddressPool,
        "{addresses: [192.168.1.200-192.168.1.220, 192.168.1.224/28, 192.168.1.9]}",
    ));
    refused(
        document(
            Kind::AddressPool,
            "{addresses: [10.0.0.0/8, 10.1.1.1, 'fd00::/64', 10.0.0.9-10.0.0.1, 127.0.0.1], nodeSelector: {matchLabels: {a: b c}}}",
        ),
        &expect![[r#"
            spec.addresses[1]: `10.1.1.1` has addresses that `10.0.0.0/8` has too
            spec.addresses[3]: `10.0.0.9-10.0.0.1` must be an address, a range such as 192.168.1.200-192.168.1.220, or a block such as 192.168.1.224/28
            spec.addresses[4]: `127.0.0.1` may not be used: it is an unspecified, loopback, link-local, broadcast or multicast address
            spec.addresses: has 16777218 addresses, 65536 are allowed
            spec.nodeSelector.matchLabels[a]: `b c` must consist of letters, digits, `-`, `_` and `.`, and start and end with a letter or digit"#]],
    );
    refused(
        document(Kind::AddressPool, "{}"),
        &expect!["spec.addresses: is missing; write for example 192.168.1.200-192.168.1.220"],
    );
}

#[test]
fn a_certificate_gets_its_defaults() {
    completed(
        Kind::Certificate,
        "{secretName: web-tls, issuerRef: {name: ca}, dnsNames: ['*.example.com'], duration: 2160h0m0s, renewBefore: 360h}",
        &expect![[r#"
            dnsNames:
            - "*.example.com"
            duration: 2160h0m0s
            issuerRef:
              group: cert-manager.io
              kind: Issuer
              name: ca
            renewBefore: 360h
            secretName: web-tls
        "#]],
    );
}

#[test]
fn a_certificate_is_sound() {
    refused(
        document(Kind::Certificate, "{}"),
        &expect![[r#"
        spec.secretName: is missing
        spec.issuerRef.name: is missing
        spec.dnsNames: is missing; write the names that the certificate is for"#]],
    );
    refused(
        document(
            Kind::Certificate,
            "{secretName: a, issuerRef: {name: a, kind: AWSPCAIssuer}, dnsNames: [a_b], ipAddresses: [a], uris: [a], emailAddresses: [a],
              duration: 30m, renewBefore: soon, renewBeforePercentage: 100, usages: [flying], privateKey: {algorithm: ECDSA, size: 2048},
              keystores: {jks: {create: true}}, nameConstraints: {critical: true}}",
        ),
        &expect![[r#"
            spec.keystores: is not implemented by skep
            spec.nameConstraints: is not implemented by skep, and is refused because it concerns security
            spec.issuerRef.kind: `AWSPCAIssuer` is not supported: write Issuer or ClusterIssuer
            spec.dnsNames[0]: `a_b` must consist of lower-case letters, digits, `-` and `.`, and each part between dots must start and end with a letter or digit
            spec.ipAddresses[0]: `a` is not an IP address such as 10.0.0.1
            spec.uris[0]: `a` is not a URI such as spiffe://example.com/web
            spec.emailAddresses[0]: `a` is not an e-mail address such as admin@example.com
            spec.duration: 30m is less than 60m
            spec.renewBefore: `soon` is not a duration such as 30s, 5m or 1h30m
            spec.renewBeforePercentage: 100 is not between 1 and 99
            spec.privateKey.size: 2048 is not supported for ECDSA: write one of 256, 384
            spec.usages[0]: `flying` is not supported: write one of signing, digital signature, content commitment, key encipherment, key agreement, data encipherment, cert sign, crl sign, encipher only, decipher only, any, server auth, client auth, code signing, email protection, s/mime, ipsec end system, ipsec tunnel, ipsec user, timestamping, ocsp signing, microsoft sgc, netscape sgc"#]],
    );
    refused(
        document(
            Kind::Certificate,
            "{secretName: a, issuerRef: {name: a}, commonName: a, duration: 24h, renewBefore: 48h, privateKey: {algorithm: Ed25519, size: 256}}",
        ),
        &expect![[r#"
            spec.renewBefore: must be shorter than duration, which is 2160h where not stated
            spec.privateKey.size: must be left out for Ed25519"#]],
    );
}

#[test]
fn an_issuer_has_one_signing_method() {
    let acme = "{acme: {server: 'https://acme.example.com/directory', email: a@example.com, privateKeySecretRef: {name: a},
      solvers: [{http01: {ingress: {ingressClassName: nginx, podTemplate: {spec: {}}}}}]}}";
    for spec in ["{selfSigned: {}}", "{ca: {secretName: ca}}", acme] {
        let decoded = admitted(document(Kind::ClusterIssuer, spec));
        assert_eq!(decoded.warnings, Vec::<String>::new());
    }
    refused(
        document(Kind::Issuer, "{}"),
        &expect!["spec: needs one of acme, ca and selfSigned, such as `selfSigned: {}`"],
    );
    refused(
        document(Kind::Issuer, "{vault: {server: x}}"),
        &expect!["spec.vault: is not implemented by skep"],
    );
    refused(
        document(Kind::Issuer, "{selfSigned: {}, ca: {secretName: a}}"),
        &expect!["spec: has ca and selfSigned; only one of them may be set"],
    );
}

#[test]
fn an_acme_issuer_is_sound() {
    refused(
        document(
            Kind::Issuer,
            "{acme: {server: 'http://a', email: a, caBundle: eA==, skipTLSVerify: true, externalAccountBinding: {},
              solvers: [{dns01: {route53: {region: a}}}, {http01: {ingress: {class: a, name: b}}}]}}",
        ),
        &expect![[r#"
            spec.acme.solvers[0].dns01.route53: is not implemented by skep; use rfc2136, or a hook: a program on the servers that writes the record at any DNS provider
            spec.acme.server: `http://a` is not an address that begins with https://
            spec.acme.email: `a` is not an e-mail address such as admin@example.com
            spec.acme.privateKeySecretRef.name: is missing
            spec.acme.caBundle: is not a PEM certificate in base64: write what `base64 -w0 ca.crt` prints
            spec.acme.caBundle: has no effect where skipTLSVerify is true: remove one of them
            spec.acme.externalAccountBinding.keyID: is missing
            spec.acme.externalAccountBinding.keySecretRef.name: is missing
            spec.acme.solvers[1].http01.ingress: has several of class, ingressClassName and name; only one of them may be set"#]],
    );
}

fn acme_issuer(kind: Kind, solvers: &str) -> Value {
    let acme = format!("server: 'https://a', privateKeySecretRef: {{name: a}}, solvers: [{solvers}]");
    document(kind, &format!("{{acme: {{{acme}}}}}"))
}

#[test]
fn a_name_server_is_a_host_or_an_address_with_an_optional_port() {
    for server in [
        "ns.a.com",
        "NS.a.com.:",
        "192.0.2.1:5353",
        "[2001:db8::1]",
        "[2001:db8::1]:53",
    ] {
        admitted(acme_issuer(
            Kind::Issuer,
            &format!("{{dns01: {{rfc2136: {{nameserver: '{server}'}}}}}}"),
        ));
    }
}

#[test]
fn only_a_cluster_issuer_may_have_a_hook() {
    let hook = "{selector: {dnsZones: [a.com]}, dns01: {hook: {program: /bin/dns}}}";
    admitted(acme_issuer(Kind::ClusterIssuer, hook));
    refused(
        acme_issuer(Kind::Issuer, hook),
        &expect![
            "spec.acme.solvers[0].dns01.hook: runs a program on the servers, which only a ClusterIssuer may: ask an administrator for one"
        ],
    );
}

#[test]
fn a_dns01_solver_has_one_valid_provider() {
    refused(
        acme_issuer(
            Kind::ClusterIssuer,
            "{dns01: {route53: {}}}, {dns01: {hook: {program: dns}}}, {http01: {}, dns01: {}},
             {dns01: {rfc2136: {nameserver: '2001:db8::1', tsigAlgorithm: sha256, tsigKeyName: a..b}}}",
        ),
        &expect![[r#"
            spec.acme.solvers[0].dns01: needs rfc2136, or a hook: a program on the servers that writes the record at any DNS provider
            spec.acme.solvers[1].dns01.hook.program: must be an absolute path without `..`
            spec.acme.solvers[1].selector: needs dnsZones or dnsNames: the names for which certificates may have the hook run
            spec.acme.solvers[2]: has http01 and dns01; write a solver for each
            spec.acme.solvers[3].dns01.rfc2136.nameserver: must be a host with an optional port, such as ns1.example.com, 192.0.2.1:53 or [2001:db8::1]:53
            spec.acme.solvers[3].dns01.rfc2136.tsigAlgorithm: is not supported: write one of HMACMD5, HMACSHA1, HMACSHA256, HMACSHA512
            spec.acme.solvers[3].dns01.rfc2136.tsigKeyName: is not a DNS name: write the key's name as the name server has it
            spec.acme.solvers[3].dns01.rfc2136.tsigSecretSecretRef.name: is missing
            spec.acme.solvers[3].dns01.rfc2136.tsigSecretSecretRef.key: is missing"#]],
    );
}

#[test]
fn services_are_counted_by_quotas() {
    let quota = document(
        Kind::ResourceQuota,
        "{hard: {services: 5, services.nodeports: 2, services.loadbalancers: 1, count/ingresses.networking.k8s.io: 3}}",
    );
    let decoded = admitted(quota);
    assert_eq!(decoded.warnings, Vec::<String>::new());
    let Object::ResourceQuota(quota) = decoded.object else {
        panic!("not a quota")
    };
    let used = |spec: &str| {
        let usage = quota.usage_of(&admitted(document(Kind::Service, spec)).object);
        let usage = usage.iter().map(|(name, amount)| format!("{name}={amount}"));
        usage.collect::<Vec<_>>().join(" ")
    };
    let ports = "ports: [{name: a, port: 1}, {name: b, port: 2}]";
    assert_eq!(used(&format!("{{{ports}}}")), "services=1");
    assert_eq!(
        used(&format!("{{type: LoadBalancer, {ports}}}")),
        "services=1 services.loadbalancers=1 services.nodeports=2"
    );
}

#[test]
fn a_pod_names_the_service_that_its_host_name_ends_with() {
    let pod = |fields: &str| {
        document(
            Kind::Pod,
            &format!("{{containers: [{{name: a, image: 'a:1'}}], {fields}}}"),
        )
    };
    let decoded = admitted(pod(
        "hostname: db-0, subdomain: db, setHostnameAsFQDN: true, enableServiceLinks: true",
    ));
    let Object::Pod(found) = decoded.object else {
        panic!("not a pod")
    };
    assert_eq!(
        (found.spec.subdomain.as_str(), found.spec.enable_service_links),
        ("db", None)
    );
    refused(
        pod("subdomain: a.b"),
        &expect![
            "spec.subdomain: `a.b` must consist of lower-case letters, digits and `-`, and start and end with a letter or digit"
        ],
    );
}
