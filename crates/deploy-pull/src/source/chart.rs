//! Charts in Helm repositories and in registries.

use anyhow::{Context as _, bail, ensure};
use skep_api::{Application, ApplicationSource, ChartSource, VersionRange};
use skep_deploy_pull_plan::{ChartVersion, PullSpec, is_sync_requested};
use skep_image_registry::{Reference, Remote, digest_of, fetch_manifest, read_blob};

use super::{
    chart_index::ChartIndex,
    login::{Login, is_same_host},
    oci, web,
};

/// A release has to hold it.
const PACKAGE_BYTES_MAX: usize = 16 << 20;

const OCI: &str = "oci://";

/// A package that is not the wanted one.
#[derive(Debug, thiserror::Error)]
enum WrongPackage {
    #[error(
        "the package of version {version} has the digest {actual}, not {pinned} as chart.digest demands: \
         it is damaged, was replaced, or is another version than the pinned one"
    )]
    NotPinned {
        version: String,
        actual: String,
        pinned: String,
    },
    #[error(
        "the package of version {version} has the digest {actual}, not {offered}: it was replaced since the last poll"
    )]
    Replaced {
        version: String,
        actual: String,
        offered: String,
    },
}

/// A listing: of all charts of a Helm repository, or of the one version that a registry has for this chart.
pub(super) async fn offer(spec: &PullSpec, chart: &ChartSource, login: Login<'_>) -> anyhow::Result<String> {
    if !chart.repository.starts_with(OCI) {
        return ChartIndex::new(chart, login, &spec.directory)?.listing().await;
    }
    let remote = login.registry();
    let image = image(chart)?;
    let line = |version: &str, digest: &str| {
        ChartVersion {
            name: &chart.name,
            version,
            digest,
            url: "",
        }
        .to_string()
    };
    let is_range = chart.version.parse::<VersionRange>().is_ok() && !is_complete(&chart.version);
    let mut version = chart.version.clone();
    if !chart.digest.is_empty() && !version.contains(' ') {
        return Ok(line(&version, &chart.digest));
    }
    if is_range {
        let versions = versions_among(&remote.tags(&image).await?, chart);
        let listing = String::from_iter(versions.iter().map(|version| line(version, "")));
        let Ok(chosen) = ChartVersion::choose(&listing, chart) else {
            return Ok(listing);
        };
        chosen.version.clone_into(&mut version);
    }
    let manifest = fetch_manifest(&remote, &image.with_tag(&version.replace('+', "_"))?).await?;
    Ok(line(&version, &manifest.digest.to_string()))
}

/// The revision and the package of the chart's best version, or of the version that a poll has found, if there is a `revision`.
pub(super) async fn download(
    spec: &PullSpec,
    chart: &ChartSource,
    revision: Option<&str>,
    login: Login<'_>,
) -> anyhow::Result<(String, Vec<u8>)> {
    let repository = &chart.repository;
    let polled = revision.and_then(|revision| ChartVersion::pinned(chart, revision));
    let wanted = polled.as_ref().unwrap_or(chart);
    if repository.starts_with(OCI) {
        let listing = offer(spec, wanted, login).await?;
        let chosen = ChartVersion::choose(&listing, wanted).map_err(anyhow::Error::msg)?;
        let package = from_registry(&login.registry(), &image(chart)?.at(chosen.digest.parse()?)).await?;
        return Ok((chosen.revision(repository), package));
    }
    let index = ChartIndex::new(chart, login, &spec.directory)?;
    let mut listing = index.last_listing();
    if wanted.digest.is_empty() || !lists(&listing, wanted) {
        listing = index.listing().await?;
    }
    let chosen = ChartVersion::choose(&listing, wanted).map_err(anyhow::Error::msg)?;
    let package = package(spec, &index, login, repository, chosen).await?;
    let actual = digest_of(&package).to_string();
    let version = chosen.version.to_owned();
    if !chart.digest.is_empty() {
        let pinned = chart.digest.clone();
        ensure!(
            actual == pinned,
            WrongPackage::NotPinned {
                version,
                actual,
                pinned
            }
        );
    } else if !wanted.digest.is_empty() && wanted.digest != actual {
        // As in Helm, an index may be wrong. One that has changed its digest meanwhile reports a replacement.
        let is_index_wrong = ChartVersion::has_index(repository) && lists(&index.listing().await?, wanted);
        let offered = wanted.digest.clone();
        ensure!(
            is_index_wrong,
            WrongPackage::Replaced {
                version,
                actual,
                offered
            }
        );
    }
    Ok((chosen.revision(repository), package))
}

/// The warning for a package that has another digest than the index has stated in its `revision`, unless the source pins it.
pub(super) fn digest_warning(chart: &ChartSource, revision: &str, package: &[u8]) -> Option<String> {
    if !chart.digest.is_empty() || !ChartVersion::has_index(&chart.repository) {
        return None;
    }
    let ChartSource {
        name,
        version,
        digest,
        ..
    } = ChartVersion::pinned(chart, revision)?;
    let actual = digest_of(package).to_string();
    (!digest.is_empty() && digest != actual).then(|| {
        format!(
            "the package of the chart {name} {version} has the digest {actual}, but its repository's index states {digest}: \
             as in Helm, it is used all the same"
        )
    })
}

