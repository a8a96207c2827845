//! The content of a checkpoint: cluster, node, and assigned objects.

use std::collections::{BTreeMap, BTreeSet};

use prost::Message;
use serde::{Deserialize, Serialize};
use skep_api::{FromValue, Kind, Object, ObjectKey, Pod, PodStatus};
use skep_proto::NetworkSettings;

/// The name of the document with the owner.
pub(super) const OWNER: &str = "Owner";

/// The owner of a checkpoint.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Owner {
    /// The cluster's id.
    pub cluster_id: String,
    /// The name of its Node.
    pub node_name: String,
}

/// The content of a checkpoint.
#[derive(Debug, Default)]
pub struct Saved {
    /// The owner; `None` for a new checkpoint.
    pub owner: Option<Owner>,
    /// The Node, config maps, secrets, and pods with their last reported status.
    pub objects: Vec<Object>,
    /// The network facts: the objects on which the pod network depends.
    pub facts: Vec<Object>,
    /// The network's settings; `None` for a node that has not received any.
    pub settings: Option<NetworkSettings>,
    /// The keys and certificates for mutual TLS between workloads, as JSON.
    pub mesh: Vec<u8>,
    /// The names of the other nodes that have answered probes.
    pub(super) answered: BTreeSet<String>,
    /// Names of all documents.
    pub(super) names: BTreeSet<String>,
}

impl Saved {
    /// True if there are assigned pods, including those that this version cannot decode.
    pub fn has_pods(&self) -> bool {
        self.names.iter().any(|name| name.starts_with(POD))
    }

    /// The statuses of the pods.
    pub(crate) fn statuses(&self) -> Vec<PodStatus> {
        let pods = self.objects.iter().filter_map(|object| match object {
            Object::Pod(pod) => Some(pod.status.clone()),
            _ => None,
        });
        pods.collect()
    }

    /// Decodes documents; skips those that cannot be decoded, such as those of a later version.
    pub(super) fn read(documents: &BTreeMap<String, Vec<u8>>) -> Self {
        let mut saved = Self {
            names: documents.keys().cloned().collect(),
            ..Self::default()
        };
        for (name, bytes) in documents {
            if name == OWNER {
                saved.owner = serde_json::from_slice(bytes).ok();
                continue;
            }
            if name == SETTINGS {
                saved.settings = NetworkSettings::decode(&bytes[..]).ok();
                continue;
            }
            if name == MESH {
                saved.mesh.clone_from(bytes);
                continue;
            }
            if name == ANSWERED {
                saved.answered = serde_json::from_slice(bytes).unwrap_or_default();
                continue;
            }
            if name.starts_with(STATUS) {
                continue;
            }
            if is_fact(name) {
                saved.facts.extend(
                    serde_json::from_slice::<Fact<Object>>(bytes)
                        .ok()
                        .map(|fact| fact.fact),
                );
                continue;
            }
            match serde_json::from_slice(bytes) {
                Ok(Object::Pod(pod)) => saved.objects.push(with_status(*pod, documents).into()),
                Ok(object) => saved.objects.push(object),
                Err(error) => tracing::warn!(name, %error, "left out of the checkpoint: it cannot be read"),
            }
        }
        saved
    }
}

fn with_status(mut pod: Pod, documents: &BTreeMap<String, Vec<u8>>) -> Pod {
    let status: Option<PodStatus> = documents
        .get(&status_name(&pod.metadata.uid))
        .and_then(|bytes| serde_json::from_slice(bytes).and_then(PodStatus::from_value).ok());
    pod.status = status.unwrap_or_default();
    pod
}

/// The name of the node's own document.
pub(super) const NODE: &str = "Node";

const POD: &str = "Pod/";
const STATUS: &str = "Status/";

/// The network's settings.
pub(super) const SETTINGS: &str = "NetworkSettings";

pub(super) const MESH: &str = "WorkloadCertificates";

/// Release 1.0.0 skips it with a warning, and removes it once a server has answered.
pub(super) const ANSWERED: &str = "AnsweredNodes";

const FACT: &str = "Fact/";

/// A network fact, wrapped: releases that know nothing of it must not take a pod of another node for one of theirs.
#[derive(Serialize, Deserialize)]
struct Fact<T> {
    fact: T,
}

/// True for the name of something that the pods' network depends on.
pub(super) fn is_fact(name: &str) -> bool {
    name.starts_with(FACT)
}

/// The name of something that the pods' network depends on.
pub(super) fn fact_name(kind: Kind, key: &ObjectKey) -> String {
    format!("{FACT}{}", named(kind.as_str(), &key.namespace, &key.name))
}

/// Its document.
pub(super) fn fact(object: &Object) -> Vec<u8> {
    encode(&Fact { fact: object })
}

/// The name of the document with a pod's status.
pub(super) fn status_name(uid: &str) -> String {
    format!("{STATUS}{uid}")
}

/// The name of a pod's document.
pub(super) fn pod_name(uid: &str) -> String {
    format!("{POD}{uid}")
}

/// The name and content of an object's document; `None` for kinds that a node does not need.
pub(super) fn document(object: &Object) -> Option<(String, Vec<u8>)> {
    let meta = object.meta();
    match object {
        Object::Pod(pod) => {
            let mut pod = pod.clone();
            // The status has a document of its own, and the resourceVersion changes with it.
            pod.status = PodStatus::default();
            pod.metadata.resource_version = Default::default();
            Some((pod_name(&pod.metadata.uid), encode(&Object::Pod(pod))))
        }
        Object::Node(node) => {
            let mut node = node.clone();
            node.status = Default::default();
            node.metadata.resource_version = Default::default();
            Some((NODE.to_owned(), encode(&Object::Node(node))))
        }
        // No VolumeAttachment: the volume may have been attached elsewhere while this node was away.
        Object::Custom(one) if one.kind == skep_api::Kind::CSIDriver => {
            Some((named("CSIDriver", "", &one.metadata.name), encode(object)))
        }
        Object::ConfigMap(_)
        | Object::Secret(_)
        | Object::ImagePolicy(_)
        | Object::Namespace(_)
        | Object::ScanReport(_)
        | Object::RuntimeClass(_)
        | Object::HostDevice(_)
        | Object::PersistentVolumeClaim(_)
        | Object::PersistentVolume(_) => Some((
            named(object.kind().as_str(), &meta.namespace, &meta.name),
            encode(object),
        )),
        _ => None,
    }
}

/// The name of the document of a config map or secret.
pub(super) fn named(kind: &str, namespace: &str, name: &str) -> String {
    format!("{kind}/{namespace}/{name}")
}

pub(super) fn encode(document: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(document).expect("documents can always be written")
}
