//! The sources of applications: what each offers, and fetching that into the spec's directory.
//!
//! Nothing that arrives is trusted: sizes are bounded, signatures checked, and no link leads out of a tree.

mod advertisement;
pub(crate) mod channel;
mod chart;
mod chart_index;
pub(crate) mod directory;
mod download;
mod fetcher;
mod git;
pub(crate) mod lfs;
mod login;
mod oci;
pub(crate) mod snapshot;
mod store;
mod tree;
mod web;

use std::{
    fs::{self, DirBuilder},
    io::ErrorKind,
    os::unix::fs::{DirBuilderExt, MetadataExt},
    path::{Path, PathBuf},
};

use anyhow::{Context as _, ensure};
use skep_api::{Application, ApplicationSource, PublicKey, Time};
use skep_deploy::lost_images::has_lost_images;
use skep_deploy_bundle::Bundle;
use skep_deploy_pull_plan::PullSpec;

use self::login::Login;
pub(crate) use self::{
    download::free_bytes,
    fetcher::Fetcher,
    store::{Store, persist},
    tree::{BYTES_MAX, Budget},
};

/// A revision on the disk, with its signature checked.
pub(crate) enum Fetched {
    /// The root of a repository or an artifact, and its revision: for a snapshot, the recorded one.
    Tree(PathBuf, String),
    /// A bundle, after those that it is a delta of, as far as the source has them.
    Bundles(Vec<Bundle>),
}

/// A revision that would be refused again, and so is not fetched again.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Unacceptable(String);

/// A bundle that has arrived or could, and that this cluster cannot take as it is set up now. Unlike a lost link, that counts as an
/// attempt to apply it.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Unusable(String);

/// Creates a directory, or checks that it is this user's alone: its parent is open to all.
///
/// # Errors
/// If somebody else has made it.
pub(crate) fn prepare_directory(directory: &Path) -> anyhow::Result<()> {
    let shown = directory.display();
    match DirBuilder::new().mode(0o700).create(directory) {
        Err(error) if error.kind() != ErrorKind::AlreadyExists => {
            return Err(error).context(format!("cannot create {shown}"));
        }
        _ => {}
    }
    let found = fs::symlink_metadata(directory)?;
    let is_own =
        found.is_dir() && found.uid() == nix::unistd::geteuid().as_raw() && found.mode() & 0o777 == 0o700;
    ensure!(is_own, "{shown} on the server is another user's: delete it");
    Ok(())
}

/// The revision that the source offers now; for a Git repository, its references; for a chart alone, a listing.
///
/// # Errors
/// If the source is away, refuses, or has nothing.
pub(crate) async fn offer(spec: &PullSpec) -> anyhow::Result<String> {
    let source = &spec.source;
    match &source.chart {
        _ if source.has_tree() => offer_of_tree(spec, Login::of(spec)).await,
        Some(chart) => chart::offer(spec, chart, Login::of_chart(spec)).await,
        None if !source.bundle.is_empty() => download::offer(spec).await,
        None => directory::offer(spec),
    }
}

/// Fetches a revision, unless an earlier run has left it in the directory. Also returns when it was made, if it is signed.
///
/// # Errors
/// If the source is away, the revision exceeds a limit, or no key has signed it.
pub(crate) async fn fetch(
    ctx: &skep_client::Context,
    fetcher: &Fetcher<'_>,
    revision: &str,
    app: &Application,
) -> anyhow::Result<(Fetched, Option<Time>)> {
    let spec = fetcher.spec;
    let source = &spec.source;
    if source.has_bundles() {
        let chain = match source.location().0 {
            "folder" => directory::find(spec, revision)?,
            "channel" => channel::fetch(spec, revision, app, has_lost_images(ctx).await).await?,
            _ => vec![download::fetch(spec, revision).await?],
        };
        let signed_at = chain.last().and_then(Bundle::created);
        return Ok((Fetched::Bundles(chain), signed_at));
    }
    if let Some(chart) = &source.chart {
        chart::check_is_not_replaced(chart, revision, app)?;
    }
    let (root, facts) = fetcher.source().await?;
    Ok((Fetched::Tree(root, facts.revision), facts.signed_at))
}

async fn offer_of_tree(spec: &PullSpec, login: Login<'_>) -> anyhow::Result<String> {
    let Some(git) = &spec.source.git else {
        return oci::offer(spec, login).await;
    };
    match advertisement::references(login, &git.url).await {
        Some(references) => Ok(references),
        None => {
            git::Git::new(&git.url, login, &spec.directory)?
                .references()
                .await
        }
    }
}

/// The rule for a location that a source's files or a repository's index name.
fn check_allowed(spec: &PullSpec, location: &str) -> anyhow::Result<()> {
    // The message must not quote a password.
    ensure!(
        !url::Url::parse(location).is_ok_and(|url| url.password().is_some()),
        "a URL has a password: put that into the Secret of spec.source.secretName"
    );
    let is_own = spec
        .source
        .locations()
        .any(|(_, own)| own.trim_end_matches(".git") == location.trim_end_matches(".git"));
    ensure!(
        is_own
            || spec
                .allowed_sources
                .iter()
                .any(|entry| ApplicationSource::is_allowed_by(entry, location)),
        "{} is not an allowed source: an administrator has to list it, or a directory above it, in the annotation skep.io/allow-sources of namespace {}",
        location.split('?').next().unwrap_or_default(),
        spec.namespace
    );
    Ok(())
}

/// Makes an empty directory.
fn renew(directory: &Path) -> anyhow::Result<()> {
    if directory.exists() {
        fs::remove_dir_all(directory)?;
    }
    Ok(fs::create_dir(directory)?)
}

pub(crate) fn public_keys(spec: &PullSpec) -> anyhow::Result<Vec<PublicKey>> {
    Ok(spec
        .source
        .keys
        .iter()
        .map(|key| key.parse())
        .collect::<Result<_, _>>()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// All sequences of up to four pieces, against the parser that the requests use.
    #[test]
    fn an_allowed_url_stays_below_its_entry_when_it_is_parsed() {
        let entry = "https://example.com/team/";
        let pieces = [
            "", ".", "/", "\\", "\t", "\n", "\r", " ", "%2e", "%2E", "?", "#", "@", "a",
        ];
        let mut rests = vec![String::new()];
        for _ in 0..4 {
            rests = Vec::from_iter(
                rests
                    .iter()
                    .flat_map(|rest| pieces.map(|piece| format!("{rest}{piece}"))),
            );
        }
        let mut locations = Vec::from_iter(rests.iter().map(|rest| format!("{entry}{rest}")));
        locations.retain(|location| ApplicationSource::is_allowed_by(entry, location));
        assert!(locations.contains(&format!("{entry}a/a")));
        for location in locations {
            assert!(
                web::resolve(&location, "").unwrap().starts_with(entry),
                "{location:?}"
            );
        }
    }
}
