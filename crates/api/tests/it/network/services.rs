//! Defaults, validation and updates of Services, their endpoints and address pools.

use expect_test::expect;
use serde_json::{Value, json};
use skep_api::{Kind, Object, merge};

use super::{admitted, completed, document, read, refused, update};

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
    admitted(named);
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
