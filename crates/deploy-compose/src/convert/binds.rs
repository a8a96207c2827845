//! Bind mounts. An absolute path is that of a node, and so is a relative one on the project's own machine. Elsewhere it is a copy
//! in a Secret if it is only read and small, else the path in the project's directory if a node has that, and else a claim.

use std::collections::BTreeSet;

use serde_json::json;
use skep_api::marks::SHARED_PATHS;
use skep_api::{
    host_paths::is_of_system,
    stack::anonymous_claim,
    well_known::{FROM_BACKUP, SELECTED_NODE},
};

use super::{
    Converter, Service,
    content::ProjectFile,
    mounts::{Entry, Mount},
    storage::{Claim, Data, DataLocation},
};
use crate::{Directory, Files, Project, Upload, files, node::Node};

/// The absolute paths that a service may write to, but for text files of the project: those pass for configuration.
pub(super) fn written(project: &Project, files: &dyn Files) -> BTreeSet<String> {
    let sources = binds(project)
        .filter(|entry| !entry["read_only"].is_true())
        .map(|entry| entry["source"].str());
    sources
        .filter(|source| source.starts_with('/') || !is_text_file(files, source))
        .map(|source| files::join(project.directory(), source))
        .collect()
}

fn binds(project: &Project) -> impl Iterator<Item = &Node> {
    let services = project.root["services"].entries();
    services
        .flat_map(|(_, service)| service["volumes"].items())
        .filter(|entry| entry["type"].str() == "bind")
}

fn is_text_file(files: &dyn Files, path: &str) -> bool {
    matches!(files.read(path), Ok(Some(crate::Entry::File { content, .. })) if !content.is_empty() && !content.contains(&0))
}

