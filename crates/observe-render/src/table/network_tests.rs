use expect_test::{Expect, expect};
use skep_api::{Object, yaml};

use super::{tests::check, *};

/// Checks the row of an object, created at the start of the test.
fn row_of(manifest: &str, expected: &Expect) {
    check(object(manifest), expected);
}

fn object(manifest: &str) -> Object {
    let mut document = yaml::manifests(manifest).unwrap().remove(0);
    document["metadata"]["creationTimestamp"] = skep_test_kit::start().to_string().into();
    Object::from_value(document).unwrap_or_else(|error| panic!("{error}"))
}

#[test]
fn services_show_where_they_are_reached() {
    let service = |rest: &str| format!("apiVersion: v1\nkind: Service\nmetadata: {{name: web}}\n{rest}");
    row_of(
        &service(
            "spec: {clusterIP: 10.96.0.20, selector: {app: web, tier: front}, ports: [{port: 80}, {port: 53, protocol: UDP}]}",
        ),
        &expect![[r#"
            NAME: web
            TYPE: ClusterIP
            CLUSTER-IP: 10.96.0.20
            EXTERNAL-IP: <none>
            PORT(S): 80/TCP,53/UDP
            AGE: 10m
            SELECTOR*: app=web,tier=front"#]],
    );
    row_of(
        &service("spec: {type: LoadBalancer, clusterIP: 10.96.0.20, ports: [{port: 80, nodePort: 30080}]}"),
        &expect![[r#"
            NAME: web
            TYPE: LoadBalancer
            CLUSTER-IP: 10.96.0.20
            EXTERNAL-IP: <pending>
            PORT(S): 80:30080/TCP
            AGE: 10m
            SELECTOR*: <none>"#]],
    );
    row_of(
        &service(
            "spec: {type: LoadBalancer, clusterIP: 10.96.0.20, externalIPs: [192.0.2.9, 192.0.2.7], ports: [{port: 80}]}
status: {loadBalancer: {ingress: [{ip: 192.0.2.7}, {hostname: lb.example.com}]}}",
        ),
        &expect![[r#"
            NAME: web
            TYPE: LoadBalancer
            CLUSTER-IP: 10.96.0.20
            EXTERNAL-IP: 192.0.2.7,lb.example.com,192.0.2.9
            PORT(S): 80/TCP
            AGE: 10m
            SELECTOR*: <none>"#]],
    );
    row_of(
        &service("spec: {type: ExternalName, externalName: db.example.com}"),
        &expect![[r#"
            NAME: web
            TYPE: ExternalName
            CLUSTER-IP: <none>
            EXTERNAL-IP: db.example.com
            PORT(S): <none>
            AGE: 10m
            SELECTOR*: <none>"#]],
    );
}

#[test]
fn endpoints_show_the_first_of_them() {
    row_of(
        "apiVersion: v1
kind: Endpoints
metadata: {name: web}
subsets: [{addresses: [{ip: 10.0.0.1}, {ip: 10.0.0.2}], ports: [{port: 80}, {port: 81}]}]",
        &expect![[r#"
            NAME: web
            ENDPOINTS: 10.0.0.1:80,10.0.0.1:81,10.0.0.2:80 + 1 more...
            AGE: 10m"#]],
    );
    row_of(
        "apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: web-x}
endpoints: [{addresses: [10.0.0.1]}, {addresses: [10.0.0.2]}]
ports: [{port: 80}]",
        &expect![[r#"
            NAME: web-x
            ADDRESSTYPE: IPv4
            PORTS: 80
            ENDPOINTS: 10.0.0.1,10.0.0.2
            AGE: 10m"#]],
    );
}

#[test]
fn policies_and_pools_show_whom_they_are_about() {
    row_of(
        "apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: deny}
spec: {podSelector: {}}",
        &expect![[r#"
            NAME: deny
            POD-SELECTOR: <none>
            AGE: 10m"#]],
    );
    row_of(
        "apiVersion: skep.io/v1
kind: EgressPolicy
metadata: {name: pay}
spec: {podSelector: {matchLabels: {app: pay}}, egress: [{names: [a.com, b.com]}, {names: ['*.c.com', d.com]}]}",
        &expect![[r#"
            NAME: pay
            POD-SELECTOR: app=pay
            HOSTS: a.com,b.com,*.c.com + 1 more...
            AGE: 10m"#]],
    );
    row_of(
        "apiVersion: skep.io/v1
kind: AddressPool
metadata: {name: lan}
spec: {addresses: [192.168.1.200-192.168.1.220]}
status: {assigned: 2, free: 19}",
        &expect![[r#"
            NAME: lan
            ADDRESSES: 192.168.1.200-192.168.1.220
            AUTO-ASSIGN: true
            ASSIGNED: 2
            FREE: 19
            AGE: 10m"#]],
    );
}

#[test]
fn ingresses_and_certificates_show_hosts_and_expiry() {
    let ingress = |spec: &str| {
        format!("apiVersion: networking.k8s.io/v1\nkind: Ingress\nmetadata: {{name: web}}\nspec: {spec}\n")
    };
    row_of(
        &ingress(
            "{ingressClassName: nginx, tls: [{}], rules: [{host: a.com}, {host: b.com}, {host: c.com}, {host: d.com}]}",
        ),
        &expect![[r#"
            NAME: web
            CLASS: nginx
            HOSTS: a.com,b.com,c.com + 1 more...
            ADDRESS:
            PORTS: 80, 443
            AGE: 10m"#]],
    );
    row_of(
        &(ingress("{rules: [{}]}") + "status: {loadBalancer: {ingress: [{ip: 192.0.2.7}]}}"),
        &expect![[r#"
            NAME: web
            CLASS: <none>
            HOSTS: *
            ADDRESS: 192.0.2.7
            PORTS: 80
            AGE: 10m"#]],
    );
    row_of(
        "apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: {name: skep, annotations: {ingressclass.kubernetes.io/is-default-class: 'true'}}
spec: {controller: skep.io/ingress}",
        &expect![[r#"
            NAME: skep
            CONTROLLER: skep.io/ingress
            PARAMETERS: <none>
            AGE: 10m
            DEFAULT*: true"#]],
    );
    let certificate = |status: &str| {
        format!(
            "apiVersion: cert-manager.io/v1\nkind: Certificate\nmetadata: {{name: web}}
spec: {{secretName: web-tls, issuerRef: {{name: ca}}}}\n{status}"
        )
    };
    row_of(
        &certificate(""),
        &expect![[r#"
        NAME: web
        READY:
        SECRET: web-tls
        EXPIRES: <none>
        AGE: 10m
        ISSUER*: ca
        STATUS*:"#]],
    );
    let ready = "conditions: [{type: Ready, status: 'True', message: it is up to date}]";
    row_of(
        &certificate(&format!("status: {{notAfter: 2026-04-01T00:00:00Z, {ready}}}")),
        &expect![[r#"
            NAME: web
            READY: True
            SECRET: web-tls
            EXPIRES: in 89d
            AGE: 10m
            ISSUER*: ca
            STATUS*: it is up to date"#]],
    );
    row_of(
        &format!(
            "apiVersion: cert-manager.io/v1\nkind: ClusterIssuer\nmetadata: {{name: ca}}\nspec: {{}}\nstatus: {{{ready}}}"
        ),
        &expect![[r#"
            NAME: ca
            READY: True
            AGE: 10m
            STATUS*: it is up to date"#]],
    );
    assert_eq!(until(skep_test_kit::at(60), skep_test_kit::start()), "60s ago");
}
