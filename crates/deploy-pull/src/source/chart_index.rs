//! The `index.yaml` of a Helm repository, reduced to a listing of [`ChartVersion`]s. The processes of a server share the listings
//! on disk, and ask the repository only whether its index has changed. The URL of a package counts as a repository with that one chart.

use std::{
    collections::BTreeMap,
    fs,
    io::Read,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context as _, anyhow, ensure};
use flate2::read::GzDecoder;
use http::{
    StatusCode,
    header::{ACCEPT_ENCODING, DATE, ETAG, IF_MODIFIED_SINCE, IF_NONE_MATCH, LAST_MODIFIED},
};
use serde::{Deserialize, Serialize};
use serde_json::json;
use serde_saphyr::DuplicateKeyPolicy;
use skep_api::ChartSource;
use skep_deploy_pull_plan::ChartVersion;
use skep_image_registry::{Digest, digest_of};
use skep_sys::file::{Draft, Durability, Mode};
use url::Url;

use super::{login::Login, web};

const INDEX_BYTES_MAX: usize = 128 << 20;
/// As JSON, it has to fit into the answer of a poll.
const LISTING_BYTES_MAX: usize = 14 << 20;
/// A listing that nobody has read for this long is deleted.
const UNUSED_MAX: Duration = Duration::from_hours(31 * 24);

pub(super) struct ChartIndex<'a> {
    repository: &'a str,
    /// The name of the chart, if the repository is a package.
    only: Option<&'a str>,
    login: Login<'a>,
    path: PathBuf,
}

#[derive(Default, Serialize, Deserialize)]
struct Cached {
    etag: Option<String>,
    last_modified: Option<String>,
    /// Of the index: one that is sent again is not parsed again.
    digest: Option<Digest>,
    listing: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Index {
    api_version: Option<String>,
    entries: Option<BTreeMap<String, Option<Vec<Option<Entry>>>>>,
}

#[derive(Deserialize)]
struct Entry {
    version: Option<String>,
    digest: Option<String>,
    urls: Option<Vec<String>>,
}

impl<'a> ChartIndex<'a> {
    /// The listings lie beside the `directory` of this process, apart for each login.
    pub(super) fn new(chart: &'a ChartSource, login: Login<'a>, directory: &Path) -> anyhow::Result<Self> {
        let repository = chart.repository.as_str();
        let only = ChartVersion::is_package(repository).then_some(chart.name.as_str());
        let shared = directory.with_file_name(format!("skep-charts-{}", nix::unistd::geteuid()));
        super::prepare_directory(&shared)?;
        let key = json!([
            repository.trim_end_matches('/'),
            only,
            login.password(),
            login.text("ca.crt")
        ]);
        let path = shared.join(digest_of(key.to_string().as_bytes()).hex());
        Ok(Self {
            repository,
            only,
            login,
            path,
        })
    }

    /// The listing as it was last seen; empty if there is none.
    pub(super) fn last_listing(&self) -> String {
        self.cached().listing
    }

    pub(super) async fn listing(&self) -> anyhow::Result<String> {
        let listing = self.refresh().await;
        let file = if self.only.is_some() { "" } else { "index.yaml of " };
        listing.with_context(|| format!("cannot read {file}{}", self.repository))
    }

    /// The URL of a file that the index names. As in Helm, a relative one gets the repository's query, which may be a signature.
    pub(super) fn url(&self, file: &str) -> anyhow::Result<String> {
        let mut base = Url::parse(self.repository)?;
        base.set_path(&format!("{}/", base.path().trim_end_matches('/')));
        let mut url = Url::parse(&web::resolve(base.as_str(), file)?)?;
        if base.query().is_some() && Url::parse(file).is_err() && url.origin() == base.origin() {
            url.set_query(base.query());
        }
        Ok(url.into())
    }

    async fn refresh(&self) -> anyhow::Result<String> {
        let mut cached = self.cached();
        let mut headers = Vec::from_iter(self.only.is_none().then_some((ACCEPT_ENCODING, "gzip")));
        let url = self.url(self.only.map_or("index.yaml", |_| self.repository))?;
        headers.extend(cached.etag.as_deref().map(|etag| (IF_NONE_MATCH, etag)));
        headers.extend(
            cached
                .last_modified
                .as_deref()
                .map(|time| (IF_MODIFIED_SINCE, time)),
        );
        let response = web::get(self.login, self.repository, &url, &headers).await?;
        if response.status() == StatusCode::NOT_MODIFIED {
            return Ok(cached.listing);
        }
        let [etag, modified, date] =
            [ETAG, LAST_MODIFIED, DATE].map(|name| web::header(&response, &name).map(str::to_owned));
        // A second change within this second would have the same time, and with many servers the same tag.
        let is_settled = modified.is_none() || modified != date;
        cached.etag = etag.filter(|_| is_settled);
        cached.last_modified = modified.filter(|_| is_settled);
        let body = web::body(response, INDEX_BYTES_MAX).await?;
        let digest = digest_of(&body);
        if cached.digest != Some(digest) {
            cached.listing = match self.only {
                Some(name) => ChartVersion {
                    name,
                    version: "",
                    digest: &digest.to_string(),
                    url: &url,
                }
                .to_string(),
                None => reduce(&decompress(body)?)?,
            };
            cached.digest = Some(digest);
        }
        self.store(&cached)?;
        Ok(cached.listing)
    }

