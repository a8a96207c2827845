//! `deploy.placement` and `platform`: constraints as node affinity, preferences as topology spread.

use serde_json::{Value as Json, json};
use skep_api::{names, well_known::HOSTNAME};

use super::Service;
use crate::{Report, node::Node};

const MANAGER: &str = "node-role.kubernetes.io/control-plane";
const ARCH: &str = "kubernetes.io/arch";

pub(super) fn affinity(service: &Service<'_>, selector: &Json, report: &mut Report) -> Json {
    let placement = &service.node["deploy"]["placement"];
    let mut required = Vec::new();
    for node in placement["constraints"].items() {
        let requirement = report.keep(&node.at, constraint(node.str()));
        if requirement
            .as_ref()
            .is_some_and(|requirement| requirement["key"] == MANAGER)
        {
            report.warn(
                &node.at,
                format!("managers are the nodes with a label: `skep label node NAME {MANAGER}=`"),
            );
        }
        required.extend(requirement);
    }
    if let Some(arch) = service.node["platform"].str().split('/').nth(1) {
        required.push(json!({"key": ARCH, "operator": "In", "values": [architecture(arch)]}));
    }
    let nodes =
        (!required.is_empty()).then(|| json!({"nodeSelectorTerms": [{"matchExpressions": required}]}));
    let apart = (placement["max_replicas_per_node"].number() == Some(1))
        .then(|| json!([{"topologyKey": HOSTNAME, "labelSelector": selector}]));
    json!({
        "nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": nodes},
        "podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": apart},
    })
}

pub(super) fn spread(placement: &Node, selector: &Json, report: &mut Report) -> Vec<Json> {
    let mut constraints = Vec::new();
    for preference in placement["preferences"].items() {
        let key = report.keep(&preference.at, node_label(preference["spread"].str()));
        constraints.push(json!({"topologyKey": key, "maxSkew": 1, "whenUnsatisfiable": "ScheduleAnyway", "labelSelector": selector}));
    }
    if let Some(most @ 2..) = placement["max_replicas_per_node"].number() {
        // With fewer domains than `minDomains`, the skew is measured from 0, which makes it a cap.
        constraints.push(json!({"topologyKey": HOSTNAME, "maxSkew": most, "minDomains": i32::MAX, "whenUnsatisfiable": "DoNotSchedule", "labelSelector": selector}));
    }
    constraints
}

fn constraint(text: &str) -> Result<Json, String> {
    let is_equal = text.contains("==");
    let sides = text.split_once(if is_equal { "==" } else { "!=" });
    let (attribute, value) = sides.ok_or_else(|| {
        format!("`{text}` is not a constraint: write it like node.labels.disk == ssd, or with !=")
    })?;
    let attribute = attribute.trim();
    let value = value.trim();
    if attribute == "node.role" {
        let operator = match (value.to_ascii_lowercase().as_str(), is_equal) {
            ("manager", true) | ("worker", false) => "Exists",
            ("manager" | "worker", _) => "DoesNotExist",
            _ => return Err(format!("unknown role `{value}`: write manager or worker")),
        };
        return Ok(json!({"key": MANAGER, "operator": operator}));
    }
    if let Some(problem) = names::label_value(value) {
        return Err(format!("`{value}` {problem}"));
    }
    let key = node_label(attribute)?;
    let value = if key == ARCH { architecture(value) } else { value };
    Ok(json!({"key": key, "operator": if is_equal { "In" } else { "NotIn" }, "values": [value]}))
}

fn node_label(attribute: &str) -> Result<&str, String> {
    match attribute {
        "node.id" | "node.hostname" => Ok(HOSTNAME),
        "node.platform.os" => Ok("kubernetes.io/os"),
        "node.platform.arch" => Ok(ARCH),
        _ => ["node.labels.", "engine.labels."].iter().find_map(|prefix| attribute.strip_prefix(prefix)).ok_or_else(|| {
            format!("unknown attribute `{attribute}`: write node.hostname, node.role, node.platform.os, node.platform.arch or node.labels.NAME")
        }),
    }
}

fn architecture(name: &str) -> &str {
    match name {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}
