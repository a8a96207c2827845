//! A site's side of a channel, apart from the pull: it reports, sends its copy, and carries out requests.
//!
//! All that leaves the site is read with the rights of the source's ServiceAccount, and masked as in a support bundle.

mod copy;
mod errands;
mod masking;
mod report;
mod stick;
mod stored;

use std::{sync::Arc, time::Duration};

use anyhow::{anyhow, ensure};
use bytes::Bytes;
use http::Response;
use skep_api::Time;
use skep_deploy_fleet::signed::Purpose;
use skep_deploy_pull_plan::{
    PullSpec,
    site::{Answer, Request, SiteWork},
};

use crate::{frame, reporter::QuietReporter, source};

/// For an upload over a thin link.
const UPLOAD_TIMEOUT: Duration = Duration::from_mins(20);

/// Returns the channel's answer.
pub(crate) async fn run(spec: &PullSpec, work: &SiteWork) -> anyhow::Result<Answer> {
    let connect = |access| {
        frame::connect(
            &spec.directory,
            access,
            &spec.namespace,
            Arc::new(QuietReporter::default()),
        )
    };
    let ctx = work.access.as_ref().map(connect).transpose()?;
    if !work.is_errand {
        return Box::pin(report::send(ctx.as_ref(), spec, work)).await;
    }
    let ctx = ctx.ok_or_else(|| anyhow!("there is no ServiceAccount"))?;
    let sent = Box::pin(copy::send(&ctx, spec, work)).await;
    Box::pin(errands::run(&ctx, spec, work)).await?;
    sent.map(|()| work.answer.clone())
}

/// The requests of an answer that can be read; each with true if a key of the source has signed it.
fn requests(spec: &PullSpec, answer: &Answer) -> Vec<(Request, bool)> {
    let keys = source::public_keys(spec).unwrap_or_default();
    let read = |json: &String| {
        let request: Request = serde_json::from_str(json).ok()?;
        // The id becomes the name of a file.
        let is_plain = request.id.len() <= 64 && request.id.bytes().all(|byte| byte.is_ascii_alphanumeric());
        is_plain.then(|| (request, Purpose::Request.is_signed(json, &keys)))
    };
    answer.requests.iter().filter_map(read).take(20).collect()
}

/// The text of an answer that is a success.
fn accepted(response: &Response<Bytes>) -> anyhow::Result<String> {
    let text = String::from_utf8_lossy(response.body());
    let status = response.status();
    ensure!(
        status.is_success(),
        "the channel answers {status}: {:.500}",
        text.lines().next().unwrap_or_default()
    );
    Ok(text.into_owned())
}

/// Without a quorum, a read waits.
async fn within<T>(limit: Duration, work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    tokio::time::timeout(limit, work)
        .await
        .map_err(|_| anyhow!("no answer within {limit:?}"))?
}

fn now() -> Time {
    skep_deploy_fleet::channel::now()
}
