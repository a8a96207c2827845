//! Ingresses and their classes.

use super::meta;
use crate::{
    HttpIngressPath, Ingress, IngressBackend, IngressClass, IngressRule, IngressTls, PathCompiler, PathType,
    errors::Errors, names, path::Path,
};

/// Parts that are removed from paths before they are matched.
const NORMALIZED: [&str; 5] = ["//", "/./", "/../", "%2f", "%2F"];

/// Checks an ingress, whose spec is found at `path`.
pub(crate) fn check(ingress: &Ingress, path: &Path<'_>, errors: &mut Errors) {
    let spec = &ingress.spec;
    annotations(ingress, errors);
    if let Some(class) = &spec.ingress_class_name {
        meta::reference(class, &path.field("ingressClassName"), errors);
    }
    if spec.rules.is_empty() && spec.default_backend.is_none() {
        errors.required(path, "needs rules or a defaultBackend");
    }
    if let Some(default) = &spec.default_backend {
        backend(default, &path.field("defaultBackend"), errors);
    }
    let list = path.field("tls");
    for (index, one) in spec.tls.iter().enumerate() {
        tls(one, &list.index(index), errors);
    }
    let list = path.field("rules");
    let regex = ingress.has_regex_paths().then(|| PathCompiler::of(spec));
    for (index, one) in spec.rules.iter().enumerate() {
        rule(one, regex, &list.index(index), errors);
    }
}

/// Checks a class, whose spec is found at `path`.
pub(crate) fn class(class: &IngressClass, path: &Path<'_>, errors: &mut Errors) {
    if let Some(parameters) = &class.spec.parameters {
        let path = path.field("parameters");
        typed_reference(
            parameters.api_group.as_deref(),
            &parameters.kind,
            &parameters.name,
            &path,
            errors,
        );
        match (parameters.scope.as_deref(), &parameters.namespace) {
            (Some("Cluster"), None) => {}
            (Some("Namespace"), Some(name)) => {
                errors.about(&path.field("namespace"), name, names::dns_label(name));
            }
            _ => errors.invalid(
                &path.field("scope"),
                "must be Cluster, or Namespace along with a namespace",
            ),
        }
    }
    let name = &class.spec.controller;
    let path = path.field("controller");
    match name.split_once('/') {
        _ if name.is_empty() => errors.required(
            &path,
            format!("is missing; write for example `{}`", IngressClass::CONTROLLER),
        ),
        Some((domain, rest)) if !rest.is_empty() => errors.about(&path, name, names::dns_subdomain(domain)),
        _ => errors.invalid(
            &path,
            format!(
                "`{name}` is not a domain and a path such as {}",
                IngressClass::CONTROLLER
            ),
        ),
    }
}

fn typed_reference(group: Option<&str>, kind: &str, name: &str, path: &Path<'_>, errors: &mut Errors) {
    if let Some(group) = group {
        errors.about(&path.field("apiGroup"), group, names::dns_subdomain(group));
    }
    meta::required(kind, &path.field("kind"), errors);
    meta::required(name, &path.field("name"), errors);
}

fn annotations(ingress: &Ingress, errors: &mut Errors) {
    let path = Path::ROOT.field("metadata");
    let path = path.field("annotations");
    let annotations = &ingress.metadata.annotations;
    let old = annotations.get(Ingress::CLASS);
    let new = &ingress.spec.ingress_class_name;
    if let (Some(old), Some(new)) = (old, new)
        && old != new
    {
        let message =
            format!("`{old}` contradicts spec.ingressClassName, which is `{new}`: remove one of them");
        errors.invalid(&path.key(Ingress::CLASS), message);
    }
}

fn tls(tls: &IngressTls, path: &Path<'_>, errors: &mut Errors) {
    let list = path.field("hosts");
    for (index, host) in tls.hosts.iter().enumerate() {
        errors.about(&list.index(index), host, names::host_pattern(host));
    }
    if !tls.secret_name.is_empty() {
        meta::reference(&tls.secret_name, &path.field("secretName"), errors);
    }
}

fn rule(rule: &IngressRule, regex: Option<PathCompiler>, path: &Path<'_>, errors: &mut Errors) {
    if !rule.host.is_empty() {
        errors.about(&path.field("host"), &rule.host, names::host_pattern(&rule.host));
    }
    let Some(http) = &rule.http else { return };
    let path = path.field("http");
    let list = path.field("paths");
    if http.paths.is_empty() {
        errors.required(&list, "is missing; write at least one path with its backend");
    }
    for (index, route) in http.paths.iter().enumerate() {
        let path = list.index(index);
        errors.about(&path.field("path"), &route.path, wrong_path(route, regex));
        backend(&route.backend, &path.field("backend"), errors);
    }
}

/// The problem with the path of a route.
fn wrong_path(route: &HttpIngressPath, regex: Option<PathCompiler>) -> Option<String> {
    let path = &route.path;
    let exact = route.path_type == PathType::Exact;
    if path.is_empty() && route.path_type == PathType::ImplementationSpecific {
        return None;
    }
    if !path.starts_with('/') {
        return Some("must begin with `/`".to_owned());
    }
    if let Some(compiler) = regex.filter(|_| !exact) {
        let wrong = compiler.compile(path).err();
        return wrong.map(|error| format!("is not a regular expression: {error}"));
    }
    if route.path_type == PathType::ImplementationSpecific {
        return None;
    }
    let part = NORMALIZED.into_iter().find(|part| path.contains(part));
    let end = ["/.", "/.."].into_iter().find(|end| path.ends_with(end));
    part.or(end)
        .map(|part| format!("has `{part}`, which requests do not have once their paths are normalized"))
}

fn backend(backend: &IngressBackend, path: &Path<'_>, errors: &mut Errors) {
    let service = match (&backend.service, &backend.resource) {
        (Some(service), None) => service,
        (None, Some(resource)) => {
            let path = path.field("resource");
            typed_reference(
                resource.api_group.as_deref(),
                &resource.kind,
                &resource.name,
                &path,
                errors,
            );
            return errors.warn(&path, "skep's proxy sends requests to services only");
        }
        (None, None) => return errors.required(path, "needs a service, with its name and port"),
        (Some(_), Some(_)) => {
            return errors.invalid(path, "has service and resource; only one of them may be set");
        }
    };
    let path = path.field("service");
    if service.name.is_empty() {
        meta::required(&service.name, &path.field("name"), errors);
    } else {
        errors.about(
            &path.field("name"),
            &service.name,
            names::dns_label(&service.name),
        );
    }
    let port = &service.port;
    let path = path.field("port");
    match (port.name.as_str(), port.number) {
        ("", 0) => errors.required(
            &path,
            "is missing; write the number or the name of a port of the service",
        ),
        ("", number) => meta::port(number, &path.field("number"), errors),
        (name, 0) => errors.about(&path.field("name"), name, names::dns_label(name)),
        _ => errors.invalid(&path, "has a name and a number: write one of them"),
    }
}
