//! Bundles in a directory of the server, such as a mounted stick.

use std::{fs, path::Path};

use anyhow::{Context as _, bail};
use skep_deploy::bundle::created;
use skep_deploy_bundle::{Bundle, Trust};
use skep_deploy_pull_plan::PullSpec;

/// The most files that are opened.
const BUNDLES_MAX: usize = 100;

/// `NAME@ID` of the newest bundle; empty if there is none.
pub(super) fn offer(spec: &PullSpec) -> anyhow::Result<String> {
    let bundles = all(spec)?;
    Ok(bundles.last().map(Bundle::revision).unwrap_or_default())
}

pub(super) fn find(spec: &PullSpec, revision: &str) -> anyhow::Result<Vec<Bundle>> {
    let mut bundles = all(spec)?;
    let mut chain = Vec::new();
    let mut next = bundles.iter().position(|bundle| bundle.revision() == revision);
    while let Some(index) = next {
        let bundle = bundles.swap_remove(index);
        next = bundle
            .contents()
            .since
            .as_ref()
            .and_then(|base| bundles.iter().position(|other| other.id() == base.id));
        chain.insert(0, bundle);
    }
    anyhow::ensure!(
        !chain.is_empty(),
        "the directory has no such bundle that fits spec.source.path and its keys"
    );
    Ok(chain)
}

/// For the names of this application's bundles.
pub(super) fn pattern(spec: &PullSpec) -> anyhow::Result<glob::Pattern> {
    let pattern = Some(spec.source.path.trim_end_matches(".bundle")).filter(|pattern| !pattern.is_empty());
    glob::Pattern::new(pattern.unwrap_or("*")).context("spec.source.path")
}

/// Also for the answer of an automounted directory without its device.
pub(super) fn is_absent(error: &std::io::Error) -> bool {
    error.kind() == std::io::ErrorKind::NotFound || error.raw_os_error() == Some(nix::libc::ENODEV)
}

/// The signed bundles of this application, oldest first. The pattern is matched against the signed name, so that a renamed
/// bundle of another application does not take this one's place.
fn all(spec: &PullSpec) -> anyhow::Result<Vec<Bundle>> {
    let directory = Path::new(&spec.source.folder);
    let keys = super::public_keys(spec)?;
    let wanted = pattern(spec)?;
    let entries = match fs::read_dir(directory) {
        Err(error) if is_absent(&error) => return Ok(Vec::new()),
        entries => entries.with_context(|| format!("cannot read {}", directory.display()))?,
    };
    // FAT writes short names in capitals, and macOS leaves files `._NAME` beside the real ones.
    let is_bundle = |name: String| {
        name.to_lowercase().trim_end_matches(".001").ends_with(".bundle") && !name.starts_with('.')
    };
    let mut paths = Vec::from_iter(
        entries
            .flatten()
            .filter(|entry| is_bundle(entry.file_name().to_string_lossy().into_owned()))
            .map(|entry| entry.path()),
    );
    anyhow::ensure!(
        paths.len() <= BUNDLES_MAX,
        "{} has more than {BUNDLES_MAX} bundles: delete old ones",
        directory.display()
    );
    paths.sort();
    let mut bundles = Vec::new();
    let mut refusals = Vec::new();
    for path in paths {
        match Bundle::open(&path, Trust::Keys(&keys)) {
            Ok(bundle) if wanted.matches(&bundle.contents().name) => bundles.push(bundle),
            Ok(_) => {}
            Err(error)
                if Path::new(path.to_string_lossy().trim_end_matches(".001"))
                    .file_stem()
                    .is_some_and(|stem| wanted.matches(&stem.to_string_lossy())) =>
            {
                refusals.push(error.to_string());
            }
            Err(_) => {}
        }
    }
    // This bundle may be the newest one, and the site would stay behind without a word.
    if let Some(refusal) = refusals.first() {
        bail!("{refusal}; nothing is installed while that file is in the directory");
    }
    bundles.sort_by_key(|bundle| (created(bundle), bundle.contents().since.is_some()));
    Ok(bundles)
}
