//! Lists the manifests of a directory. As in Flux, a subdirectory with a kustomization is one entry.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, ensure};
use glob::Pattern;
use skep_api::DirectoryOptions;

use crate::{
    files::{KUSTOMIZATIONS, has, has_extension, is_named},
    ignore::Ignored,
};

/// The most patterns that the braces of one stand for.
const ALTERNATIVES_MAX: usize = 256;

/// Files and directories, sorted, without ignored ones and hidden ones such as `.github`. `top` lies in `root`.
///
/// Jsonnet is left out beside manifests, which may be its output, and refused without any.
pub(crate) fn entries(root: &Path, top: &Path, options: &DirectoryOptions) -> anyhow::Result<Vec<PathBuf>> {
    let include = patterns(&options.include).context("spec.source.directory.include")?;
    let exclude = patterns(&options.exclude).context("spec.source.directory.exclude")?;
    let mut found = search(root, top, options.recurse != Some(false))?;
    found.retain(|path| {
        let mut name = path.strip_prefix(top).unwrap_or(path).to_owned();
        name.extend(path.is_dir().then_some(KUSTOMIZATIONS[0]));
        let fits = |pattern: &Pattern| pattern.matches_path(&name);
        (include.is_empty() || include.iter().any(fits)) && !exclude.iter().any(fits)
    });
    let is_jsonnet = |path: &PathBuf| !path.is_dir() && has_extension(path, &["jsonnet"]);
    if let Some(first) = found.iter().min() {
        ensure!(
            !found.iter().all(is_jsonnet),
            "{} is Jsonnet, which skep does not evaluate: commit its output as YAML or JSON, or use Argo CD",
            first.strip_prefix(root)?.display()
        );
    }
    found.retain(|path| !is_jsonnet(path));
    // By bytes: the order is part of a release's digest.
    found.sort_by(|a, b| a.as_os_str().cmp(b.as_os_str()));
    Ok(found)
}

fn search(root: &Path, top: &Path, recurse: bool) -> anyhow::Result<Vec<PathBuf>> {
    let mut pending = vec![top.to_owned()];
    let mut found = Vec::new();
    let mut ignored = Ignored::new(root);
    while let Some(path) = pending.pop() {
        if !path.is_dir() {
            let is_manifest = has_extension(&path, &["json", "jsonnet", "yaml", "yml"])
                && !is_named(&path, &KUSTOMIZATIONS);
            found.extend(is_manifest.then_some(path));
            continue;
        }
        if path != top && has(&path, &KUSTOMIZATIONS) {
            found.push(path);
            continue;
        }
        for entry in fs::read_dir(&path)? {
            let entry = entry?;
            let path = entry.path();
            let name = path.strip_prefix(root)?;
            let is_hidden = entry.file_name().as_encoded_bytes().starts_with(b".");
            if is_hidden || (!recurse && path.is_dir()) || ignored.contains(name)? {
                continue;
            }
            // A link to a directory could form a cycle, and leaving it out would drop its objects.
            ensure!(
                !path.is_symlink() || !path.is_dir(),
                "{} is a link to a directory: name that directory in a kustomization",
                name.display()
            );
            pending.push(path);
        }
    }
    Ok(found)
}

/// As in Argo CD, `*` also matches slashes, and `{a,b}` either.
fn patterns(text: &str) -> anyhow::Result<Vec<Pattern>> {
    let mut pending = Vec::from_iter((!text.is_empty()).then(|| text.replace("**", "*")));
    let mut patterns = Vec::new();
    while let Some(text) = pending.pop() {
        match text.rsplit_once('{') {
            Some((before, rest)) => {
                let (choices, after) = rest.split_once('}').context("a `{` is not closed")?;
                pending.extend(
                    choices
                        .split(',')
                        .map(|choice| format!("{before}{choice}{after}")),
                );
            }
            None => patterns.push(Pattern::new(&text)?),
        }
        ensure!(
            pending.len() + patterns.len() <= ALTERNATIVES_MAX,
            "has more than {ALTERNATIVES_MAX} alternatives"
        );
    }
    Ok(patterns)
}
