//! Volumes as claims: of a directory on a node, of a Docker volume driver, or of an existing Docker volume.

use serde_json::{Value as Json, json};
use skep_api::{
    Kind, NodeSelector, StorageDriver,
    stack::{DOCKER_VOLUME, MOUNT_PATH, SERVICE, anonymous_claim, member_name},
    well_known::{COPY_FROM_IMAGE, SELECTED_NODE},
};

use super::{
    Converter, Service, checked_name, fields,
    storage::{Claim, Data, DataLocation, Mounts},
};
use crate::{Adopted, Location, files, node::Node};

const DOCKER: &str = StorageDriver::Docker.name();
/// Claims need a size, Compose has none. The classes here do not enforce it.
const SIZE: &str = "1Gi";
/// For a claim of the cluster's default class, which may enforce it.
const DEFAULT_CLASS_SIZE: &str = "10Gi";

/// A Docker volume that a claim stands for, by name.
#[derive(Clone, Copy)]
struct Named<'a> {
    volume: &'a str,
    /// True if somebody else has created it.
    is_adopted: bool,
    /// The node that has it, if that is known.
    node: Option<&'a str>,
}

impl<'a> Converter<'a> {
    /// The claim for a top-level volume, which is added at its first use.
    pub(super) fn claim(&mut self, key: &str) -> Option<Claim> {
        if !self.output.claims.contains_key(key) {
            let volume = self.project.root["volumes"].get(key)?;
            let claim = self.new_claim(key, volume)?;
            self.output.claims.insert(key.to_owned(), claim);
        }
        self.output.claims.get(key).cloned()
    }

    fn new_claim(&mut self, key: &str, volume: &'a Node) -> Option<Claim> {
        let given = self.own_name(key, volume).unwrap_or(key);
        let name = self.report.keep(&volume.at, checked_name(given))?;
        let claims = &self.options.site.claims;
        if !claims.contains_key(&name) && claims.contains_key(&member_name(key)) {
            let message = format!(
                "with this name it is another volume: its data so far stays in claim {}",
                member_name(key)
            );
            self.report.warn(&volume.at, message);
        }
        let uses = self.services.iter().flat_map(|service| {
            service.node["volumes"]
                .items()
                .iter()
                .map(move |entry| (*service, entry))
        });
        let uses: Vec<_> = uses.filter(|(_, entry)| entry["source"].str() == key).collect();
        let on_each_node = uses.iter().any(|(service, _)| service.is_global());
        let is_local = !on_each_node && !is_remote(volume);
        let named = self.named(key, &name, volume, &uses);
        let is_dockers =
            named.is_some() || !is_local || volume["external"].is_true() || volume["driver_opts"].is_set();
        for (_, entry) in uses.iter().filter(|_| is_dockers) {
            self.check_docker_mount(entry, volume);
        }
        let mut annotations = fields::annotations(&[&volume["labels"]], self.report);
        // Tells `my_data` from `my-data`, which must not share a claim.
        annotations[skep_api::marks::COMPOSE_VOLUME] = given.into();
        if uses.iter().any(|(_, entry)| !entry["volume"]["nocopy"].is_true()) {
            annotations[COPY_FROM_IMAGE] = "true".into();
        }
        let modes = json!([if is_local {
            "ReadWriteOnce"
        } else {
            "ReadWriteMany"
        }]);
        let site = &self.options.site;
        let body = json!({"metadata": {"annotations": annotations}, "spec": {"accessModes": modes}});
        if volume["external"].is_true() {
            let is_placed = uses
                .iter()
                .any(|(service, _)| service.node["deploy"]["placement"]["constraints"].is_set());
            let is_new = !site.claims.contains_key(&name);
            let found = site
                .node
                .as_deref()
                .filter(|_| is_local && is_new && !is_placed && site.volumes.contains(given));
            if is_local && is_new && !is_placed && found.is_none() {
                self.report.warn(&volume.at, "an external volume is on one node: deploy there, or name that node in `placement.constraints`");
            }
            self.external(volume, &name, given, found, body);
            return Some(self.placed(name, volume, is_local, found));
        }
        if is_dockers {
            self.of_docker(
                &volume.at,
                &name,
                &driver_parameters(volume, is_local),
                named,
                body,
            );
        } else {
            self.of_directory(&volume.at, &name, body);
        }
        Some(self.placed(name, volume, is_local, named.and_then(|named| named.node)))
    }

