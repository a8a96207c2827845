//! Keeps a webhook whose call has failed among the server's faults, until it answers again.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use skep_api::Webhook;
use skep_proto::Part;
use skep_sys::Locked;

use super::{
    address::address,
    hook::{Hook, named},
};
use crate::{outbound, streams::Streams};

const RETRY_EVERY: Duration = Duration::from_secs(10);

/// `why` must not quote the webhook's URL, which everybody with `skep status` would read.
pub(super) fn report(streams: &Arc<Streams>, hook: &Hook, why: String) {
    let name = format!("{} of {}", hook.webhook.name, hook.configuration);
    if !streams.failing_webhooks.locked().insert(name.clone()) {
        return;
    }
    let witness = streams
        .replica
        .evidence
        .witness(Part::Webhook, &name, Duration::MAX);
    witness.fails(why);
    let streams = streams.clone();
    let (configuration, webhook) = (hook.configuration.clone(), hook.webhook.name.clone());
    let shutdown = streams.replica.shutdown.clone();
    tokio::spawn(shutdown.run_until_cancelled_owned(async move {
        loop {
            tokio::time::sleep(RETRY_EVERY).await;
            let Some(webhook) = named(&streams.replica.view(), &configuration, &webhook) else {
                break;
            };
            match knock(&streams, &webhook).await {
                Ok(()) => break,
                Err(why) => witness.fails(why),
            }
        }
        streams.failing_webhooks.locked().remove(&name);
    }));
}

/// Asks without a review, so that nothing is decided. Any response shows that the webhook is back.
async fn knock(streams: &Arc<Streams>, webhook: &Webhook) -> Result<(), String> {
    let (url, route, options) = address(webhook);
    let request = http::Request::get(url)
        .body(Bytes::new())
        .map_err(|error| error.to_string())?;
    let response = outbound::send(streams, &route, request, &options).await;
    response.map(drop).map_err(|error| error.to_string())
}
