//! The cluster-wide objects that saved claims and pods depend on.

use serde_json::Value;

use super::document::{name, own_kind, text};

/// The kinds and names of the classes and host devices that a claim, a pod or a workload names.
pub(super) fn classes(object: &Value) -> impl Iterator<Item = (&str, &str)> {
    let spec = &object["spec"];
    let pods = [
        spec,
        &spec["template"]["spec"],
        &spec["jobTemplate"]["spec"]["template"]["spec"],
    ];
    let ephemeral = pods
        .into_iter()
        .flat_map(|pod| items(&pod["volumes"]))
        .map(|volume| &volume["ephemeral"]["volumeClaimTemplate"]);
    let claims = items(&spec["volumeClaimTemplates"])
        .chain(ephemeral)
        .map(|claim| &claim["spec"]);
    let devices = [spec, &spec["spec"]]
        .into_iter()
        .flat_map(|claim| items(&claim["devices"]["requests"]))
        .flat_map(|request| items(&request["firstAvailable"]).chain([&request["exactly"]]));
    let classes = pods.into_iter().chain(claims).chain(devices).flat_map(|spec| {
        [
            ("StorageClass", "storageClassName"),
            ("VolumeAttributesClass", "volumeAttributesClassName"),
            ("DeviceClass", "deviceClassName"),
            ("PriorityClass", "priorityClassName"),
            ("RuntimeClass", "runtimeClassName"),
        ]
        .map(|(kind, field)| (kind, text(&spec[field])))
    });
    classes.chain(pods.into_iter().flat_map(host_devices))
}

fn host_devices(pod: &Value) -> impl Iterator<Item = (&str, &str)> {
    items(&pod["containers"])
        .chain(items(&pod["initContainers"]))
        .filter_map(|container| container["resources"]["limits"].as_object())
        .flat_map(serde_json::Map::keys)
        .filter_map(|resource| {
            Some((
                "HostDevice",
                resource.strip_prefix(skep_api::HostDevice::RESOURCE_PREFIX)?,
            ))
        })
}

/// The names of the mutating policies that match nothing but pods.
pub(super) fn pod_policies(saved: &[Value]) -> impl Iterator<Item = &str> {
    let is_for_pods = |policy: &&Value| {
        items(&policy["spec"]["matchConstraints"]["resourceRules"])
            .flat_map(|rule| items(&rule["resources"]))
            .all(|resource| text(resource).split('/').next() == Some("pods"))
    };
    saved
        .iter()
        .filter(|object| own_kind(object) == "MutatingAdmissionPolicy")
        .filter(is_for_pods)
        .map(name)
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}