    fn cached(&self) -> Cached {
        serde_json::from_slice(&fs::read(&self.path).unwrap_or_default()).unwrap_or_default()
    }

    fn store(&self, cached: &Cached) -> anyhow::Result<()> {
        for entry in fs::read_dir(self.path.with_file_name(""))?.flatten() {
            let read_at = entry.metadata().and_then(|file| file.accessed());
            if read_at.is_ok_and(|time| time.elapsed().is_ok_and(|age| age > UNUSED_MAX)) {
                fs::remove_file(entry.path()).ok();
            }
        }
        let mut draft = Draft::unique(&self.path, Mode::PRIVATE)?;
        std::io::Write::write_all(&mut draft, &serde_json::to_vec(cached)?)?;
        Ok(draft.commit(&self.path, Durability::Cached)?)
    }
}

fn decompress(body: Vec<u8>) -> anyhow::Result<Vec<u8>> {
    if !body.starts_with(b"\x1f\x8b") {
        return Ok(body);
    }
    let mut text = Vec::new();
    GzDecoder::new(&body[..])
        .take(INDEX_BYTES_MAX as u64 + 1)
        .read_to_end(&mut text)?;
    ensure!(
        text.len() <= INDEX_BYTES_MAX,
        "it is larger than {} MiB",
        INDEX_BYTES_MAX >> 20
    );
    Ok(text)
}

/// Leaves out malformed entries, as Helm does.
fn reduce(bytes: &[u8]) -> anyhow::Result<String> {
    let text = skep_api::yaml::decode(bytes).map_err(anyhow::Error::msg)?;
    let mut listing = String::new();
    for (name, entries) in parse(&text)?.entries.unwrap_or_default() {
        listing.extend(
            entries
                .iter()
                .flatten()
                .flatten()
                .filter_map(|entry| line(&name, entry)),
        );
    }
    ensure!(
        listing.len() <= LISTING_BYTES_MAX,
        "its versions, digests and URLs exceed {} MiB",
        LISTING_BYTES_MAX >> 20
    );
    Ok(listing)
}

/// The error quotes nothing: the URL may be any page that the server reaches.
fn parse(text: &str) -> anyhow::Result<Index> {
    let options = serde_saphyr::options! {
        duplicate_keys: DuplicateKeyPolicy::FirstWins,
        with_snippet: false,
        budget: serde_saphyr::budget! {
            max_nodes: INDEX_BYTES_MAX,
            max_events: INDEX_BYTES_MAX,
            max_total_scalar_bytes: INDEX_BYTES_MAX,
        },
    };
    let index: Index = serde_saphyr::from_str_with_options(text, options).map_err(|error| {
        let line = error.location().map_or(1, |location| location.line());
        anyhow!("line {line} is not that of a Helm repository's index")
    })?;
    ensure!(index.api_version.is_some(), "it is not a Helm repository's index");
    Ok(index)
}

fn line(name: &str, entry: &Entry) -> Option<String> {
    let digest = entry
        .digest
        .as_deref()
        .unwrap_or_default()
        .trim_start_matches("sha256:");
    let digest = Digest::from_hex(digest).map_or_default(|digest| digest.to_string());
    let version = entry.version.as_deref()?;
    let url = entry.urls.as_ref()?.first()?;
    skep_api::VersionRange::version(version)?;
    let is_plain = !name.contains(char::is_control) && !url.contains(char::is_control);
    is_plain.then(|| {
        ChartVersion {
            name,
            version,
            digest: &digest,
            url,
        }
        .to_string()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn malformed_entries_are_left_out_and_other_pages_refused() {
        let index = "\u{feff}apiVersion: v1\r\nentries:\r\n  none:\r\n  a:\r\n  - {version: 1.10, urls: [a.tgz]}\r\n  -\r\n  - {version: x y, urls: [b]}\r\n  - {version: 2.0.0}\r\n";
        assert_eq!(reduce(index.as_bytes()).unwrap(), "a\t1.10\t\ta.tgz\n");
        for page in ["", "<html>", r#"{"token": "t"}"#, "entries: ["] {
            assert!(reduce(page.as_bytes()).is_err(), "{page}");
        }
    }
}
