//! [`Converter`]: converts custom objects between versions through the webhook of their definition.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use http::header::{ACCEPT, CONTENT_TYPE};
use serde_json::{Value, json};
use skep_api::{Kind, Object, WebhookConversion, custom::Definition};
use skep_http::Options;
use skep_state::State;

use super::{Route, send};
use crate::{failure::Failure, stamp::uid, streams::Streams};

const TIMEOUT: Duration = Duration::from_secs(30);

/// The most objects in one call.
const BATCH_MAX: usize = 128;

/// An answer may be this much longer than four times its request.
const GROWTH_BYTES_MAX: usize = 4 << 20;

const MESSAGE_CHARS_MAX: usize = 1024;

/// The conversion webhook of a kind.
#[derive(Clone, Copy)]
pub(crate) struct Converter<'a> {
    streams: &'a Arc<Streams>,
    definition: &'a Definition,
    webhook: &'a WebhookConversion,
}

/// Converts stored objects of one kind to a version, if the kind has a conversion webhook.
pub(crate) async fn convert(
    streams: &Arc<Streams>,
    version: &str,
    objects: Vec<&mut Arc<Object>>,
) -> Result<(), Failure> {
    let Some(kind) = objects
        .first()
        .map(|object| object.kind())
        .filter(|kind| kind.is_custom())
    else {
        return Ok(());
    };
    let state = streams.replica.view();
    match Converter::of(streams, &state, kind) {
        Some(converter) => converter.stored(version, objects).await,
        None => Ok(()),
    }
}

impl<'a> Converter<'a> {
    /// `None` if the kind's versions need no webhook.
    pub(crate) fn of(streams: &'a Arc<Streams>, state: &'a State, kind: Kind) -> Option<Self> {
        let definition = state.catalog().definition(kind)?;
        Some(Self {
            streams,
            definition,
            webhook: definition.conversion_webhook()?,
        })
    }

    /// A stored object in the version in which it is stored.
    pub(crate) fn document(self, stored: &Object) -> Value {
        self.definition
            .document(stored, self.definition.stored_version(stored))
    }

    /// Converts objects as they are stored. The results no longer say which version they are in.
    pub(crate) async fn stored(
        self,
        version: &str,
        mut objects: Vec<&mut Arc<Object>>,
    ) -> Result<(), Failure> {
        for batch in objects.chunks_mut(BATCH_MAX) {
            let mut documents: Vec<_> = batch.iter().map(|object| self.document(object)).collect();
            self.documents(version, &mut documents).await?;
            for (object, document) in batch.iter_mut().zip(documents) {
                **object = Arc::new(self.object(document)?);
            }
        }
        Ok(())
    }

    /// Converts an object of this version to the form in which it is stored.
    pub(crate) async fn to_storage(self, object: &Object, version: &str) -> Result<Object, Failure> {
        let storage = self
            .definition
            .resource()
            .storage()
            .map_or(version, |storage| &storage.name);
        let mut documents = [self.definition.document(object, version)];
        self.documents(storage, &mut documents).await?;
        let [converted] = documents;
        let mut stored = self.object(self.definition.document(&self.object(converted)?, storage))?;
        self.definition.note_stored_version(&mut stored, storage);
        Ok(stored)
    }

    /// Converts the documents of the kind whose `apiVersion` is another; other values stay.
    pub(crate) async fn documents(self, version: &str, documents: &mut [Value]) -> Result<(), Failure> {
        let kind = self.definition.kind();
        let desired = format!("{}/{version}", kind.group());
        let is_other =
            |document: &&mut Value| document["kind"] == kind.as_str() && document["apiVersion"] != desired;
        let others: Vec<_> = documents.iter_mut().filter(is_other).collect();
        if others.is_empty() {
            return Ok(());
        }
        let converted = Box::pin(self.call(&desired, &others))
            .await
            .map_err(|why| self.failed(&why))?;
        for (document, mut new) in others.into_iter().zip(converted) {
            if new["apiVersion"] != desired || new["kind"] != kind.as_str() || !new["metadata"].is_object() {
                return Err(self.failed(&format!(
                    "it answered with something else than a {kind} of {desired}"
                )));
            }
            // Of the metadata, a webhook may change only these.
            let mut metadata = document["metadata"].take();
            for field in ["labels", "annotations"] {
                match (metadata.as_object_mut(), new["metadata"][field].take()) {
                    (Some(metadata), Value::Null) => drop(metadata.remove(field)),
                    (Some(metadata), changed) => drop(metadata.insert(field.to_owned(), changed)),
                    (None, _) => {}
                }
            }
            new["metadata"] = metadata;
            *document = new;
        }
        Ok(())
    }

    async fn call(self, desired: &str, documents: &[&mut Value]) -> Result<Vec<Value>, String> {
        let mut versions = self.webhook.conversion_review_versions.iter().map(String::as_str);
        let review_version = versions
            .find(|version| matches!(*version, "v1" | "v1beta1"))
            .unwrap_or("v1");
        let uid = uid();
        let review = json!({
            "apiVersion": format!("apiextensions.k8s.io/{review_version}"),
            "kind": "ConversionReview",
            "request": { "uid": uid, "desiredAPIVersion": desired, "objects": documents },
        });
        let body = Bytes::from(review.to_string());
        let config = self
            .webhook
            .client_config
            .as_ref()
            .ok_or("the definition has no `spec.conversion.webhook.clientConfig`")?;
        let (url, route) = Route::of_webhook(config);
        let options = Options {
            trust: super::trust(
                &self.streams.replica.view(),
                &self.definition.resource().metadata,
                config.ca_pem(),
            ),
            timeout: TIMEOUT,
            body_bytes_max: 4 * body.len() + GROWTH_BYTES_MAX,
        };
        let post = http::Request::post(format!("{url}?timeout={}s", TIMEOUT.as_secs()))
            .header(CONTENT_TYPE, "application/json")
            .header(ACCEPT, "application/json");
        let post = post.body(body).map_err(|error| error.to_string())?;
        let response = send(self.streams, &route, post, &options)
            .await
            .map_err(|error| format!("{url}: {error}"))?;
        if !response.status().is_success() {
            return Err(format!("{url} answered {}", response.status()));
        }
        let mut answer: Value = serde_json::from_slice(response.body())
            .map_err(|error| format!("its answer is not JSON: {error}"))?;
        let response = &answer["response"];
        if response["result"]["status"] != "Success" {
            let message = response["result"]["message"]
                .as_str()
                .unwrap_or("`response.result.status` is not `Success`");
            return Err(message
                .chars()
                .filter(|c| !c.is_control())
                .take(MESSAGE_CHARS_MAX)
                .collect());
        }
        if review_version == "v1" && response["uid"] != uid {
            return Err("`response.uid` must repeat `request.uid`".to_owned());
        }
        match answer["response"]["convertedObjects"].take() {
            Value::Array(converted) if converted.len() == documents.len() => Ok(converted),
            _ => Err(format!(
                "`response.convertedObjects` must have the {} objects of the request",
                documents.len()
            )),
        }
    }

    fn object(self, document: Value) -> Result<Object, Failure> {
        Object::from_document(self.definition.kind(), document)
            .map_err(|error| self.failed(&error.to_string()))
    }

    fn failed(self, why: &str) -> Failure {
        Failure::Webhook {
            code: 500,
            message: format!(
                "conversion webhook for {} failed: {why}",
                self.definition.kind().qualified()
            ),
        }
    }
}
