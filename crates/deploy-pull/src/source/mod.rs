//! The sources of applications: what each offers, and fetching that into the spec's directory.
//!
//! Nothing that arrives is trusted: sizes are bounded, signatures checked, and no link leads out of a tree.

mod advertisement;
mod channel;
mod directory;
mod download;
mod git;
mod oci;
mod tree;

use std::{
    fs::{self, DirBuilder},
    io::ErrorKind,
    os::unix::fs::{DirBuilderExt, MetadataExt},
    path::{Path, PathBuf},
};

use anyhow::{Context as _, ensure};
use skep_api::{Application, PublicKey, Time};
use skep_deploy::bundle::created;
use skep_deploy_bundle::Bundle;
use skep_deploy_pull_plan::PullSpec;

pub(crate) use self::tree::BYTES_MAX;

/// A revision on the disk, with its signature checked.
pub(crate) enum Fetched {
    /// The root of a repository or an artifact.
    Tree(PathBuf),
    /// A bundle, after those that it is a delta of, as far as the source has them.
    Bundles(Vec<Bundle>),
}

/// A revision that would be refused again, and so is not fetched again.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Unacceptable(String);

/// Creates the spec's directory, or checks that it is this user's alone: its parent is open to all.
///
/// # Errors
/// If somebody else has made it.
pub(crate) fn prepare_directory(spec: &PullSpec) -> anyhow::Result<()> {
    let directory = &spec.directory;
    let shown = spec.directory.display();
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

/// The revision that the source offers now; for a repository, its references. A channel gets the spec's report.
///
/// # Errors
/// If the source is away, refuses, or has nothing.
pub(crate) async fn offer(spec: &PullSpec) -> anyhow::Result<String> {
    let source = &spec.source;
    match &source.git {
        Some(git) => match advertisement::references(spec, &git.url).await {
            Some(references) => Ok(references),
            None => git::Git::new(spec, &git.url)?.references().await,
        },
        None if !source.oci.is_empty() => oci::offer(spec).await,
        None if !source.bundle.is_empty() => download::offer(spec).await,
        None if !source.channel.is_empty() => channel::offer(spec).await,
        None if !source.site.is_empty() => channel::offer_on_stick(spec),
        None => directory::offer(spec),
    }
}

/// Fetches a revision, unless an earlier run has left it in the directory. Also returns when it was made, if it is signed.
///
/// # Errors
/// If the source is away, the revision exceeds a limit, or no key has signed it.
pub(crate) async fn fetch(
    spec: &PullSpec,
    revision: &str,
    app: &Application,
) -> anyhow::Result<(Fetched, Option<Time>)> {
    let source = &spec.source;
    if source.has_bundles() {
        let chain = match source.location().0 {
            "folder" => directory::find(spec, revision)?,
            "channel" => channel::fetch(spec, revision, app).await?,
            _ => vec![download::fetch(spec, revision).await?],
        };
        let signed_at = chain.last().and_then(created);
        return Ok((Fetched::Bundles(chain), signed_at));
    }
    let root = spec.directory.join("tree");
    let mark = spec.directory.join("tree.json");
    // A tree is not synced, so it counts until the next boot: after a power cut, an empty file would pass for dropped objects.
    let boot = skep_sys::boot_id();
    let label = serde_json::json!([revision, source.location(), source.keys, source.path, boot]);
    let marked = fs::read(&mark)
        .ok()
        .and_then(|json| serde_json::from_slice::<(serde_json::Value, Option<Time>)>(&json).ok());
    if let Some((_, signed_at)) = marked.filter(|(known, _)| *known == label) {
        return Ok((Fetched::Tree(root), signed_at));
    }
    fs::remove_file(&mark).ok();
    renew(&root)?;
    let signed_at = match &source.git {
        Some(git) => git::Git::new(spec, &git.url)?.check_out(revision, &root).await?,
        None => oci::unpack(spec, revision, &root).await.map(|()| None)?,
    };
    tree::confine(&root, &source.path)?;
    fs::write(&mark, serde_json::json!([label, signed_at]).to_string())?;
    Ok((Fetched::Tree(root), signed_at))
}

/// Makes an empty directory.
fn renew(directory: &Path) -> anyhow::Result<()> {
    if directory.exists() {
        fs::remove_dir_all(directory)?;
    }
    Ok(fs::create_dir(directory)?)
}

fn public_keys(spec: &PullSpec) -> anyhow::Result<Vec<PublicKey>> {
    Ok(spec
        .source
        .keys
        .iter()
        .map(|key| key.parse())
        .collect::<Result<_, _>>()?)
}

/// `username` and `password`, without the line break with which files end. A site logs in with its name.
fn login(spec: &PullSpec) -> Option<(&str, &str)> {
    let text = |key: &str| {
        spec.credentials
            .get(key)
            .map(|text| text.trim_end_matches(['\r', '\n']))
    };
    let site = Some(spec.source.site.as_str()).filter(|site| !site.is_empty());
    Some((site.or(text("username")).unwrap_or("git"), text("password")?))
}