    /// A volume's `name`, unless that is only what Compose calls it anyway, as in the output of `config`.
    fn own_name(&self, key: &str, volume: &'a Node) -> Option<&'a str> {
        let name = volume["name"].filled()?;
        let has_claim = |name| self.options.site.claims.contains_key(&member_name(name));
        let project = name.strip_suffix(key).and_then(|start| start.strip_suffix('_'));
        let is_implied = project.is_some_and(|project| project == self.project.name() || has_claim(key));
        (!is_implied || has_claim(name) || volume["external"].is_true()).then_some(name)
    }

    fn placed(&self, name: String, volume: &Node, is_local: bool, node: Option<&str>) -> Claim {
        if is_local {
            return Claim::local(&self.options.site, name, node);
        }
        let data = (!is_remote(volume)).then(|| Data {
            location: DataLocation::PerNode(name.clone()),
            node: None,
        });
        Claim { name, is_local, data }
    }

    /// The Docker volume of a top-level volume: the one that its claim has, that Compose or Swarm has left, or that the file names.
    fn named(
        &self,
        key: &str,
        claim: &str,
        volume: &'a Node,
        uses: &[(&Service<'_>, &Node)],
    ) -> Option<Named<'a>> {
        let site = &self.options.site;
        if let Some(known) = site.claims.get(claim) {
            return Some(Named {
                volume: known.docker_volume.as_deref()?,
                is_adopted: known.is_adopted,
                node: None,
            });
        }
        if site.is_restricted || volume["external"].is_true() {
            return None;
        }
        let of_container = uses
            .iter()
            .find_map(|(service, entry)| self.former_volume(service, entry["target"].str()));
        let scoped = format!("{}_{key}", self.project.name());
        let name = volume["name"].filled().unwrap_or(&scoped);
        let here = site.volumes.get(name).map(|volume| (volume, site.node.as_ref()));
        let remote = site.remote_volumes.get_key_value(name);
        let left = here
            .or(remote.map(|(volume, node)| (volume, Some(node))))
            .map(|(volume, node)| Named {
                volume,
                is_adopted: true,
                node: node.map(String::as_str),
            });
        let is_whole = uses.iter().all(|(_, entry)| !entry["volume"]["subpath"].is_set());
        let new = self
            .own_name(key, volume)
            .filter(|_| is_whole)
            .map(|volume| Named {
                volume,
                is_adopted: false,
                node: None,
            });
        of_container.or(left).or(new)
    }

    /// The volume that a service's container had at a path under Compose or Swarm.
    fn former_volume(&self, service: &Service<'_>, path: &str) -> Option<Named<'a>> {
        let known = self.options.site.services.get(&service.name)?;
        Some(Named {
            volume: known.volumes.get(&files::join("/", path))?,
            is_adopted: true,
            node: known.node.as_deref(),
        })
    }

    /// The claim for an anonymous volume of a single replica.
    pub(super) fn anonymous_claim(&mut self, service: &Service<'_>, entry: &Node) -> Claim {
        let path = files::join("/", entry["target"].str());
        let name = anonymous_claim(&service.name, &path);
        let named = self.former_volume(service, &path);
        if !self.options.site.claims.contains_key(&name) && !self.output.has_claim(&name) {
            let annotations =
                json!({COPY_FROM_IMAGE: (!entry["volume"]["nocopy"].is_true()).then_some("true")});
            let body =
                json!({"metadata": {"annotations": annotations}, "spec": {"accessModes": ["ReadWriteOnce"]}});
            match named {
                Some(_) => self.of_docker(&entry.at, &name, &json!({}), named, body),
                None => self.of_directory(&entry.at, &name, body),
            }
        }
        Claim::local(&self.options.site, name, named.and_then(|named| named.node))
    }

    /// Adds claims for the volumes of the image that a service's former container had. The cluster mounts them.
    pub(super) fn mount_adopted(&mut self, service: &Service<'_>, mounts: &Mounts) {
        let site = &self.options.site;
        let known = site.services.get(&service.name).filter(|_| service.is_single());
        for path in known.into_iter().flat_map(|known| known.volumes.keys()) {
            let name = anonymous_claim(&service.name, path);
            if mounts.by_target.contains_key(path) || site.claims.contains_key(&name) {
                continue;
            }
            let metadata = json!({"labels": {SERVICE: service.name}, "annotations": {MOUNT_PATH: path}});
            let body = json!({"metadata": metadata, "spec": {"accessModes": ["ReadWriteOncePod"]}});
            self.of_docker(
                &service.node.at,
                &name,
                &json!({}),
                self.former_volume(service, path),
                body,
            );
        }
    }

    /// Adds a claim for a directory on one node.
    pub(super) fn local_claim(&mut self, at: &Location, name: &str, annotations: Json) {
        let mut body = json!({"spec": {"accessModes": ["ReadWriteOnce"]}});
        body["metadata"]["annotations"] = annotations;
        self.of_directory(at, name, body);
    }

    fn of_directory(&mut self, at: &Location, name: &str, mut claim: Json) {
        let site = &self.options.site;
        match site.claims.get(name) {
            Some(known) if known.is_foreign => {}
            None if site.is_restricted => {
                let message = format!(
                    "the claim {name} has {DEFAULT_CLASS_SIZE} of the default class, as you may not create classes: for another size, create it before you deploy"
                );
                self.report.warn(at, message);
                claim["spec"]["resources"] = json!({"requests": {"storage": DEFAULT_CLASS_SIZE}});
                self.emit(at, Kind::PersistentVolumeClaim, name, claim);
            }
            _ => {
                let class =
                    json!({"provisioner": StorageDriver::Local.name(), "parameters": {"limit": "none"}});
                self.with_class(at, name, class, claim);
            }
        }
    }

    fn of_docker(
        &mut self,
        at: &Location,
        name: &str,
        parameters: &Json,
        named: Option<Named<'_>>,
        mut claim: Json,
    ) {
        let mut class = json!({"provisioner": DOCKER, "parameters": parameters});
        if let Some(Named {
            volume,
            is_adopted,
            node,
        }) = named
        {
            class["metadata"]["annotations"][DOCKER_VOLUME] = volume.into();
            class["reclaimPolicy"] = json!(is_adopted.then_some("Retain"));
            claim["metadata"]["annotations"][DOCKER_VOLUME] = volume.into();
            claim["metadata"]["annotations"][SELECTED_NODE] = json!(node);
            if is_adopted && !self.options.site.claims.contains_key(name) {
                self.output.adopted.push(Adopted {
                    volume: volume.to_owned(),
                    claim: name.to_owned(),
                });
            }
        }
        self.with_class(at, name, class, claim);
    }

    /// True for a claim that exists, if the user cannot see what belongs to it.
    fn is_used_as_it_is(&self, claim: &str) -> bool {
        self.options.site.is_restricted && self.options.site.claims.contains_key(claim)
    }

    /// Adds a claim, and a StorageClass for it alone.
    fn with_class(&mut self, at: &Location, name: &str, class: Json, mut claim: Json) {
        if self.is_used_as_it_is(name) {
            return;
        }
        let class_name = format!("{}.{name}", self.options.name);
        self.emit(at, Kind::StorageClass, &class_name, class);
        claim["spec"]["storageClassName"] = class_name.into();
        claim["spec"]["resources"] = json!({"requests": {"storage": SIZE}});
        self.emit(at, Kind::PersistentVolumeClaim, name, claim);
    }

    /// Adds a claim, and a PersistentVolume for an external Docker volume, which `node` has.
    fn external(&mut self, volume: &Node, name: &str, handle: &str, node: Option<&str>, mut claim: Json) {
        if self.is_used_as_it_is(name) {
            return;
        }
        let volume_name = format!("{}.{name}", self.options.name);
        let spec = json!({
            "accessModes": claim["spec"]["accessModes"],
            "capacity": {"storage": SIZE},
            "claimRef": {"namespace": self.options.name, "name": name},
            "csi": {"driver": DOCKER, "volumeHandle": handle},
            "nodeAffinity": {"required": node.map(|node| NodeSelector::of_names(vec![node.to_owned()]))},
            "persistentVolumeReclaimPolicy": "Retain",
        });
        self.emit(
            &volume.at,
            Kind::PersistentVolume,
            &volume_name,
            json!({"spec": spec}),
        );
        claim["spec"]["storageClassName"] = "".into();
        claim["spec"]["volumeName"] = volume_name.into();
        claim["spec"]["resources"] = json!({"requests": {"storage": SIZE}});
        self.emit(&volume.at, Kind::PersistentVolumeClaim, name, claim);
    }

    fn check_docker_mount(&mut self, entry: &Node, volume: &Node) {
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
