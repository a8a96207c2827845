//! Services, endpoints, policies, ingresses and certificates: what is accepted, what is refused, and in which words.

mod certificates;
mod ingresses;
mod policies;
mod services;

use expect_test::Expect;
use serde_json::Value;
use skep_api::{
    Kind,
    admit::{Decoded, Validation, decode},
    validate, yaml,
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

/// The errors of an update from one spec to the other.
fn update(kind: Kind, old: &str, new: &str, expected: &Expect) {
    let object = |spec| admitted(document(kind, spec)).object;
    let errors = validate::update(&object(old), &object(new));
    let lines: Vec<String> = errors.iter().map(ToString::to_string).collect();
    expected.assert_eq(&lines.join("\n"));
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
