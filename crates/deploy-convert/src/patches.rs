//! Points the patches, replacements and field specifications of kustomize at the converted objects.

use serde_json::Value;
use skep_api::yaml;

use crate::{
    Notes,
    converter::{Converter, SUFFIX},
    foreign::{FORMER_KIND, Foreign},
    json::{self, items_mut, text},
    repository::parse,
};

impl Converter<'_> {
    /// The entries of `patches`. Those that are left without a target or a content are removed.
    pub(crate) fn patches(
        &self,
        entries: &mut Vec<Value>,
        file: &str,
        notes: &mut Notes,
    ) -> anyhow::Result<()> {
        for mut entry in std::mem::take(entries) {
            let kind = entry
                .get_mut("target")
                .and_then(|target| self.select(target, true));
            if kind.is_some_and(Foreign::is_dropped) {
                notes.add(
                    file,
                    format!("a patch of a {} is left out", text(&entry["target"]["kind"])),
                );
                continue;
            }
            if let Some(inline) = entry["patch"].as_str() {
                entry["patch"] = self.inline_patch(inline, kind, file, notes)?.into();
            }
            if entry["patch"] != "" {
                entries.push(entry);
            }
        }
        Ok(())
    }

    pub(crate) fn inline_patch(
        &self,
        patch: &str,
        target: Option<Foreign>,
        file: &str,
        notes: &mut Notes,
    ) -> anyhow::Result<String> {
        let documents = parse(patch).unwrap_or_default();
        let mut converted = Vec::new();
        for document in &documents {
            converted.extend(self.patch(document, target, file, notes)?);
        }
        if converted == documents {
            return Ok(patch.to_owned());
        }
        Ok(Vec::from_iter(converted.iter().map(yaml::to_string)).join("---\n"))
    }

    /// A strategic merge patch, or a list of JSON patch operations.
    pub(crate) fn patch(
        &self,
        patch: &Value,
        target: Option<Foreign>,
        file: &str,
        notes: &mut Notes,
    ) -> anyhow::Result<Vec<Value>> {
        let (Value::Array(operations), Some(kind)) = (patch, target) else {
            let mut converted = self.convert(patch, file, true, notes)?;
            if Foreign::of(patch).is_some() && target.is_none() {
                converted.retain(|patch| self.obsolete.iter().all(|(name, _)| name != json::name(patch)));
            }
            return Ok(converted);
        };
        let mut operations = operations.clone();
        operations.retain_mut(|operation| {
            ["path", "from"].iter().all(|field| {
                operation
                    .get_mut(field)
                    .is_none_or(|path| move_path(kind, path, "/", file, notes))
            })
        });
        Ok(Vec::from_iter(
            (!operations.is_empty()).then(|| operations.into()),
        ))
    }

    /// Converts a kustomization's `replacements`: one entry or a list.
    pub(crate) fn replacements(&self, replacement: &mut Value, file: &str, notes: &mut Notes) {
        if let Value::Array(all) = replacement {
            return all.iter_mut().for_each(|one| self.replacements(one, file, notes));
        }
        if let Some(source) = replacement.get_mut("source")
            && let Some(kind) = self.select(source, false)
            && let Some(path) = source.get_mut("fieldPath")
        {
            move_path(kind, path, ".", file, notes);
        }
        for target in items_mut(replacement, "targets") {
            for rejected in items_mut(target, "reject") {
                self.select(rejected, false);
            }
            if let Some(kind) = target
                .get_mut("select")
                .and_then(|selector| self.select(selector, true))
            {
                for path in items_mut(target, "fieldPaths") {
                    move_path(kind, path, ".", file, notes);
                }
            }
        }
    }

    /// The entries with a `kind` and a `path` in a file of `configurations`, at any depth.
    pub(crate) fn field_specs(&self, value: &mut Value, file: &str, notes: &mut Notes) {
        if value["path"].is_string() {
            if Foreign::selected_by(value)
                .is_some_and(|kind| move_path(kind, &mut value["path"], "/", file, notes))
            {
                self.select(value, false);
            }
        } else if let Value::Object(fields) = value {
            fields
                .values_mut()
                .for_each(|field| self.field_specs(field, file, notes));
        } else if let Value::Array(items) = value {
            items
                .iter_mut()
                .for_each(|item| self.field_specs(item, file, notes));
        }
    }

    /// Returns the kind that the selector was for.
    fn select(&self, selector: &mut Value, takes_labels: bool) -> Option<Foreign> {
        let kind = Foreign::selected_by(selector)?;
        if kind.is_dropped() || kind == Foreign::ApplicationSet {
            return Some(kind);
        }
        json::take(selector, "version");
        selector["kind"] = "Application".into();
        if let Some(group) = selector.get_mut("group") {
            *group = "skep.io".into();
        }
        if let Some(Value::String(name)) = selector.get_mut("name") {
            *name = if kind == Foreign::Kustomization && name.contains(['*', '+', '|', '[']) {
                format!("({})({SUFFIX})?", name.trim_end_matches('$'))
            } else {
                self.renamed(kind, name)
            };
        }
        if let Some(label) = kind.label().filter(|_| takes_labels) {
            let labels = format!("{FORMER_KIND}={label},{}", text(&selector["labelSelector"]));
            selector["labelSelector"] = labels.trim_end_matches(',').into();
        }
        Some(kind)
    }
}

/// False, with a note, if the field has no counterpart with the same value.
fn move_path(kind: Foreign, path: &mut Value, separator: &str, file: &str, notes: &mut Notes) -> bool {
    let Some(moved) = kind.moved(text(path), separator) else {
        notes.add(file, format!("the change of {} does not carry over", text(path)));
        return false;
    };
    *path = moved.into();
    true
}