impl Converter<'_> {
    /// The mount of an absolute path. A single replica stays with it, unless every node has the same.
    pub(super) fn node_path(&mut self, service: &Service<'_>, entry: Entry<'_>) -> Mount {
        let path = entry.node["source"].str();
        let only_read = entry.read_only && service.is_swarms() && !self.is_written(path);
        let is_data = !service.is_global()
            && !only_read
            && !is_of_system(path, entry.read_only)
            && !is_shared(service, path);
        let is_replicated = service.replicas().is_some_and(|count| count > 1);
        if is_data && is_replicated {
            let message =
                format!("each node has its own {path}: if all share it, name it in the label {SHARED_PATHS}");
            self.report.warn(&entry.node.at, message);
        }
        let data = (is_data && !is_replicated).then(|| Data {
            location: DataLocation::Path(path.to_owned()),
            node: None,
        });
        host_path(path, entry.node, data)
    }

    /// The mount of a relative path.
    pub(super) fn project_path(&mut self, service: &Service<'_>, entry: Entry<'_>) -> Option<Mount> {
        let site = &self.options.site;
        let source = entry.node["source"].str();
        if let Some(root) = files::ancestors(source).find(|root| site.claims.contains_key(&claim_name(root)))
        {
            return Some(self.in_claim(entry.node, root, None));
        }
        let is_reachable = self.reaches_directory(service);
        if !self.is_on_own_machine(service)
            && let Some(copies) = self.configuration(service, entry, is_reachable)
        {
            return Some(self.copied(service, entry.node, copies));
        }
        let (node, directory) = match &site.directory {
            Directory::Elsewhere => return self.uploaded(service, entry.node),
            Directory::On { node, path } => (Some(node.clone()), path.as_str()),
            Directory::Unknown => (None, self.project.directory()),
        };
        let path = files::join(directory, source);
        if service.is_global() {
            self.report.warn(
                &entry.node.at,
                format!("each node has its own {path}: create it there"),
            );
        } else if node.is_none() {
            let message = format!("{path} has to be on the service's node: `skep stack up` sees to that");
            self.report.warn(&entry.node.at, message);
        }
        self.output.mounts_directory = true;
        let location = DataLocation::Path(path.clone());
        Some(host_path(&path, entry.node, Some(Data { location, node })))
    }

    /// True if the files that the client sees are those of the service's node.
    pub(super) fn is_on_own_machine(&self, service: &Service<'_>) -> bool {
        let site = &self.options.site;
        let around = &site.surroundings;
        let is_here =
            matches!(&site.directory, Directory::On { node, .. } if site.node.as_ref() == Some(node));
        let has_mounts = around
            .workloads
            .get(&service.name)
            .is_some_and(|old| old.mounted_files.is_some());
        let can_run_here = self.other_node(service).is_none() && (has_mounts || !around.is_closed);
        let stays = can_run_here && !service.is_swarms() || around.has_one_node && !service.is_global();
        is_here && stays && site.copy_to.is_none() && !around.forbids_host_paths
    }

    /// On the project's own machine, the `file` of a secret or config is mounted as under Compose, with its owner and mode.
    pub(super) fn own_file(&mut self, service: &Service<'_>, grant: &Node, file: &Node) -> Option<Mount> {
        let site = &self.options.site;
        let Ok(Some(crate::Entry::File { mode, .. })) = self.files.read(file.filled()?) else {
            return None;
        };
        if service.is_swarms() || ["mode", "uid", "gid"].iter().any(|key| grant[*key].is_set()) {
            return None;
        }
        let path = files::join(self.project.directory(), file.str());
        let is_private = mode & 0o004 == 0;
        // It may run as a user who can read only the copy.
        let has_copy = site
            .surroundings
            .workloads
            .get(&self.by_key[service.host].name)
            .is_some_and(|old| old.has_copies && !old.paths.contains(&path));
        if !self.is_on_own_machine(service) || is_private && has_copy {
            if is_private {
                self.report.warn(&grant.at, format!("the container gets a copy of {} that all its users may read: state a `mode`, or remove the stack and deploy it on a node to mount the file itself", file.str()));
            }
            return None;
        }
        self.output.mounts_directory |= !file.str().starts_with('/');
        Some(Mount {
            volume: json!({"hostPath": {"path": path, "type": "File"}}),
            options: json!({"readOnly": true}),
            data: Some(Data {
                location: DataLocation::Path(path),
                node: site.node.clone(),
            }),
        })
    }

    /// True if the service can run on the node of the project's directory without leaving anything behind.
    fn reaches_directory(&self, service: &Service<'_>) -> bool {
        let Directory::On { node, .. } = &self.options.site.directory else {
            return false;
        };
        !service.is_swarms() && self.former_node(service).is_none_or(|former| former == node)
    }

    /// The files of a mount that a read-only copy serves best.
    fn configuration(
        &mut self,
        service: &Service<'_>,
        entry: Entry<'_>,
        is_reachable: bool,
    ) -> Option<Vec<ProjectFile>> {
        let source = entry.node["source"].str();
        if self.is_written(&files::join(self.project.directory(), source)) {
            return None;
        }
        let is_uploaded = self.options.site.copy_to.is_some() && !service.is_swarms();
        let writes = |other: &Node| other["source"].str() == source && !other["read_only"].is_true();
        if (is_reachable || is_uploaded) && binds(self.project).any(writes) {
            return None;
        }
        let copies = self.read_tree(&entry.node["source"])?;
        if is_reachable && copies.iter().any(ProjectFile::is_private) {
            return None;
        }
        if !entry.read_only {
            let message = format!(
                "the container gets a read-only copy of {source}: add `:ro`, or write a named volume"
            );
            self.report.warn(&entry.node.at, message);
        } else if self.options.site.directory != Directory::Unknown {
            self.report.warn(
                &entry.node.at,
                format!("the container gets a copy of {source}: edits show at the next deployment"),
            );
        }
        Some(copies)
    }

    /// True if a service writes at, above or below an absolute path.
    pub(super) fn is_written(&self, path: &str) -> bool {
        let below = format!("{path}/");
        files::ancestors(path).any(|above| self.written.contains(above))
            || self
                .written
                .range(below.clone()..)
                .next()
                .is_some_and(|other| other.starts_with(&below))
    }

    /// A new claim for a path that no node has. It stands for the outermost path that the project mounts around it.
    fn uploaded(&mut self, service: &Service<'_>, entry: &Node) -> Option<Mount> {
        let is_mounted = |root: &&str| binds(self.project).any(|other| other["source"].str() == *root);
        let source = entry["source"].str();
        let root = files::ancestors(source)
            .filter(is_mounted)
            .last()
            .unwrap_or(source);
        let is_empty = match self.files.read(root) {
            Ok(None) => true,
            Ok(Some(crate::Entry::Directory(names))) => names.is_empty(),
            _ => false,
        };
        let node = self.options.site.copy_to.as_deref().filter(|_| !is_empty);
        let problem = if service.is_global() {
            "write an absolute path that each node has, or add `:ro` for a copy of up to 1 MiB"
        } else if !is_empty && node.is_none() && self.options.site.is_restricted {
            let message = format!(
                "your rights do not cover the nodes' directories, such as {root}: pass --copy-files=NODE to copy it into a volume once, or ask an administrator to deploy"
            );
            self.report.error(&entry.at, message);
            return None;
        } else if !is_empty && node.is_none() {
            "pass --copy-files to copy it into a volume once, or deploy on a node that has the project's directory"
        } else {
            return Some(self.in_claim(entry, root, node));
        };
        self.report.error(
            &entry.at,
            format!("{root} is on this machine, which is no node of the cluster: {problem}"),
        );
        None
    }

    /// The mount from the claim of a path at or above the entry's. With a node, the claim waits there for the files.
    fn in_claim(&mut self, entry: &Node, root: &str, upload_to: Option<&str>) -> Mount {
        let name = claim_name(root);
        if !self.options.site.claims.contains_key(&name) && !self.output.has_claim(&name) {
            let annotations = json!({FROM_BACKUP: upload_to.map(|_| "true"), SELECTED_NODE: upload_to});
            self.local_claim(&entry.at, &name, annotations);
            self.output.uploads.extend(upload_to.map(|_| Upload {
                source: root.to_owned(),
                claim: name.clone(),
            }));
        }
        let below = &entry["source"].str()[root.len()..];
        let claim = Claim::local(&self.options.site, name, upload_to);
        Mount::of_claim(claim, Some(&format!("{}{below}", Upload::ENTRY)))
    }
}

fn claim_name(source: &str) -> String {
    anonymous_claim("files", source.strip_prefix('.').unwrap_or(source))
}

fn is_shared(service: &Service<'_>, path: &str) -> bool {
    let label = service.node["deploy"]["labels"][SHARED_PATHS].or(&service.node["labels"][SHARED_PATHS]);
    let mut shared = label
        .str()
        .split(',')
        .map(|shared| shared.trim().trim_end_matches('/'));
    shared.any(|shared| files::ancestors(path).any(|above| above == shared))
}

fn host_path(path: &str, entry: &Node, data: Option<Data>) -> Mount {
    let propagation = match entry["bind"]["propagation"].str() {
        "shared" | "rshared" => Some("Bidirectional"),
        "slave" | "rslave" => Some("HostToContainer"),
        _ => None,
    };
    Mount {
        volume: json!({"hostPath": {"path": path}}),
        options: json!({"mountPropagation": propagation}),
        data,
    }
}
