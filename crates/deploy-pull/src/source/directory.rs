//! Bundles in a directory of the server, such as a mounted stick.

use std::{fs, path::Path};

use anyhow::Context as _;
use skep_deploy_bundle::{Bundle, Trust};
use skep_deploy_fleet::channel::stick::{Files, read_at_most};
use skep_deploy_pull_plan::{PullSpec, site::Answer};

use super::Unusable;

/// The most files that are opened.
const BUNDLES_MAX: usize = 100;

/// `NAME@ID` of the newest bundle; empty if there is none.
pub(super) fn offer(spec: &PullSpec) -> anyhow::Result<String> {
    let bundles = all(spec, None)?;
    Ok(bundles.last().map_or_default(Bundle::revision))
}

pub(super) fn find(spec: &PullSpec, revision: &str) -> anyhow::Result<Vec<Bundle>> {
    let mut bundles = all(spec, (!spec.source.site.is_empty()).then_some(revision))?;
    let bases = answer_on_stick(spec).bases;
    let mut chain = Vec::new();
    let mut next = bundles.iter().position(|bundle| bundle.revision() == revision);
    while let Some(index) = next {
        let bundle = bundles.swap_remove(index);
        let base = bundle
            .contents()
            .since
            .as_ref()
            .map(|base| bases.get(&bundle.id().hex()).cloned().unwrap_or(base.id.hex()));
        next = base.and_then(|base| bundles.iter().position(|other| other.id().hex() == base));
        chain.insert(0, bundle);
    }
    anyhow::ensure!(
        !chain.is_empty(),
        Unusable("the directory has no such bundle that fits spec.source.path and its keys".to_owned())
    );
    Ok(chain)
}

/// The files of the site on a channel's stick.
pub(crate) fn stick(spec: &PullSpec) -> Files<'_> {
    Files {
        directory: Path::new(&spec.source.folder),
        site: &spec.source.site,
    }
}

/// Empty on a stick that a channel of 1.0.0 has written.
pub(crate) fn answer_on_stick(spec: &PullSpec) -> Answer {
    let json = read_at_most(&stick(spec).answer(), Answer::BYTES_MAX).unwrap_or_default();
    serde_json::from_slice(&json).unwrap_or_default()
}

/// For the names of this application's bundles.
pub(super) fn pattern(spec: &PullSpec) -> anyhow::Result<glob::Pattern> {
    let pattern = Some(spec.source.path.trim_end_matches(".bundle")).filter(|pattern| !pattern.is_empty());
    glob::Pattern::new(pattern.unwrap_or("*")).context("spec.source.path")
}

/// Also for the answer of an automounted directory without its device.
pub(crate) fn is_absent(error: &std::io::Error) -> bool {
    error.kind() == std::io::ErrorKind::NotFound || error.raw_os_error() == Some(nix::libc::ENODEV)
}

/// The signed bundles of this application, oldest first. The pattern is matched against the signed name, so that a renamed
/// bundle of another application does not take this one's place. Once the `offered` revision is among them, others do not matter.
fn all(spec: &PullSpec, offered: Option<&str>) -> anyhow::Result<Vec<Bundle>> {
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
    let has_offered = bundles.iter().any(|bundle| Some(&*bundle.revision()) == offered);
    if let Some(refusal) = refusals.first().filter(|_| !has_offered) {
        return Err(Unusable(format!(
            "{refusal}; nothing is installed while that file is in the directory"
        ))
        .into());
    }
    bundles.sort_by_key(|bundle| (bundle.created(), bundle.contents().since.is_some()));
    Ok(bundles)
}
