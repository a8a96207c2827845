//! One call of a webhook: an AdmissionReview there, its response back.

use std::sync::Arc;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;
use http::header::{ACCEPT, CONTENT_TYPE};
use serde_json::{Value, json};
use skep_api::{OperationType, names};
use skep_http::FetchError;

use super::{address::address, failing, hook::Hook};
use crate::{
    dynamic_admission::{
        request::Request,
        text::{message, printable},
        view::admission_request,
    },
    failure::{Denial, Failure},
    outbound::{self, conversion::Converter},
    streams::Streams,
};

const ANNOTATIONS_MAX: usize = 16;
const ANNOTATION_CHARS_MAX: usize = 4096;
const WARNINGS_MAX: usize = 16;
const WARNING_CHARS_MAX: usize = 256;

/// A webhook's answer.
#[derive(Default)]
pub(crate) struct WebhookResponse {
    /// The `Status` of a refusal.
    denial: Option<Value>,
    patch: Option<Value>,
    pub warnings: Vec<String>,
}

/// # Errors
/// Why there is no usable answer: a case for the failure policy.
pub(crate) async fn call(
    streams: &Arc<Streams>,
    hook: &Hook,
    request: &Request<'_>,
    object: &Value,
    old: &Value,
) -> Result<WebhookResponse, String> {
    let mut review = admission_review(hook, request, object, old);
    let state = streams.replica.view();
    let Some(converter) = Converter::of(streams, &state, request.kind) else {
        let mut response = post(streams, hook, request, &review).await?;
        if hook.view.has_other_fields() {
            let patched = response.patched(&review["request"]["object"])?;
            response.replace_by(patched.map(|patched| hook.view.restored(request, patched)));
        }
        return Ok(response);
    };
    // The webhook sees, and patches, the version of its rule.
    let deleted = state
        .object(request.kind, request.key)
        .filter(|_| request.operation == OperationType::Delete);
    let mut shown = [
        object.clone(),
        deleted.map_or_else(|| old.clone(), |stored| converter.document(stored)),
    ];
    let why = |failure: Failure| tonic::Status::from(failure).message().to_owned();
    converter
        .documents(&hook.view.version, &mut shown)
        .await
        .map_err(why)?;
    [review["request"]["object"], review["request"]["oldObject"]] = shown;
    let mut response = post(streams, hook, request, &review).await?;
    let mut patched = Vec::from_iter(response.patched(&review["request"]["object"])?);
    converter
        .documents(request.version, &mut patched)
        .await
        .map_err(why)?;
    response.replace_by(patched.pop());
    Ok(response)
}

async fn post(
    streams: &Arc<Streams>,
    hook: &Hook,
    request: &Request<'_>,
    review: &Value,
) -> Result<WebhookResponse, String> {
    let (url, route, options) = address(&hook.webhook);
    let url = format!("{url}?timeout={}s", hook.webhook.timeout_seconds);
    let post = http::Request::post(&url)
        .header(CONTENT_TYPE, "application/json")
        .header(ACCEPT, "application/json")
        .body(Bytes::from(review.to_string()))
        .map_err(|error| error.to_string())?;
    let response = outbound::send(streams, &route, post, &options)
        .await
        .inspect_err(|error| failing::report(streams, hook, error.to_string()))
        .map_err(|error| match error {
            // Kubernetes' words, which clients look for.
            FetchError::Timeout(_) => format!("{url}: {error} (context deadline exceeded)"),
            _ => format!("{url}: {error}"),
        })?;
    if !response.status().is_success() {
        failing::report(streams, hook, format!("it answers {}", response.status()));
        return Err(format!("{url} answered {}", response.status()));
    }
    let answer: Value = serde_json::from_slice(response.body())
        .map_err(|error| format!("its answer is not JSON: {error}"))?;
    let uid_is_optional = hook.webhook.review_version() == Some("v1beta1");
    match &answer["response"] {
        Value::Null => Err("its answer has no `response`".to_owned()),
        response if uid_is_optional || response["uid"] == review["request"]["uid"] => {
            annotate(hook, request, response);
            WebhookResponse::of(response)
        }
        _ => Err("`response.uid` must repeat `request.uid`".to_owned()),
    }
}

