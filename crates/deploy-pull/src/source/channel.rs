//! A site's side of a channel: it reports its state, and learns its revision in return.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    io::{ErrorKind, Read},
    path::Path,
    time::Duration,
};

use anyhow::{Context as _, anyhow, ensure};
use http::{Request, header};
use skep_api::Application;
use skep_deploy::fleet::channel::{offer_file, release_path, report_file};
use skep_deploy_bundle::Bundle;
use skep_deploy_pull_plan::PullSpec;
use skep_http::FetchError;
use skep_image_registry::Digest;
use skep_sys::file::{self, Durability, Mode};

use super::{download, login::Login, web};

/// Below the server's timeout for polling a source.
const REPORT_TIMEOUT: Duration = Duration::from_secs(45);

/// The maximum size of the channel's answer: a revision, or a refusal.
const ANSWER_BYTES_MAX: usize = 4096;

/// The most deltas in a row.
const CHAIN_MAX: usize = 100;

/// Empty if the channel has no release for this site yet.
pub(super) async fn offer(spec: &PullSpec) -> anyhow::Result<String> {
    let request = Request::post(url(spec, "report"))
        .header(header::CONTENT_TYPE, "application/json")
        .body(serde_json::to_vec(&spec.report)?.into())?;
    let response = web::request(Login::of(spec), request, REPORT_TIMEOUT, ANSWER_BYTES_MAX)
        .await
        .map_err(|error| match &error {
            FetchError::Connect(cause) if cause.is_tls() => {
                anyhow!("{error} (a private CA belongs in the Secret, as ca.crt)")
            }
            FetchError::Http(cause) if cause.is_parse() => anyhow!("{error} (does the URL need https://?)"),
            _ => error.into(),
        })?;
    let status = response.status();
    let text = String::from_utf8_lossy(response.body());
    ensure!(
        status.is_success(),
        "the channel answers {status}: {}",
        text.lines().next().unwrap_or_default()
    );
    checked(&text).context("the answer is not a channel's")
}

/// A stick that is not meant for this site is not written to. An unchanged report is not rewritten.
pub(super) fn offer_on_stick(spec: &PullSpec) -> anyhow::Result<String> {
    let directory = Path::new(&spec.source.folder);
    let site = &spec.source.site;
    let offer = offer_file(directory, site);
    let report = report_file(directory, site);
    let text = match read_start(&offer) {
        Err(error) if super::directory::is_absent(&error) => return Ok(String::new()),
        text => text.with_context(|| format!("cannot read {}", offer.display()))?,
    };
    let json = serde_json::to_string(&spec.report)?;
    if read_start(&report).ok().as_ref() != Some(&json) {
        match file::replace(&report, json, Mode::Umask, Durability::Synced) {
            // A disc, or a stick that the system has mounted so, still brings its release.
            Err(error) if error.kind() == ErrorKind::ReadOnlyFilesystem => {}
            written => written.with_context(|| format!("cannot write {}", report.display()))?,
        }
    }
    checked(&text).with_context(|| format!("{} is damaged: run `skep fleet stick` again", offer.display()))
}

/// Downloads a revision, and its bases up to one that a kept release was installed from: the cluster has that one's layers, unless
/// it has lost images since.
pub(super) async fn fetch(
    spec: &PullSpec,
    revision: &str,
    app: &Application,
    has_lost_images: bool,
) -> anyhow::Result<Vec<Bundle>> {
    let directory = spec.directory.join("download");
    fs::create_dir_all(&directory)?;
    let is_kept = |id: &Digest| {
        app.spec
            .releases
            .iter()
            .any(|release| release.is_of_bundle(&id.short()))
    };
    let mut chain = Vec::new();
    let mut next = id(revision);
    while let Some(id) = next {
        ensure!(
            chain.len() < CHAIN_MAX,
            "it follows {CHAIN_MAX} deltas that this site lacks: publish a complete bundle"
        );
        let bundle = download::bundle(
            spec,
            &url(spec, &release_path(&id.hex())),
            &directory.join(id.hex()),
            None,
        )
        .await?;
        ensure!(
            bundle.id() == id,
            "the channel has sent another bundle than {}",
            id.short()
        );
        next = bundle
            .contents()
            .since
            .as_ref()
            .map(|base| base.id)
            .filter(|base| has_lost_images || !is_kept(base));
        chain.insert(0, bundle);
    }
    // Only now: a download that was begun for a replaced release may be this one's base.
    let needed = BTreeSet::from_iter(chain.iter().map(|bundle| bundle.id().hex()));
    for path in fs::read_dir(&directory)?.flatten().map(|entry| entry.path()) {
        if !needed.contains(&*path.file_stem().unwrap_or_default().to_string_lossy()) {
            fs::remove_file(path)?;
        }
    }
    let name = &chain.last().context("the revision has no id")?.contents().name;
    ensure!(
        super::directory::pattern(spec)?.matches(name),
        "the bundle {name} does not fit spec.source.path"
    );
    Ok(chain)
}

fn url(spec: &PullSpec, path: &str) -> String {
    format!("{}/{path}", spec.source.channel.trim_end_matches('/'))
}

fn checked(text: &str) -> Option<String> {
    let revision = text.trim();
    (revision.is_empty() || id(revision).is_some()).then(|| revision.to_owned())
}

fn id(revision: &str) -> Option<Digest> {
    Digest::from_hex(revision.rsplit_once('@')?.1).ok()
}

fn read_start(path: &Path) -> std::io::Result<String> {
    let mut bytes = Vec::new();
    File::open(path)?.take(64 << 10).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
