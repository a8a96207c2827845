//! Requests to a site's channel, and the download of its releases.

use std::{collections::BTreeSet, fs, time::Duration};

use anyhow::{Context as _, anyhow, ensure};
use bytes::Bytes;
use http::{Method, Request, Response, header};
use skep_api::Application;
use skep_deploy_bundle::Bundle;
use skep_deploy_fleet::channel::release_path;
use skep_deploy_pull_plan::PullSpec;
use skep_http::FetchError;
use skep_image_registry::Digest;

use super::{Unusable, download, login::Login, web};

/// The most deltas in a row.
const CHAIN_MAX: usize = 100;

/// A request below the channel's URL, with the site's login. The answer may have any status.
pub(crate) async fn call(
    spec: &PullSpec,
    method: Method,
    path: &str,
    body: Vec<u8>,
    timeout: Duration,
) -> anyhow::Result<Response<Bytes>> {
    let request = Request::builder()
        .method(method)
        .uri(url(spec, path))
        .header(header::ACCEPT, "application/json");
    let response = web::request(
        Login::of(spec),
        request.body(body.into())?,
        timeout,
        skep_deploy_pull_plan::site::Answer::BYTES_MAX,
    )
    .await;
    response.map_err(|error| match &error {
        FetchError::Connect(cause) if cause.is_tls() => {
            anyhow!("{error} (a private CA belongs in the Secret, as ca.crt)")
        }
        FetchError::Http(cause) if cause.is_parse() => anyhow!("{error} (does the URL need https://?)"),
        _ => error.into(),
    })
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
            Unusable(format!(
                "it follows {CHAIN_MAX} deltas that this site lacks: publish a complete bundle"
            ))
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
        let is_needed = |base: &Digest| has_lost_images || !is_kept(base);
        next = match bundle
            .contents()
            .since
            .as_ref()
            .map(|base| base.id)
            .filter(is_needed)
        {
            Some(named) => Some(base_in_channel(spec, id).await?.unwrap_or(named)).filter(is_needed),
            None => None,
        };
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
        Unusable(format!("the bundle {name} does not fit spec.source.path"))
    );
    Ok(chain)
}

fn url(spec: &PullSpec, path: &str) -> String {
    format!("{}/{path}", spec.source.channel.trim_end_matches('/'))
}

/// The channel may have a delta's layers in another bundle than the one that the delta names. One of 1.0.0 does not say.
async fn base_in_channel(spec: &PullSpec, delta: Digest) -> anyhow::Result<Option<Digest>> {
    let response = call(
        spec,
        Method::GET,
        &format!("bases/{}", delta.hex()),
        Vec::new(),
        web::STALL_TIMEOUT,
    )
    .await?;
    Ok(Digest::from_hex(&String::from_utf8_lossy(response.body())).ok())
}

/// The id in `NAME@ID`.
pub(crate) fn id(revision: &str) -> Option<Digest> {
    Digest::from_hex(revision.rsplit_once('@')?.1).ok()
}
