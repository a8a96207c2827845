//! The mounts of a container: volumes, paths of the node or the project, memory, secrets and configs.

use std::collections::BTreeSet;

use serde_json::{Value as Json, json};
use skep_api::Kind;

use super::{
    Converter, Service, devices,
    fields::hash,
    sharing,
    storage::{Claim, Data, Mounts},
};
use crate::{Location, files, node::Node, units};

/// An item of `volumes`: a service's own, or one that it gets through `volumes_from`.
#[derive(Clone, Copy)]
pub(super) struct Entry<'a> {
    /// The service that lists it.
    pub(super) owner: &'a Service<'a>,
    pub(super) node: &'a Node,
    pub(super) read_only: bool,
}

/// A volume without its name, and a mount of it without name and path.
pub(super) struct Mount {
    pub(super) volume: Json,
    pub(super) options: Json,
    /// Set if only one node has the content.
    pub(super) data: Option<Data>,
}

impl Mount {
    pub(super) fn of_claim(claim: Claim, sub_path: Option<&str>) -> Self {
        Self {
            volume: json!({"persistentVolumeClaim": {"claimName": claim.name}}),
            options: json!({"subPath": sub_path}),
            data: claim.data,
        }
    }

    fn memory(size: Option<&str>) -> Self {
        Self {
            volume: json!({"emptyDir": {"medium": "Memory", "sizeLimit": size}}),
            options: json!({}),
            data: None,
        }
    }
}

impl<'a> Converter<'a> {
    pub(super) fn mounts(&mut self, service: &'a Service<'a>) -> Mounts {
        let node = service.node;
        let mut mounts = Mounts::default();
        for entry in self.entries(service, &mut BTreeSet::new()) {
            if let Some(mount) = self.volume_entry(service, entry, &mut mounts) {
                self.add_mount(&mut mounts, &entry.node.at, entry.node["target"].str(), mount);
            }
        }
        self.mount_adopted(service, &mounts);
        mounts.data.extend(self.address(service));
        devices::add(service, &mut mounts, self.report);
        self.join_engine_networks(service, &mut mounts);
        for (key, kind, directory) in [
            ("secrets", Kind::Secret, "/run/secrets"),
            ("configs", Kind::ConfigMap, "/"),
        ] {
            for grant in node[key].items() {
                let target = files::join(
                    directory,
                    grant["target"].filled().unwrap_or(grant["source"].str()),
                );
                if let Some(mount) = self.granted(service, kind, grant) {
                    self.add_mount(&mut mounts, &grant.at, &target, mount);
                }
            }
        }
        for tmpfs in node["tmpfs"].items() {
            let (target, options) = tmpfs.str().split_once(':').unwrap_or((tmpfs.str(), ""));
            let mount = self.tmpfs(&tmpfs.at, options);
            self.add_mount(&mut mounts, &tmpfs.at, target, mount);
        }
        if let Ok(size) = units::size(node["shm_size"].str()) {
            self.add_mount(
                &mut mounts,
                &node["shm_size"].at,
                "/dev/shm",
                Mount::memory(Some(&size)),
            );
        }
        mounts
    }

