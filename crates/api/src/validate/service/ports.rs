//! The ports of a service.

use std::collections::BTreeSet;

use crate::{IntOrString, Service, ServicePort, ServiceType, errors::Errors, names, path::Path};

use super::meta;

/// Checks the ports, which are found at `path`.
pub(super) fn check(service: &Service, path: &Path<'_>, errors: &mut Errors) {
    let spec = &service.spec;
    if spec.ports.is_empty() && !service.is_headless() && spec.r#type != ServiceType::ExternalName {
        errors.required(path, "is missing; write for example `- port: 80`");
    }
    let mut names = BTreeSet::new();
    let mut numbers = BTreeSet::new();
    let mut node_ports = BTreeSet::new();
    for (index, port) in spec.ports.iter().enumerate() {
        let path = path.index(index);
        if port.name.is_empty() && spec.ports.len() > 1 {
            errors.required(
                &path.field("name"),
                "is missing; of several ports each needs a name",
            );
        } else if !port.name.is_empty() && !names.insert(&port.name) {
            errors.duplicate(&path.field("name"), &port.name);
        }
        one(port, &path, errors);
        if !numbers.insert((port.port, port.protocol.as_str())) {
            errors.duplicate(&path, &format!("{}/{}", port.port, port.protocol));
        }
        if port.node_port != 0 && !node_ports.insert((port.node_port, port.protocol.as_str())) {
            errors.duplicate(&path.field("nodePort"), &port.node_port.to_string());
        }
        let has_node_ports = matches!(spec.r#type, ServiceType::NodePort | ServiceType::LoadBalancer);
        if port.node_port != 0 && !has_node_ports {
            errors.forbidden(
                &path.field("nodePort"),
                "must be left out unless the type is NodePort or LoadBalancer",
            );
        }
    }
}

fn one(port: &ServicePort, path: &Path<'_>, errors: &mut Errors) {
    if !port.name.is_empty() {
        errors.about(&path.field("name"), &port.name, names::dns_label(&port.name));
    }
    if port.port == 0 {
        errors.required(
            &path.field("port"),
            "is missing; write the port that clients connect to",
        );
    } else {
        meta::port(port.port, &path.field("port"), errors);
    }
    match &port.target_port {
        Some(IntOrString::Int(number)) => meta::port(*number, &path.field("targetPort"), errors),
        Some(IntOrString::String(name)) => {
            errors.about(&path.field("targetPort"), name, names::port_name(name));
        }
        None => {}
    }
    if port.node_port != 0 {
        meta::port(port.node_port, &path.field("nodePort"), errors);
    }
    if let Some(protocol) = &port.app_protocol {
        errors.about(
            &path.field("appProtocol"),
            protocol,
            names::qualified_name(protocol),
        );
    }
}
