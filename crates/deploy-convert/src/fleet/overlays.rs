//! Fleet's `yaml.overlays`: a file in `overlays/NAME` replaces the manifest of its name, and `FILE_patch.yaml` patches it.

use std::collections::BTreeMap;

use anyhow::{Context as _, bail};
use serde_json::{Value, json};
use skep_api::yaml;
use skep_deploy_render::values::merge;

use crate::{
    Repository,
    draft::Draft,
    json::{self, items, text},
};

/// A file, and the files with its patches.
struct Manifest<'a> {
    file: &'a str,
    patches: Vec<&'a str>,
}

/// Copies the patches into the draft, and returns the patterns of the files that must not be read as manifests.
pub(super) fn convert(
    repository: &Repository,
    draft: &mut Draft<'_>,
    directory: &str,
) -> anyhow::Result<Vec<String>> {
    let overlays = draft.take("yaml.overlays");
    let overlays = Vec::from_iter(items(&overlays).iter().map(text));
    if overlays.is_empty() {
        return Ok(vec!["overlays/*".to_owned()]);
    }
    let mut unused = repository.files_below(directory);
    unused.retain(|name, _| [".yaml", ".yml", ".json"].iter().any(|end| name.ends_with(end)));
    for manifest in resolve(&unused, &overlays)? {
        unused.retain(|_, file| *file != manifest.file);
        for file in manifest.patches {
            draft.push(
                "kustomize.patches",
                patch(repository, manifest.file, file).with_context(|| file.to_owned())?,
            );
            draft.notes.add(draft.file, "the patches of its overlays are copied into spec.source.kustomize: change them there from now on");
        }
    }
    let pattern = |name: &str| {
        let overlay = name
            .strip_prefix("overlays/")
            .and_then(|rest| rest.split_once('/'));
        match overlay {
            Some((overlay, _)) if !overlays.iter().any(|used| used.starts_with(overlay)) => {
                format!("overlays/{overlay}/*")
            }
            _ => glob::Pattern::escape(name),
        }
    };
    let mut patterns = Vec::from_iter(unused.into_keys().map(pattern));
    patterns.dedup();
    Ok(patterns)
}

/// The manifests that remain after the overlays, of which later ones win.
fn resolve<'a>(files: &BTreeMap<&'a str, &'a str>, overlays: &[&str]) -> anyhow::Result<Vec<Manifest<'a>>> {
    let unpatched = |file| Manifest {
        file,
        patches: Vec::new(),
    };
    let bases = files.iter().filter(|(name, _)| !name.starts_with("overlays/"));
    let mut manifests = BTreeMap::from_iter(bases.map(|(&name, &file)| (name, unpatched(file))));
    for overlay in overlays {
        let prefix = format!("overlays/{overlay}/");
        for (&name, &file) in files {
            let Some(name) = name.strip_prefix(&prefix) else {
                continue;
            };
            if let Some((stem, extension)) = name.rsplit_once("_patch.") {
                let base = format!("{stem}.{extension}");
                let manifest = manifests
                    .get_mut(base.as_str())
                    .with_context(|| format!("{file} patches {base}, which is missing"))?;
                manifest.patches.push(file);
            } else {
                manifests.insert(name, unpatched(file));
            }
        }
    }
    Ok(manifests.into_values().collect())
}

/// Fleet finds the object by its file, and kustomize by its kind and name.
fn patch(repository: &Repository, base: &str, file: &str) -> anyhow::Result<Value> {
    let content = repository
        .texts
        .get(file)
        .context("only YAML files are converted: rename it and its manifest")?;
    let objects = repository.documents(base);
    let [object] = &objects[..] else {
        bail!("{base} must have exactly one object to be patched");
    };
    let mut target = json!({ "kind": object["kind"], "name": json::name(object) });
    if !json::namespace(object).is_empty() {
        target["namespace"] = json::namespace(object).into();
    }
    let mut patch = json!({ "apiVersion": object["apiVersion"], "kind": object["kind"], "metadata": { "name": json::name(object) } });
    // The list of a JSON patch replaces these fields.
    for document in yaml::documents(content)? {
        merge(&mut patch, document);
    }
    Ok(json!({ "target": target, "patch": yaml::to_string(&patch) }))
}
