//! The objects that a node needs for a pod, or for a volume.

use std::collections::BTreeSet;

use skep_api::{CsiVolumeSource, Kind, Object, ObjectKey, Pod, ScanReport};

/// An object, by kind and name.
pub(crate) type Reference = (Kind, ObjectKey);

/// The objects that an object of this node depends on.
pub(super) fn needed_on(node: &str, object: &Object) -> BTreeSet<Reference> {
    match object {
        Object::Pod(pod) => needed_for(pod),
        Object::PersistentVolume(volume) => volume.external().map_or_else(BTreeSet::new, |source| {
            driven_by(&source)
                .chain([(Kind::VolumeAttachment, source.attachment(node))])
                .collect()
        }),
        Object::Node(own) => own
            .status
            .csi_drivers
            .iter()
            .map(|driver| (Kind::CSIDriver, ObjectKey::cluster(&driver.name)))
            .collect(),
        _ => BTreeSet::new(),
    }
}

fn driven_by(source: &CsiVolumeSource) -> impl Iterator<Item = Reference> {
    let secrets = source.node_secrets().map(|key| (Kind::Secret, key));
    secrets.chain([(Kind::CSIDriver, ObjectKey::cluster(&source.driver))])
}

/// As [`Pod::named_objects`], with the pod's runtime class, the drivers of its inline volumes, and the inputs of image policies: its namespace, and the scan reports of its images.
fn needed_for(pod: &Pod) -> BTreeSet<Reference> {
    let containers = pod.spec.containers_with_ephemeral();
    let mounted = pod
        .spec
        .volumes
        .iter()
        .filter_map(|volume| Some(&volume.image.as_ref()?.reference));
    let images = containers.map(|container| &container.image).chain(mounted);
    let reports = images.filter_map(|image| ScanReport::key_for(image));
    let mut needed = pod.named_objects();
    needed.extend(reports.map(|key| (Kind::ScanReport, key)));
    needed.insert((Kind::Namespace, ObjectKey::cluster(&pod.metadata.namespace)));
    let class = pod.spec.runtime_class_name.iter();
    needed.extend(class.map(|name| (Kind::RuntimeClass, ObjectKey::cluster(name))));
    for source in pod
        .spec
        .volumes
        .iter()
        .filter_map(|volume| pod.inline_source(volume))
    {
        needed.extend(driven_by(&source));
    }
    needed
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn every_way_to_name_a_config_map_or_secret_is_found() {
        let document = json!({
            "apiVersion": "v1", "kind": "Pod",
            "metadata": { "name": "web", "namespace": "shop" },
            "spec": {
                "imagePullSecrets": [{ "name": "registry" }],
                "initContainers": [{ "name": "init", "envFrom": [{ "secretRef": { "name": "s1" } }] }],
                "containers": [{
                    "name": "main",
                    "envFrom": [{ "configMapRef": { "name": "c1" } }],
                    "env": [
                        { "name": "A", "valueFrom": { "configMapKeyRef": { "name": "c2", "key": "k" } } },
                        { "name": "B", "valueFrom": { "secretKeyRef": { "name": "s2", "key": "k" } } },
                        { "name": "C", "value": "plain" },
                    ],
                }],
                "volumes": [
                    { "name": "v1", "configMap": { "name": "c3" } },
                    { "name": "v2", "secret": { "secretName": "s3" } },
                    { "name": "v3", "projected": { "sources": [
                        { "configMap": { "name": "c4" } }, { "secret": { "name": "s4" } },
                    ] } },
                ],
            },
        });
        let Object::Pod(pod) = Object::from_value(document).unwrap() else {
            panic!("a pod")
        };
        let names: Vec<String> = pod
            .named_objects()
            .into_iter()
            .map(|(_, key)| key.to_string())
            .collect();
        assert_eq!(
            names.join(" "),
            "shop/c1 shop/c2 shop/c3 shop/c4 shop/registry shop/s1 shop/s2 shop/s3 shop/s4"
        );
    }
}
