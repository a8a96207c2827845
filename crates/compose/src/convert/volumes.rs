//! Named volumes as claims: of a directory on a node, of a Docker volume driver, or of an existing Docker volume.

use serde_json::{Value as Json, json};
use skep_api::{Kind, StorageDriver, well_known::COPY_FROM_IMAGE};

use super::{Converter, Service, checked_name, pod};
use crate::{Location, node::Node};

const DOCKER: &str = StorageDriver::Docker.name();
/// Claims need a size, Compose has none. The classes here do not enforce it.
const SIZE: &str = "1Gi";

/// The claim for a named volume.
#[derive(Clone)]
pub(super) struct Claim {
    pub(super) name: String,
    /// True if the data is on one node.
    pub(super) is_local: bool,
}

impl Converter<'_> {
    /// The claim for a top-level volume, which is added at its first use.
    pub(super) fn claim(&mut self, at: &Location, key: &str) -> Option<Claim> {
        if key.contains('/') {
            self.report.error(
                at,
                format!("`{key}` is not a volume's name: begin a path with `./` or `/`"),
            );
            return None;
        }
        if !self.output.claims.contains_key(key) {
            let volume = self.definition(at, "volume", key)?;
            let claim = self.new_claim(key, volume)?;
            self.output.claims.insert(key.to_owned(), claim);
        }
        self.output.claims.get(key).cloned()
    }

    fn new_claim(&mut self, key: &str, volume: &Node) -> Option<Claim> {
        let given = volume["name"].filled().unwrap_or(key);
        let name = self.report.keep(&volume.at, checked_name(given))?;
        let uses = self.services.iter().flat_map(|service| {
            service.node["volumes"]
                .items()
                .iter()
                .map(move |entry| (service, entry))
        });
        let uses: Vec<_> = uses.filter(|(_, entry)| entry["source"].str() == key).collect();
        let on_each_node = uses.iter().any(|(service, _)| service.is_global());
        let is_local = !on_each_node && !is_remote(volume);
        let is_dockers = !is_local || volume["external"].is_true() || volume["driver_opts"].is_set();
        for (service, entry) in uses.iter().filter(|_| is_dockers) {
            self.check_docker_mount(service, entry, volume);
        }
        let modes = json!([if is_local {
            "ReadWriteOnce"
        } else {
            "ReadWriteMany"
        }]);
        let mut spec = if volume["external"].is_true() {
            self.docker_volume(volume, &name, given, &modes)
        } else if is_dockers {
            self.class(volume, &name, DOCKER, &driver_parameters(volume, is_local))
        } else {
            self.class(
                volume,
                &name,
                StorageDriver::Local.name(),
                &json!({"limit": "none"}),
            )
        };
        spec["accessModes"] = modes;
        spec["resources"] = json!({"requests": {"storage": SIZE}});
        let mut annotations = pod::annotations(&[&volume["labels"]], self.report);
        // Tells `my_data` from `my-data`, which must not share a claim.
        annotations["skep.io/compose-volume"] = given.into();
        if uses.iter().any(|(_, entry)| !entry["volume"]["nocopy"].is_true()) {
            annotations[COPY_FROM_IMAGE] = "true".into();
        }
        self.emit(
            &volume.at,
            Kind::PersistentVolumeClaim,
            &name,
            json!({"metadata": {"annotations": annotations}, "spec": spec}),
        );
        Some(Claim { name, is_local })
    }

    /// Adds a PersistentVolume for an existing Docker volume; returns the claim's reference to it.
    fn docker_volume(&mut self, volume: &Node, claim: &str, handle: &str, modes: &Json) -> Json {
        let name = format!("{}.{claim}", self.options.name);
        let spec = json!({
            "accessModes": modes,
            "capacity": {"storage": SIZE},
            "claimRef": {"namespace": self.options.name, "name": claim},
            "csi": {"driver": DOCKER, "volumeHandle": handle},
            "persistentVolumeReclaimPolicy": "Retain",
        });
        self.emit(&volume.at, Kind::PersistentVolume, &name, json!({"spec": spec}));
        json!({"storageClassName": "", "volumeName": name})
    }

    /// Adds a StorageClass; returns the claim's reference to it.
    fn class(&mut self, volume: &Node, claim: &str, provisioner: &str, parameters: &Json) -> Json {
        let name = format!("{}.{claim}", self.options.name);
        self.emit(
            &volume.at,
            Kind::StorageClass,
            &name,
            json!({"provisioner": provisioner, "parameters": parameters}),
        );
        json!({"storageClassName": name})
    }

    fn check_docker_mount(&mut self, service: &Service<'_>, entry: &Node, volume: &Node) {
        if let Some(subpath) = entry["volume"].get("subpath") {
            self.report.error(
                &subpath.at,
                "not supported for Docker's volumes: mount the whole volume",
            );
        }
        let device = &volume["driver_opts"]["device"];
        if device.str().starts_with('.') {
            self.report.error(
                &device.at,
                "a relative path means nothing on the nodes: write an absolute one",
            );
        }
        let is_placed = service.is_global() || service.node["deploy"]["placement"]["constraints"].is_set();
        if volume["external"].is_true() && !is_placed {
            self.report.warn(
                &entry.at,
                "an external volume is on one node: name that node in `placement.constraints`",
            );
        }
    }
}

fn driver_parameters(volume: &Node, is_local: bool) -> Json {
    let mut parameters = json!({
        "driver": volume["driver"].filled().unwrap_or("local"),
        "scope": if is_local { "node" } else { "cluster" },
    });
    for (key, value) in volume["driver_opts"].entries() {
        parameters[format!("opt.{key}")] = value.str().into();
    }
    parameters
}

/// True if every node reaches the same data.
fn is_remote(volume: &Node) -> bool {
    !matches!(volume["driver"].str(), "" | "local")
        || matches!(
            volume["driver_opts"]["type"].str(),
            "nfs" | "nfs4" | "cifs" | "ceph"
        )
}
