//! Decides how the path of a source is read. A file that comes or goes never changes that.

use std::path::Path;

use anyhow::{bail, ensure};
use skep_api::{ApplicationSource, SourceType};

use crate::files::{KUSTOMIZATIONS, has};

/// In their order of preference.
pub const COMPOSE_FILES: [&str; 4] = [
    "compose.yaml",
    "compose.yml",
    "docker-compose.yml",
    "docker-compose.yaml",
];

/// The stated type, or else that of the `earlier` release, or else the one that the files suggest.
///
/// # Errors
/// If the path is missing, its files no longer fit the type, or the source has a field that the type does not take.
pub fn source_type(
    root: &Path,
    source: &ApplicationSource,
    earlier: Option<SourceType>,
) -> anyhow::Result<SourceType> {
    if source.chart.is_some() {
        return Ok(SourceType::Helm);
    }
    let shown = if source.path.is_empty() { "." } else { &source.path };
    let path = root.join(&source.path);
    ensure!(
        path.exists(),
        "there is no {shown} in the source, and nothing was deleted: see spec.source.path"
    );
    let marked = [SourceType::Helm, SourceType::Kustomize, SourceType::Compose]
        .into_iter()
        .find(|kind| is_marked(&path, *kind));
    let found = marked.unwrap_or(SourceType::Manifests);
    let kind = match (source.r#type, earlier) {
        (Some(SourceType::Helm), _) if found != SourceType::Helm => {
            bail!("spec.source.type is Helm, and {shown} has no Chart.yaml")
        }
        (Some(stated), _) => stated,
        (None, None) => found,
        (None, Some(SourceType::Manifests)) if found == SourceType::Compose && path.is_dir() => {
            SourceType::Manifests
        }
        (None, Some(earlier)) if earlier == found || is_marked(&path, earlier) => earlier,
        (None, Some(earlier)) => bail!(
            "the last release was of the type {earlier:?}, and {shown} now looks like {found:?}: \
             nothing is changed until spec.source.type says which is meant"
        ),
    };
    check_fields(source, kind, shown)?;
    Ok(kind)
}

pub(crate) fn is_compose_file(path: &Path) -> bool {
    path.is_file()
        && path
            .file_name()
            .is_some_and(|name| name.to_string_lossy().contains("compose"))
}

fn is_marked(path: &Path, kind: SourceType) -> bool {
    match kind {
        SourceType::Helm => has(path, &["Chart.yaml"]),
        SourceType::Kustomize => has(path, &KUSTOMIZATIONS),
        SourceType::Compose => has(path, &COMPOSE_FILES) || is_compose_file(path),
        SourceType::Manifests => false,
    }
}

fn check_fields(source: &ApplicationSource, kind: SourceType, path: &str) -> anyhow::Result<()> {
    for (field, is_set) in [
        ("valuesFiles", !source.values_files.is_empty()),
        ("helm", source.helm.is_some()),
    ] {
        ensure!(
            !is_set || kind == SourceType::Helm,
            "spec.source.{field} is for charts, and {path} is of the type {kind:?}"
        );
    }
    // `recurse: false` holds for every type: only manifests are searched for.
    let mut directory = source.directory.iter();
    ensure!(
        kind == SourceType::Manifests
            || directory.all(|one| one.include.is_empty() && one.exclude.is_empty()),
        "spec.source.directory selects manifests, and {path} is of the type {kind:?}"
    );
    for (field, is_set) in [
        ("kustomize", source.kustomize.is_some()),
        ("targetNamespace", !source.target_namespace.is_empty()),
        ("substitute", !source.substitute.is_empty()),
        ("substituteFrom", !source.substitute_from.is_empty()),
        ("decryptionSecretName", !source.decryption_secret_name.is_empty()),
    ] {
        ensure!(
            !is_set || kind != SourceType::Compose,
            "spec.source.{field} is not for the Compose project in {path}: remove it"
        );
    }
    Ok(())
}
