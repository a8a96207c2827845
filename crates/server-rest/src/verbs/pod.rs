//! The subresources of pods that reach a node: log, binding, and the streams.

use bytes::Bytes;
use futures::{
    Stream, StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use http::{Request, StatusCode};
use serde_json::json;
use skep_api::{Object, ObjectKey, Time};
use skep_proto::{LogsRequest, request::Bind};

use super::{input, read, success};
use crate::{Response, Result, call::Call, query::refuse, response, streams};

pub(crate) async fn bind(call: &Call) -> Result<Response> {
    let (document, _) = input::document(call)?;
    let name = document["metadata"]["name"].as_str().unwrap_or_default();
    let request = Bind {
        pod: ObjectKey::new(&call.key.namespace, name),
        document,
        options: input::options(call)?,
    };
    let written = call.backend.bind(request).await?;
    Ok(response::warn(
        success(StatusCode::CREATED, &json!({})),
        &written.warnings,
    ))
}

pub(crate) async fn connect(call: Call, subresource: streams::Subresource) -> Result<Response> {
    read::stored(&call, None).await?;
    let target = streams::Target {
        namespace: call.key.namespace,
        pod: call.key.name,
        subresource,
    };
    let upgraded = streams::serve(
        Request::from_parts(call.head, ()),
        target,
        call.backend.connector(),
    )
    .await?;
    Ok(response::whole(upgraded, false))
}

pub(crate) async fn log(mut call: Call) -> Result<Response> {
    let query = &call.query;
    query.choice("stream", &[("All", ())])?;
    let limit = query.parsed::<std::num::NonZeroUsize>("limitBytes", "a whole number from 1")?;
    let follow = query.flag("follow");
    let request = LogsRequest {
        namespace: call.key.namespace.clone(),
        pod: call.key.name.clone(),
        container: query.text("container").to_owned(),
        follow,
        previous: query.flag("previous"),
        tail_lines: query.number("tailLines")?.map(signed),
        since_seconds: since_seconds(&call)?.map(signed),
        timestamps: query.flag("timestamps"),
    };
    // An error would keep `kubectl logs -l` from the other pods.
    if matches!(&*read::stored(&call, None).await?, Object::Pod(pod) if pod.spec.node_name.is_empty()) {
        return Ok(response::bytes(StatusCode::NO_CONTENT, response::TEXT, ""));
    }
    let mut chunks = call.backend.logs(request).await?;
    // An agent's refusal is the first item. A followed log may stay silent, so its headers cannot wait for that.
    let first = if follow { None } else { chunks.try_next().await? };
    let chunks = stream::iter(first.map(Ok)).chain(chunks).boxed();
    let chunks = truncate(chunks, limit.map_or(usize::MAX, usize::from));
    if streams::is_websocket(&call.head.headers) {
        return Ok(response::whole(
            streams::log(&mut call.head, chunks.boxed())?,
            false,
        ));
    }
    Ok(response::streamed(response::TEXT, chunks))
}

/// Agents take whole seconds, so `sinceTime` is rounded to lose no line.
fn since_seconds(call: &Call) -> Result<Option<u64>> {
    let time = call
        .query
        .parsed::<Time>("sinceTime", "a time such as 2026-01-31T12:00:00Z")?;
    match (call.query.number("sinceSeconds")?, time) {
        (Some(_), Some(_)) => Err(refuse("sinceTime", "cannot be combined with sinceSeconds")),
        (seconds, None) => Ok(seconds),
        (None, Some(time)) => Ok(Some(call.backend.now().since(time).as_secs() + 1)),
    }
}

fn signed(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

fn truncate(chunks: BoxStream<'static, Result<Bytes>>, bytes: usize) -> impl Stream<Item = Result<Bytes>> {
    stream::try_unfold((chunks, bytes), |(mut chunks, left)| async move {
        let next = if left == 0 { None } else { chunks.try_next().await? };
        Ok(next.map(|mut chunk| {
            chunk.truncate(left);
            let left = left - chunk.len();
            (chunk, (chunks, left))
        }))
    })
}
