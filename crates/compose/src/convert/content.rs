//! Secrets, configs and files of the project. Their objects are immutable and named after their content, so a change rolls
//! the services that use them, and a rollback finds the old content.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::{Value as Json, json};
use skep_api::{DOCKER_CONFIG_JSON_SECRET, Kind};

use super::{Converter, Requirement, Service, checked_name, mounts::Mount, output::hash, unsupported};
use crate::{Entry, FILE_BYTES_MAX, Location, files, node::Node};

/// The path in a volume that is mounted.
const CONTENT: &str = "content";
/// The most files and directories below a relative path.
const ENTRIES_MAX: usize = 256;
const INSTEAD: &str = "write a named volume for data, or an absolute path on the nodes";

/// A file of the project.
struct ProjectFile {
    /// Below the mounted path, with a leading slash; empty for that path itself.
    path: String,
    content: Vec<u8>,
    executable: bool,
}

impl Converter<'_> {
    /// The mount for an entry of a service's `secrets` or `configs`.
    pub(super) fn granted(&mut self, kind: Kind, grant: &Node) -> Option<Mount> {
        let source = grant["source"].str();
        let definition = self.definition(
            &grant.at,
            if kind == Kind::Secret { "secret" } else { "config" },
            source,
        )?;
        unsupported::content(definition, self.report);
        let (at, key) = (&definition.at, definition["name"].filled().unwrap_or(source));
        let mut name = self.report.keep(at, checked_name(key))?;
        match self.report.keep(at, self.content(definition))? {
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

    /// A read-only copy of a relative path, which the nodes do not have. It is a Secret, as such files often hold keys.
    pub(super) fn copied(&mut self, service: &Service<'_>, entry: &Node) -> Option<Mount> {
        let (at, source, read_only) = (&entry.at, entry["source"].str(), entry["read_only"].is_true());
        let copies = self.read_tree(entry).map_err(|why| format!("{source} {why}"));
        let (mut data, mut items) = (json!({}), Vec::new());
        for (index, copy) in self.report.keep(at, copies)?.into_iter().enumerate() {
            let (key, mode) = (
                format!("file-{index}"),
                if copy.executable { 0o555 } else { 0o444 },
            );
            items.push(json!({"key": key, "path": format!("{CONTENT}{}", copy.path), "mode": mode}));
            data[key] = STANDARD.encode(copy.content).into();
        }
        if !read_only {
            self.report.warn(
                at,
                format!("the container gets a read-only copy of {source}: add `:ro`, or {INSTEAD}"),
            );
        }
        let name = self.emit_hashed(
            at,
            Kind::Secret,
            &format!("{}-files", service.name),
            json!({"data": data}),
        );
        Some(mount(Kind::Secret, &name, &items))
    }

    /// The files at and below a mount's source. Without `ro`, only a text file passes for configuration.
    fn read_tree(&mut self, entry: &Node) -> Result<Vec<ProjectFile>, String> {
        let (source, read_only) = (entry["source"].str(), entry["read_only"].is_true());
        let too_large = || {
            format!(
                "is more than the limit of 1 MiB in {ENTRIES_MAX} files: put it into the image, or {INSTEAD}"
            )
        };
        let (mut copies, mut pending, mut entries, mut bytes) = (Vec::new(), vec![String::new()], 0, 0);
        while let Some(path) = pending.pop() {
            match self
                .files
                .read(&format!("{source}{path}"))
                .map_err(|why| format!("cannot be read: {why}"))?
            {
                None => {}
                Some(Entry::File { content, executable }) if read_only || is_text(&content) => {
                    bytes += content.len();
                    self.report
                        .spend(&entry.at, content.len() + size_of::<ProjectFile>())
                        .ok_or_else(too_large)?;
                    copies.push(ProjectFile {
                        path,
                        content,
                        executable,
                    });
                }
                Some(Entry::Directory(names)) if read_only => {
                    entries += names.len();
                    pending.extend(names.iter().rev().map(|name| format!("{path}/{name}")));
                }
                Some(_) => {
                    return Err(format!(
                        "is on this machine, not on the nodes: add `:ro` for a read-only copy, or {INSTEAD}"
                    ));
                }
            }
            if bytes > FILE_BYTES_MAX || entries > ENTRIES_MAX {
                return Err(too_large());
            }
        }
        if copies.is_empty() {
            return Err(format!(
                "has no files to copy to the nodes: correct the path, or {INSTEAD}"
            ));
        }
        Ok(copies)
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

fn is_text(content: &[u8]) -> bool {
    !content.is_empty() && !content.contains(&0)
}

fn mount(kind: Kind, name: &str, items: &[Json]) -> Mount {
    let volume = match kind {
        Kind::Secret => json!({"secret": {"secretName": name, "items": items}}),
        _ => json!({"configMap": {"name": name, "items": items}}),
    };
    Mount {
        volume,
        options: json!({"subPath": CONTENT, "readOnly": true}),
    }
}
