//! The claims, paths, ports and devices that a workload uses. It is read from the document, so that custom kinds with a template count.

use std::{collections::BTreeSet, fmt, path::Path};

use serde_json::Value;
use skep_api::{ApplicationObject, Kind};
use skep_proto::{Header, ResourceId};

use crate::{Item, untyped::items};

/// Rules for pods. They hold nothing that a rollback would not bring back.
const RULES: [Kind; 8] = [
    Kind::HorizontalPodAutoscaler,
    Kind::LimitRange,
    Kind::MutatingAdmissionPolicyBinding,
    Kind::MutatingWebhookConfiguration,
    Kind::NetworkPolicy,
    Kind::ResourceQuota,
    Kind::ValidatingAdmissionPolicyBinding,
    Kind::ValidatingWebhookConfiguration,
];

/// These hold no data of a service.
const SYSTEM_PATHS: [&str; 8] = [
    "/dev",
    "/etc/localtime",
    "/etc/timezone",
    "/lib/modules",
    "/proc",
    "/run",
    "/sys",
    "/var/run",
];

/// A place that containers may write to, and that outlasts them.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Data {
    /// A PersistentVolumeClaim.
    Claim {
        /// Its namespace.
        namespace: String,
        /// Its name.
        name: String,
    },
    /// A path of a node.
    Path(String),
}

/// The resources that the workloads of a release cannot share with their predecessors.
pub struct Needs {
    exclusive: BTreeSet<Use>,
    written: Vec<Data>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Use {
    HostNetwork,
    Volume(Data),
    HostPort(u64),
    Device(String),
}

impl Data {
    /// The data that the containers of a workload or pod mount for writing.
    pub fn of(workload: &Item) -> Vec<Self> {
        written(&workload.id.namespace, &workload.object)
    }

    /// True for the same claim, and for a path at or below the other.
    pub fn overlaps(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Path(one), Self::Path(other)) => {
                Path::new(one).starts_with(other) || Path::new(other).starts_with(one)
            }
            _ => self == other,
        }
    }

    /// True for a path of the system, such as a socket or a device.
    pub fn is_system_path(path: &str) -> bool {
        SYSTEM_PATHS
            .iter()
            .any(|system| Path::new(path).starts_with(system))
    }

    fn of_volume(namespace: &str, volume: &Value) -> Option<Self> {
        let claim = volume["persistentVolumeClaim"]["claimName"].as_str();
        let claim = claim.map(|name| Self::Claim {
            namespace: namespace.to_owned(),
            name: name.to_owned(),
        });
        claim.or_else(|| Some(Self::Path(volume["hostPath"]["path"].as_str()?.to_owned())))
    }
}

impl fmt::Display for Data {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Claim { name, .. } => write!(f, "volume {name}"),
            Self::Path(path) => f.write_str(path),
        }
    }
}

impl Needs {
    /// A manifest without a namespace has that of its entry among the `listed` objects: a chart has a default of its own.
    pub fn of(manifests: &[Value], listed: &[ApplicationObject]) -> Self {
        let mut needs = Self {
            exclusive: BTreeSet::new(),
            written: Vec::new(),
        };
        for manifest in manifests
            .iter()
            .filter(|manifest| pod_of(manifest)["containers"].is_array())
        {
            let header = Header::of(manifest);
            let stated = header.namespace();
            let entries = listed.iter().filter(|entry| {
                stated.is_empty() && header.name() == entry.name && header.kind() == entry.kind
            });
            for namespace in entries.map(|entry| entry.namespace.as_str()).chain([stated]) {
                needs.exclusive.extend(exclusive(namespace, manifest));
                needs.written.extend(written(namespace, manifest));
            }
        }
        needs
    }

    /// True if no predecessor can be in the way.
    pub fn is_empty(&self) -> bool {
        self.exclusive.is_empty()
    }

    /// True for a rule, and for a workload with one of the same claims, host paths, host ports or devices.
    pub(crate) fn is_obstacle(&self, id: &ResourceId, live: &Value) -> bool {
        RULES.contains(&id.kind) || self.is_contested_by(id, live)
    }

