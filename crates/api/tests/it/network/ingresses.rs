//! Validation of Ingresses and their classes.

use expect_test::expect;
use serde_json::{Value, json};
use skep_api::Kind;

use super::{admitted, completed, document, read, refused, update};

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