/// Adds the response's `auditAnnotations` to the request's entry in the audit log.
fn annotate(hook: &Hook, request: &Request<'_>, response: &Value) {
    let Some((trail, annotations)) = request.trail.zip(response["auditAnnotations"].as_object()) else {
        return;
    };
    for (key, value) in annotations.iter().take(ANNOTATIONS_MAX) {
        let key = format!("{}/{key}", hook.webhook.name);
        if let Some(value) = value.as_str().filter(|_| names::qualified_name(&key).is_none()) {
            trail.annotate(&key, &printable(value, ANNOTATION_CHARS_MAX));
        }
    }
}

fn admission_review(hook: &Hook, request: &Request<'_>, object: &Value, old: &Value) -> Value {
    let mut review = json!({
        "apiVersion": format!("admission.k8s.io/{}", hook.webhook.review_version().unwrap_or("v1")),
        "kind": "AdmissionReview",
    });
    review["request"] = admission_request(&hook.view, request, object, old);
    review
}

impl WebhookResponse {
    fn of(response: &Value) -> Result<Self, String> {
        let warnings = response["warnings"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(Value::as_str);
        let warnings = warnings
            .take(WARNINGS_MAX)
            .map(|text| printable(text, WARNING_CHARS_MAX).replace('\n', " "))
            .collect();
        if response["allowed"] != true {
            return Ok(Self {
                denial: Some(response["status"].clone()),
                patch: None,
                warnings,
            });
        }
        let decoded =
            |patch: &Value| serde_json::from_slice::<Value>(&STANDARD.decode(patch.as_str()?).ok()?).ok();
        let patch = match &response["patch"] {
            patch if patch.is_null() || patch == "" => Value::Null,
            patch => decoded(patch).ok_or("`response.patch` must be a JSON patch in base64")?,
        };
        Ok(Self {
            denial: None,
            patch: Some(patch).filter(|patch| !patch.is_null()),
            warnings,
        })
    }

    /// Makes the patch one that gives this object, or none.
    fn replace_by(&mut self, object: Option<Value>) {
        self.patch = object.map(|whole| json!([{ "op": "replace", "path": "", "value": whole }]));
    }

    pub(crate) fn warning(text: String) -> Self {
        Self {
            warnings: vec![text],
            ..Self::default()
        }
    }

    /// # Errors
    /// The denial, with the webhook's status code if that is one of an error.
    pub(crate) fn allowing(self, webhook: &str) -> Result<Self, Failure> {
        let Some(status) = &self.denial else {
            return Ok(self);
        };
        let why = match status["message"].as_str().or(status["reason"].as_str()) {
            Some(why) => format!(": {}", message(why)),
            None => " without explanation".to_owned(),
        };
        let code = status["code"].as_u64().and_then(|code| u16::try_from(code).ok());
        let failure = Failure::Webhook {
            code: code.filter(|code| (400..600).contains(code)).unwrap_or(400),
            message: format!("admission webhook {webhook:?} denied the request{why}"),
        };
        Err(Failure::Denial(Box::new(Denial {
            failure,
            reason: status["reason"].as_str().unwrap_or_default().to_owned(),
            warnings: self.warnings,
        })))
    }

    /// The object after the response's patch; `None` if that changes nothing.
    pub(crate) fn patched(&self, object: &Value) -> Result<Option<Value>, String> {
        let Some(patch) = &self.patch else {
            return Ok(None);
        };
        let mut patched = object.clone();
        skep_api::merge::json_patch::apply(&mut patched, patch)?;
        Ok(Some(patched).filter(|patched| patched != object))
    }
}