    /// A service's `volumes`, and those of its `volumes_from` at other paths.
    fn entries(&mut self, service: &'a Service<'a>, seen: &mut BTreeSet<&'a str>) -> Vec<Entry<'a>> {
        if !seen.insert(service.key) {
            return Vec::new();
        }
        let own = service.node["volumes"].items().iter().map(|node| Entry {
            owner: service,
            node,
            read_only: node["read_only"].is_true(),
        });
        let mut entries: Vec<Entry<'a>> = own.collect();
        for from in service.node["volumes_from"].items().iter().rev() {
            let (name, read_only) = from
                .str()
                .strip_suffix(":ro")
                .map_or((from.str().trim_end_matches(":rw"), false), |name| (name, true));
            let key = sharing::named(self.project, name)
                .or_else(|| sharing::named(self.project, &format!("service:{name}")));
            let Some(other) = key
                .and_then(|key| self.report.keep(&from.at, key))
                .and_then(|key| self.service(key))
            else {
                continue;
            };
            self.report.warn(&from.at, format!("only what `{}` lists under `volumes` is shared: add the paths of its image's VOLUMEs there", other.key));
            let targets: BTreeSet<&str> = entries.iter().map(|entry| entry.node["target"].str()).collect();
            for mut entry in self.entries(other, seen) {
                entry.read_only |= read_only;
                let is_shared =
                    entry.node["type"].str() != "tmpfs" && !targets.contains(entry.node["target"].str());
                entries.extend(is_shared.then_some(entry));
            }
        }
        entries
    }

    fn add_mount(&mut self, mounts: &mut Mounts, at: &Location, target: &str, mount: Mount) {
        if !target.starts_with('/') {
            return self.report.error(
                at,
                format!("`{target}` is not an absolute path in the container: begin it with `/`"),
            );
        }
        let Mount {
            mut volume,
            mut options,
            data,
        } = mount;
        let target = files::join("/", target);
        let source = volume
            .as_object()
            .and_then(|fields| fields.keys().next())
            .map_or("", String::as_str);
        // Equal sources are one volume, but each empty directory is its own.
        let name = format!(
            "{}-{}",
            source.to_ascii_lowercase(),
            hash(&json!([volume, (source == "emptyDir").then_some(&target)]))
        );
        volume["name"] = json!(name);
        options["name"] = json!(name);
        options["mountPath"] = json!(target);
        mounts.volumes.insert(name, volume);
        mounts.data.extend(data);
        if mounts
            .by_target
            .insert(target.clone(), options.clone())
            .is_some_and(|other| other != options)
        {
            self.report.error(
                at,
                format!("something else is mounted at {target}: keep one of them"),
            );
        }
    }

    fn volume_entry(
        &mut self,
        service: &Service<'_>,
        listed: Entry<'_>,
        mounts: &mut Mounts,
    ) -> Option<Mount> {
        let entry = listed.node;
        let read_only = listed.read_only;
        let mut mount = match (entry["type"].text().unwrap_or("volume"), entry["source"].filled()) {
            (_, Some(source)) if source.contains("{{") => self.refuse(
                entry,
                "placeholders work under `environment` only: write a fixed source",
            )?,
            ("volume", Some(key)) => {
                let claim = self.claim(key)?;
                mounts.writes_local_volume |= claim.is_local && !read_only;
                Mount::of_claim(claim, entry["volume"]["subpath"].filled())
            }
            ("volume", None) => self.anonymous(listed.owner, entry)?,
            ("bind", Some(path)) if path.starts_with('/') => self.node_path(service, listed),
            ("bind", Some(_)) => self.project_path(service, listed)?,
            ("bind", None) => self.refuse(entry, "`source` is missing: add it")?,
            ("tmpfs", _) => Mount::memory(units::size(entry["tmpfs"]["size"].str()).ok().as_deref()),
            _ => self.refuse(entry, "this type is not supported: write volume, bind or tmpfs")?,
        };
        if read_only {
            mount.options["readOnly"] = true.into();
        }
        Some(mount)
    }

    fn refuse(&mut self, entry: &Node, message: &str) -> Option<Mount> {
        self.report.error(&entry.at, message);
        None
    }

    /// Replicas must not share an anonymous volume, so only a single one gets a claim. For others the container's own layer serves,
    /// with the image's content, unless it is read-only or hidden.
    fn anonymous(&mut self, service: &Service<'_>, entry: &Node) -> Option<Mount> {
        if service.is_single() {
            return Some(Mount::of_claim(self.anonymous_claim(service, entry), None));
        }
        self.report.spend(&entry.at, service.node["volumes"].weight())?;
        let is_above = |other: &Node| {
            entry["target"]
                .str()
                .strip_prefix(other["target"].str().trim_end_matches('/'))
                .is_some_and(|rest| rest.len() > 1 && rest.starts_with('/'))
        };
        if service.node["read_only"].is_true() || service.node["volumes"].items().iter().any(is_above) {
            self.report.warn(
                &entry.at,
                "this anonymous volume starts empty and ends with its pod: name it to keep its data",
            );
            return Some(Mount {
                volume: json!({"emptyDir": {}}),
                options: json!({}),
                data: None,
            });
        }
        self.report.warn(
            &entry.at,
            "the anonymous volume of a replica ends with its container: name it to keep its data",
        );
        None
    }

    fn tmpfs(&mut self, at: &Location, options: &str) -> Mount {
        let mut size = None;
        for option in options.split(',') {
            match option.strip_prefix("size=") {
                Some(text) => size = self.report.keep(at, units::size(text)),
                None if matches!(option, "" | "rw" | "exec" | "nosuid" | "nodev") => {}
                None => self.report.warn(
                    at,
                    "options other than `size` are ignored: every user may write and execute there",
                ),
            }
        }
        Mount::memory(size.as_deref())
    }
}
