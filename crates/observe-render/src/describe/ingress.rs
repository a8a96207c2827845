//! Ingresses and their classes.

use skep_api::{
    Ingress, IngressBackend, IngressClass, IngressTls, Kind, ObjectKey, Service, ServiceBackendPort,
    ServicePort, Time,
};
use skep_proto::RouteTraffic;
use skep_state::State;

use super::{endpoints, labels, names, page::Page, waiting};
use crate::{
    cells::{NONE, or_none},
    table::outside_addresses,
};

pub(super) fn ingress(
    page: &mut Page,
    state: &State,
    ingress: &Ingress,
    requests: &[RouteTraffic],
    now: Time,
) {
    let meta = &ingress.metadata;
    let spec = &ingress.spec;
    let backend = |backend: &IngressBackend| self::backend(state, &meta.namespace, backend);
    names(page, meta);
    let addresses = outside_addresses(&ingress.status.load_balancer);
    page.field(0, "Address", or_none(addresses.join(",")));
    page.field(0, "Ingress Class", class_of(state, ingress));
    let default = spec.default_backend.as_ref().map_or(NONE.to_owned(), &backend);
    page.field(0, "Default backend", &default);
    if !spec.tls.is_empty() {
        page.heading(0, "TLS");
        for tls in &spec.tls {
            page.text(1, &terminates(state, &meta.namespace, tls));
        }
    }
    page.heading(0, "Rules");
    let mut rows = Vec::new();
    for rule in &spec.rules {
        let host = if rule.host.is_empty() { "*" } else { &rule.host };
        rows.push(vec![host.to_owned(), String::new(), String::new()]);
        let paths = rule.http.iter().flat_map(|http| &http.paths);
        rows.extend(paths.map(|route| vec![String::new(), route.path.clone(), backend(&route.backend)]));
    }
    if rows.is_empty() {
        rows.push(vec!["*".to_owned(), "*".to_owned(), default]);
    }
    page.table(1, &["Host", "Path", "Backends"], rows);
    let waits = waiting::ingress(state, ingress, now);
    if !waits.is_empty() {
        page.list(0, "Waiting for", waits);
    }
    if !requests.is_empty() {
        page.heading(0, "Requests since the servers started");
        let header = ["Host", "Path", "Requests", "Failed", "Mean Time"];
        page.table(1, &header, requests.iter().map(answered));
    }
    labels(page, 0, meta);
}

fn answered(route: &RouteTraffic) -> Vec<String> {
    let or_any = |text: &str| {
        if text.is_empty() {
            "*".to_owned()
        } else {
            text.to_owned()
        }
    };
    let mean = route.millis / route.requests.max(1);
    vec![
        or_any(&route.host),
        or_any(&route.path),
        route.requests.to_string(),
        route.failures.to_string(),
        format!("{mean} ms"),
    ]
}

/// The class that the ingress names, or the one that it gets.
fn class_of(state: &State, ingress: &Ingress) -> String {
    let mut classes = state.list::<IngressClass>(None);
    match ingress.class() {
        Some(name) if classes.any(|class| class.metadata.name == name) => name.to_owned(),
        Some(name) if IngressClass::serves(Some(name), []) => name.to_owned(),
        Some(name) => format!("{name} (which does not exist)"),
        None => classes
            .find(|class| class.is_default_class())
            .map_or(NONE.to_owned(), |class| {
                format!("{} (default)", class.metadata.name)
            }),
    }
}

/// `web-tls terminates shop.example.com`.
fn terminates(state: &State, namespace: &str, tls: &IngressTls) -> String {
    let hosts = match tls.hosts.is_empty() {
        true => "the hosts of its certificate".to_owned(),
        false => tls.hosts.join(","),
    };
    let secret = ObjectKey::new(namespace, &tls.secret_name);
    match tls.secret_name.as_str() {
        "" => format!("the default certificate terminates {hosts}"),
        name if state.object(Kind::Secret, &secret).is_some() => format!("{name} terminates {hosts}"),
        name => format!("{name} terminates {hosts} (<error: secret \"{name}\" not found>)"),
    }
}

/// `web:80 (10.244.0.7:8080)`.
fn backend(state: &State, namespace: &str, backend: &IngressBackend) -> String {
    let Some(wanted) = &backend.service else {
        return NONE.to_owned();
    };
    let name = &wanted.name;
    let port = match &wanted.port {
        ServiceBackendPort { name, .. } if !name.is_empty() => name.clone(),
        ServiceBackendPort { number, .. } => number.to_string(),
    };
    let service: Option<&Service> = state.get(&ObjectKey::new(namespace, name));
    if let Some(external) = service.and_then(Service::external_name) {
        return format!("{name}:{port} ({external})");
    }
    let is_it = |one: &&ServicePort| one.name == port || one.port.to_string() == port;
    let found = match service.map(|service| (service, service.spec.ports.iter().find(is_it))) {
        None => format!("<error: service \"{name}\" not found>"),
        Some((_, None)) => format!("<error: service \"{name}\" has no port {port}>"),
        Some((service, Some(port))) => endpoints::behind_proxy(state, service, port),
    };
    format!("{name}:{port} ({found})")
}

pub(super) fn class(page: &mut Page, state: &State, class: &IngressClass) {
    names(page, &class.metadata);
    labels(page, 0, &class.metadata);
    page.field(0, "Controller", &class.spec.controller);
    page.field(0, "Default", class.is_default_class().to_string());
    let is_of_it = |ingress: &&Ingress| match ingress.class() {
        Some(name) => name == class.metadata.name,
        None => class.is_default_class(),
    };
    let ingresses = state.list::<Ingress>(None).filter(is_of_it).count();
    page.field(0, "Ingresses", ingresses.to_string());
}
