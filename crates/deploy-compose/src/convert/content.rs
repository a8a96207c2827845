//! Secrets, configs and files of the project. Their objects are immutable and named after their content, so a change rolls
//! the services that use them, and a rollback finds the old content.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::{Value as Json, json};
use skep_api::{DOCKER_CONFIG_JSON_SECRET, Kind};

use super::{
    Converter, Requirement, Service, checked_name, fields::hash, mounts::Mount, security, unsupported,
};
use crate::{Entry, FILE_BYTES_MAX, Location, files, node::Node};

/// The path in a volume that is mounted.
const CONTENT: &str = "content";
/// The most files and directories below a relative path.
const ENTRIES_MAX: usize = 256;

/// A file of the project.
pub(super) struct ProjectFile {
    /// Below the mounted path, with a leading slash; empty for that path itself.
    path: String,
    content: Vec<u8>,
    mode: u32,
    owner: u32,
}

impl ProjectFile {
    pub(super) fn hash(&self) -> String {
        hash(&json!([self.path, STANDARD.encode(&self.content)]))
    }

    /// True if a copy that belongs to root could not be read by the same users.
    pub(super) fn is_private(&self) -> bool {
        self.mode & 0o004 == 0 && self.owner != 0
    }
}

impl Converter<'_> {
    /// The mount for an entry of a service's `secrets` or `configs`.
    pub(super) fn granted(&mut self, service: &Service<'_>, kind: Kind, grant: &Node) -> Option<Mount> {
        let source = grant["source"].str();
        let section = if kind == Kind::Secret {
            "secrets"
        } else {
            "configs"
        };
        let definition = self.project.root[section].get(source)?;
        unsupported::content(definition, self.report);
        // The output of `config` names each as Compose would anyway.
        let is_own = |name: &&str| {
            definition["external"].is_true() || *name != format!("{}_{source}", self.project.name())
        };
        let at = &definition.at;
        let key = definition["name"].filled().filter(is_own).unwrap_or(source);
        let mut name = self.report.keep(at, checked_name(key))?;
        let content = self.report.keep(at, self.content(definition))?;
        if let Some(mount) = self.own_file(service, grant, &definition["file"]) {
            return Some(mount);
        }
        match content {
            None => self.output.requirements.push(Requirement {
                kind,
                name: name.clone(),
                key: key.to_owned(),
                at: at.clone(),
            }),
            Some(content) => {
                self.report.spend(at, content.len())?;
                let body = match (kind, str::from_utf8(&content)) {
                    (Kind::Secret, _) => json!({"data": {key: STANDARD.encode(&content)}}),
                    (_, Ok(text)) => json!({"data": {key: text}}),
                    (_, Err(_)) => json!({"binaryData": {key: STANDARD.encode(&content)}}),
                };
                name = self.emit_hashed(at, kind, &name, body);
            }
        }
        Some(mount(
            kind,
            &name,
            &[json!({"key": key, "path": CONTENT, "mode": self.mode(grant)})],
        ))
    }

    /// The content of a secret or config; `None` if it is external.
    fn content(&self, definition: &Node) -> Result<Option<Vec<u8>>, String> {
        let sources = ["file", "content", "environment"].map(|key| definition[key].text());
        Ok(Some(match (sources, definition["external"].is_true()) {
            ([None, None, None], true) => return Ok(None),
            ([Some(path), None, None], false) => files::content(self.files, path)?,
            ([None, Some(text), None], false) => text.into(),
            ([None, None, Some(name)], false) => {
                let value = self.project.variables.get(name).cloned();
                value
                    .ok_or_else(|| {
                        format!("the variable {name} is not set: set it in the environment or in .env")
                    })?
                    .into()
            }
            _ => {
                return Err(
                    "write exactly one of `file`, `content`, `environment` and `external: true`".to_owned(),
                );
            }
        }))
    }

    fn mode(&mut self, grant: &Node) -> u32 {
        let mode = grant["mode"].number().unwrap_or(0o444);
        let Some(owner) = [&grant["uid"], &grant["gid"]]
            .into_iter()
            .find(|id| !matches!(id.str(), "" | "0"))
        else {
            return mode;
        };
        self.report.warn(&owner.at, "the file belongs to root, and all users of the container may read it: remove `uid` and `gid` to keep `mode`");
        mode | if mode & 0o100 == 0 { 0o444 } else { 0o555 }
    }

    /// A read-only copy of a relative path, which any node can have. It is a Secret, as such files often hold keys.
    pub(super) fn copied(&mut self, service: &Service<'_>, entry: &Node, copies: Vec<ProjectFile>) -> Mount {
        let mut data = json!({});
        let mut items = Vec::new();
        for (index, copy) in copies.into_iter().enumerate() {
            let for_all = if copy.mode & 0o100 == 0 { 0o444 } else { 0o555 };
            let is_opened = copy.is_private() && security::is_unprivileged(service.node);
            let mode = if copy.mode & 0o004 == 0 && !is_opened {
                copy.mode
            } else {
                for_all
            };
            if copy.is_private() {
                let message = format!(
                    "the copy of {}{} belongs to root, and has the mode {mode:o}: deploy on a node to mount the file itself",
                    entry["source"].str(),
                    copy.path
                );
                self.report.warn(&entry.at, message);
            }
            let key = format!("file-{index}");
            items.push(json!({"key": key, "path": format!("{CONTENT}{}", copy.path), "mode": mode}));
            data[key] = STANDARD.encode(copy.content).into();
        }
        let name = format!("{}-files", service.name);
        let name = self.emit_hashed(&entry.at, Kind::Secret, &name, json!({"data": data}));
        mount(Kind::Secret, &name, &items)
    }

    /// The files at and below a mount's source; `None` unless there are some, and a Secret can hold them.
    pub(super) fn read_tree(&mut self, source: &Node) -> Option<Vec<ProjectFile>> {
        let mut copies = Vec::new();
        let mut pending = vec![String::new()];
        let mut entries = 0;
        let mut bytes = 0;
        while let Some(path) = pending.pop() {
            match self.files.read(&format!("{}{path}", source.str())).ok()? {
                None => {}
                Some(Entry::File { content, mode, owner }) => {
                    bytes += content.len();
                    copies.push(ProjectFile {
                        path,
                        content,
                        mode,
                        owner,
                    });
                }
                Some(Entry::Directory(names)) => {
                    entries += names.len();
                    pending.extend(names.iter().rev().map(|name| format!("{path}/{name}")));
                }
            }
            if bytes > FILE_BYTES_MAX || entries > ENTRIES_MAX {
                return None;
            }
        }
        self.report
            .spend(&source.at, bytes + copies.len() * size_of::<ProjectFile>())?;
        (!copies.is_empty()).then_some(copies)
    }

    /// The pods' `imagePullSecrets`. The name is fixed, so that a new login restarts nothing.
    pub(super) fn pull_secrets(&mut self, at: &Location) -> Option<Json> {
        const NAME: &str = "stack-registry-auth";
        let config = STANDARD.encode(self.options.registry_auth.as_ref()?.to_string());
        self.emit(
            at,
            Kind::Secret,
            NAME,
            json!({"type": DOCKER_CONFIG_JSON_SECRET, "data": {".dockerconfigjson": config}}),
        );
        Some(json!([{"name": NAME}]))
    }

    fn emit_hashed(&mut self, at: &Location, kind: Kind, name: &str, mut body: Json) -> String {
        let name = format!("{name}-{}", hash(&json!([self.options.name, body])));
        body["immutable"] = true.into();
        self.emit(at, kind, &name, body);
        name
    }
}

fn mount(kind: Kind, name: &str, items: &[Json]) -> Mount {
    let volume = match kind {
        Kind::Secret => json!({"secret": {"secretName": name, "items": items}}),
        _ => json!({"configMap": {"name": name, "items": items}}),
    };
    Mount {
        volume,
        options: json!({"subPath": CONTENT, "readOnly": true}),
        data: None,
    }
}
