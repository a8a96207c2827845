//! The URL of a webhook, the way there, and the limits of a call.

use std::time::Duration;

use skep_api::Webhook;
use skep_http::{Options, Trust};

use crate::outbound::Route;

/// Room for the request's two objects, which many webhooks echo, and a patch.
const ANSWER_BYTES_MAX: usize = 8 << 20;

pub(super) fn address(webhook: &Webhook) -> (String, Route, Options) {
    let config = &webhook.client_config;
    let (url, route) = Route::of_webhook(config);
    let options = Options {
        trust: Trust::of_bundle(config.ca_pem().unwrap_or_default()),
        timeout: Duration::from_secs(webhook.timeout_seconds.unsigned_abs().into()),
        body_bytes_max: ANSWER_BYTES_MAX,
    };
    (url, route, options)
}