/// The tags of a registry that a range may match. As in Helm, they are versions with three numbers, or else a build such as `20260101`
/// would outrank them all. Those with a leading `v`, which Helm ignores, count only if no other fits.
fn versions_among(tags: &[String], chart: &ChartSource) -> Vec<String> {
    // A tag cannot have the plus sign of a version.
    let mut versions = Vec::from_iter(tags.iter().map(|tag| tag.replace('_', "+")));
    versions.retain(|version| *version == chart.version || is_complete(version));
    let range = chart.version.parse::<VersionRange>().ok();
    let fits = |version: &String| {
        let strict = semver::Version::parse(version).ok();
        range
            .as_ref()
            .zip(strict)
            .is_some_and(|(range, strict)| range.contains(&strict))
    };
    if versions.iter().any(fits) {
        versions.retain(|version| *version == chart.version || fits(version));
    }
    versions
}

/// True if the listing has the chart's version, with its digest or without any.
fn lists(listing: &str, chart: &ChartSource) -> bool {
    ChartVersion::choose(listing, chart).is_ok_and(|one| one.digest.is_empty() || one.digest == chart.digest)
}

async fn package(
    spec: &PullSpec,
    index: &ChartIndex<'_>,
    login: Login<'_>,
    repository: &str,
    chosen: ChartVersion<'_>,
) -> anyhow::Result<Vec<u8>> {
    let url = if chosen.url.starts_with(OCI) {
        chosen.url.to_owned()
    } else {
        index.url(chosen.url)?
    };
    if !belongs_to(spec, &index.url("")?, repository, &url) {
        super::check_allowed(spec, &url)?;
    }
    match url.strip_prefix(OCI) {
        Some(name) => from_registry(&login.registry_at(repository, &url), &name.parse()?).await,
        None => web::body(web::get(login, repository, &url, &[]).await?, PACKAGE_BYTES_MAX).await,
    }
}

/// True if a package that an index names needs no entry of its own among the allowed sources. `home` is the index's URL.
///
/// A repository that the namespace's entries cover may be a user's, and keeps to its directory. Any other was named by an
/// administrator, and has its whole host.
fn belongs_to(spec: &PullSpec, home: &str, repository: &str, package: &str) -> bool {
    let is_granted = spec
        .allowed_sources
        .iter()
        .any(|entry| ApplicationSource::is_allowed_by(entry, repository));
    let [home, package] = [home, package].map(|url| url.split('?').next().unwrap_or_default());
    let directory = home.rsplit_once('/').map_or(home, |(directory, _)| directory);
    // The parser has resolved all dots. A server may still take an encoded slash for one.
    let is_below =
        |rest: &str| rest.starts_with('/') && !rest.contains("..") && !rest.to_lowercase().contains("%2e");
    is_same_host(home, package) && (!is_granted || package.strip_prefix(directory).is_some_and(is_below))
}

/// Refuses other content under the version of the last revision, unless the source pins it or a sync asks for it. Tags such as
/// `latest` are meant to move.
pub(super) fn check_is_not_replaced(
    chart: &ChartSource,
    revision: &str,
    app: &Application,
) -> anyhow::Result<()> {
    let Some(status) = &app.status.source else {
        return Ok(());
    };
    let is_wanted = !chart.digest.is_empty() || is_sync_requested(app);
    let pinned = |revision| ChartVersion::pinned(chart, revision).filter(|one| !one.digest.is_empty());
    if let Some((old, new)) = pinned(&status.revision).zip(pinned(revision))
        && !is_wanted
        && is_complete(&new.version)
        && old.version == new.version
        && old.digest != new.digest
    {
        bail!(
            "the chart was replaced under its version, which had the digest {}: if you trust the new one, run {}",
            old.digest,
            app.command("sync")
        );
    }
    Ok(())
}

/// True for a version with all three numbers.
fn is_complete(version: &str) -> bool {
    semver::Version::parse(version.trim_start_matches('v')).is_ok()
}

fn image(chart: &ChartSource) -> anyhow::Result<Reference> {
    let repository = chart.repository.trim_start_matches(OCI).trim_end_matches('/');
    let host = repository.split('/').next().unwrap_or_default();
    // Else the name would be one of the default registry, which would get the login.
    ensure!(
        host.contains(['.', ':']) || host == "localhost",
        "the host of {} needs its domain or its port",
        chart.repository
    );
    Ok(format!("{repository}/{}", chart.name).parse()?)
}

async fn from_registry(remote: &Remote, image: &Reference) -> anyhow::Result<Vec<u8>> {
    let manifest = fetch_manifest(remote, image).await?;
    let layer = oci::archive_layer(&manifest).context("the artifact is no chart")?;
    Ok(read_blob(remote, image, layer, PACKAGE_BYTES_MAX).await?.into())
}
