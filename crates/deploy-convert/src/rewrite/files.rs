//! The new text of each file of a repository.

use std::collections::BTreeMap;

use serde_json::Value;
use skep_deploy_render::files::split_documents;

use super::{Rewritten, layout};
use crate::{
    Notes, Repository,
    converter::Converter,
    foreign::Foreign,
    json::{self, items, text},
    repository::{is_kustomization, parse},
};

/// The files that change; `None` deletes one.
type Changes = BTreeMap<String, Option<String>>;

/// The files that hold something else than whole objects.
pub(super) struct Roles(BTreeMap<String, Role>);

#[derive(Clone, Copy)]
enum Role {
    Kustomization,
    /// With the kind of its target.
    Patch(Option<Foreign>),
    Replacements,
    Configuration,
    /// The input of a generator, or a chart's template.
    Data,
}

impl Roles {
    pub(super) fn of(repository: &Repository) -> Self {
        let mut roles = BTreeMap::new();
        for (file, content) in &repository.texts {
            if file.split('/').any(|part| part == "templates") && content.contains("{{") {
                roles.insert(file.clone(), Role::Data);
            } else if is_kustomization(file)
                && let [kustomization] = &repository.documents(file)[..]
                && Foreign::of(kustomization).is_none()
            {
                roles.insert(file.clone(), Role::Kustomization);
                for (name, role) in named_by(kustomization) {
                    roles.extend(json::join(json::split(file).0, name).map(|path| (path, role)));
                }
            }
        }
        Self(roles)
    }

    pub(super) fn objects(&self, repository: &Repository) -> impl Iterator<Item = (String, Value)> {
        let files = repository
            .texts
            .iter()
            .filter(|(file, content)| !self.0.contains_key(*file) && may_be_foreign(content));
        files.flat_map(|(file, _)| {
            repository
                .documents(file)
                .into_iter()
                .map(|object| (file.clone(), object))
        })
    }
}

pub(super) fn convert(converter: &Converter<'_>, roles: &Roles, outcome: &mut Rewritten) -> Changes {
    let mut files = Vec::from_iter(&converter.repository.texts);
    // Kustomizations come last: they lose the entries of deleted files.
    files.sort_by_key(|(file, _)| matches!(roles.0.get(*file), Some(Role::Kustomization)));
    let mut changes = Changes::new();
    for (name, content) in files {
        let role = roles.0.get(name).copied();
        if role.is_none() && !may_be_foreign(content) {
            continue;
        }
        let file = File {
            converter,
            name,
            role,
            changes: &changes,
        };
        let old = content.replace("\r\n", "\n");
        let new = String::from_iter(
            split_documents(&old)
                .into_iter()
                .map(|part| file.part(part, outcome)),
        );
        if new != old {
            let is_empty = parse(&new).is_some_and(|documents| documents.is_empty());
            let line_end = if content.contains("\r\n") { "\r\n" } else { "\n" };
            changes.insert(name.clone(), (!is_empty).then(|| new.replace('\n', line_end)));
        }
    }
    changes
}

struct File<'a> {
    converter: &'a Converter<'a>,
    name: &'a str,
    role: Option<Role>,
    changes: &'a Changes,
}

impl File<'_> {
    /// The new text of one document.
    fn part(&self, part: &str, outcome: &mut Rewritten) -> String {
        let Some(old) = parse(part).filter(|_| !matches!(self.role, Some(Role::Data))) else {
            if Foreign::is_mentioned_in(part) {
                outcome.notes.add(
                    self.name,
                    "not converted, as it is a template or no manifest: convert its output",
                );
            }
            return part.to_owned();
        };
        let mut new = Vec::new();
        for document in &old {
            new.extend(
                self.document(document.clone(), &mut outcome.notes)
                    .unwrap_or_else(|error| {
                        outcome.errors.add(self.name, format!("not converted: {error:#}"));
                        vec![document.clone()]
                    }),
            );
        }
        if new == old {
            return part.to_owned();
        }
        let mut text = String::new();
        for document in &new {
            if !text.is_empty() || part.starts_with("---") {
                text += "---\n";
            }
            text += &layout::write(document, &old[0], part);
        }
        text
    }

    fn document(&self, mut document: Value, notes: &mut Notes) -> anyhow::Result<Vec<Value>> {
        let converter = self.converter;
        match self.role {
            None => return converter.convert(&document, self.name, false, notes),
            Some(Role::Patch(target)) => return converter.patch(&document, target, self.name, notes),
            Some(Role::Kustomization) => self.kustomization(&mut document, notes)?,
            Some(Role::Replacements) => converter.replacements(&mut document, self.name, notes),
            Some(Role::Configuration) => converter.field_specs(&mut document, self.name, notes),
            Some(Role::Data) => {}
        }
        Ok(vec![document])
    }

    fn kustomization(&self, kustomization: &mut Value, notes: &mut Notes) -> anyhow::Result<()> {
        let is_deleted = |entry: &Value| {
            let name = entry.as_str().unwrap_or(text(&entry["path"]));
            json::join(json::split(self.name).0, name)
                .is_ok_and(|path| self.changes.get(&path) == Some(&None))
        };
        for entry in json::items_mut(kustomization, "patchesStrategicMerge") {
            *entry = self
                .converter
                .inline_patch(text(entry), None, self.name, notes)?
                .into();
        }
        for field in [
            "resources",
            "bases",
            "patchesStrategicMerge",
            "patches",
            "patchesJson6902",
        ] {
            if let Some(Value::Array(entries)) = kustomization.get_mut(field) {
                self.converter.patches(entries, self.name, notes)?;
                entries.retain(|entry| entry != "" && !is_deleted(entry));
            }
        }
        if let Some(replacements) = kustomization.get_mut("replacements") {
            self.converter.replacements(replacements, self.name, notes);
        }
        Ok(())
    }
}

fn named_by(kustomization: &Value) -> Vec<(&str, Role)> {
    let entries = |field: &str| items(&kustomization[field]).iter();
    let patches = entries("patches").chain(entries("patchesJson6902"));
    let generated = entries("configMapGenerator")
        .chain(entries("secretGenerator"))
        .flat_map(|one| items(&one["files"]));
    patches
        .map(|patch| {
            (
                text(&patch["path"]),
                Role::Patch(Foreign::selected_by(&patch["target"])),
            )
        })
        .chain(entries("patchesStrategicMerge").map(|file| (text(file), Role::Patch(None))))
        .chain(entries("replacements").map(|one| (text(&one["path"]), Role::Replacements)))
        .chain(entries("configurations").map(|file| (text(file), Role::Configuration)))
        .chain(generated.filter_map(|file| Some((text(file).rsplit('=').next()?, Role::Data))))
        .collect()
}

/// Spares the parsing of most files.
fn may_be_foreign(content: &str) -> bool {
    ["flux", "argoproj.io", "helm.cattle.io"]
        .iter()
        .any(|word| content.contains(word))
}