    pub(crate) fn is_contested_by(&self, id: &ResourceId, live: &Value) -> bool {
        let is_written = |data: &Data| self.written.iter().any(|new| new.overlaps(data));
        let mut used = exclusive(&id.namespace, live).into_iter();
        used.any(|used| self.exclusive.contains(&used)) || written(&id.namespace, live).iter().any(is_written)
    }
}

fn pod_of(workload: &Value) -> &Value {
    let pod = workload.pointer("/spec/template/spec").or(workload.get("spec"));
    pod.unwrap_or(&Value::Null)
}

fn exclusive(namespace: &str, workload: &Value) -> Vec<Use> {
    let pod = pod_of(workload);
    let mut used = Vec::from_iter((pod["hostNetwork"] == true).then_some(Use::HostNetwork));
    let volumes = items(&pod["volumes"]).filter_map(|volume| Data::of_volume(namespace, volume));
    used.extend(volumes.map(Use::Volume));
    for container in items(&pod["containers"]) {
        let ports = items(&container["ports"]).filter_map(|port| port["hostPort"].as_u64());
        used.extend(ports.map(Use::HostPort));
        let limits = container["resources"]["limits"].as_object().into_iter().flatten();
        let devices = limits.filter(|(name, _)| name.contains('/'));
        used.extend(devices.map(|(name, _)| Use::Device(name.clone())));
    }
    used
}

fn written(namespace: &str, workload: &Value) -> Vec<Data> {
    let pod = pod_of(workload);
    let containers = || items(&pod["containers"]).chain(items(&pod["initContainers"]));
    let is_written = |volume: &&Value| {
        let mut mounts =
            containers().flat_map(|one| items(&one["volumeMounts"]).chain(items(&one["volumeDevices"])));
        mounts.any(|mount| mount["name"] == volume["name"] && mount["readOnly"] != true)
    };
    let volumes = items(&pod["volumes"]).filter(is_written);
    let mut data = Vec::from_iter(volumes.filter_map(|volume| Data::of_volume(namespace, volume)));
    data.retain(|data| !matches!(data, Data::Path(path) if Data::is_system_path(path)));
    data.sort();
    data.dedup();
    data
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_workload_with_the_same_claim_or_port_conflicts() {
        let workload = |claim: &str, port: u16| {
            let pod = json!({"volumes": [{"persistentVolumeClaim": {"claimName": claim}}], "containers": [{"ports": [{"hostPort": port}]}]});
            json!({"kind": "Deployment", "metadata": {"name": "new"}, "spec": {"template": {"spec": pod}}})
        };
        let needs = Needs::of(
            &[workload("data", 80)],
            &[ApplicationObject::new(Kind::Deployment, "shop", "new")],
        );
        let dropped = [workload("data", 81), workload("other", 80), workload("other", 81)];
        for (namespace, expected) in [("shop", [true, true, false]), ("other", [false, true, false])] {
            let id = ResourceId::new(Kind::Deployment, namespace, "old");
            assert_eq!(
                dropped.each_ref().map(|old| needs.is_obstacle(&id, old)),
                expected
            );
        }
    }

    #[test]
    fn paths_within_each_other_conflict_if_both_are_written() {
        let pod = |path: &str, read_only: bool| {
            let mounts = json!([{"name": "v", "readOnly": read_only}]);
            json!({"spec": {"volumes": [{"name": "v", "hostPath": {"path": path}}], "containers": [{"volumeMounts": mounts}]}})
        };
        let needs = Needs::of(&[pod("/srv/db", false)], &[]);
        let id = ResourceId::new(Kind::Pod, "shop", "old");
        let dropped = [
            pod("/srv/db/wal", false),
            pod("/srv", false),
            pod("/", true),
            pod("/srv/db2", false),
        ];
        assert_eq!(
            dropped.each_ref().map(|old| needs.is_contested_by(&id, old)),
            [true, true, false, false]
        );
    }
}
