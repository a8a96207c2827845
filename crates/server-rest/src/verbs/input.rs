//! The documents and options of write requests.

use http::header::USER_AGENT;
use serde_json::{Map, Value};
use skep_api::admit::Validation;
use skep_proto::request::{WriteOptions, Written};

use super::undecodable;
use crate::{ApiError, Result, body, call::Call, media::Encoding, query::refuse};

const MANAGER_CHARS_MAX: usize = 128;

/// Remarks on the duplicate keys of a request's body.
pub(super) struct Duplicates(Vec<String>);

/// The body's document, with the type, namespace and name of the URL: those were authorized, so others are refused.
pub(super) fn document(call: &Call) -> Result<(Value, Duplicates)> {
    let (mut document, duplicates) = decode(call, body::encoding(&call.head.headers)?)?;
    let Some(fields) = document.as_object_mut() else {
        return Err(ApiError::bad_request(
            "the request body must be a mapping with apiVersion, kind and metadata",
        ));
    };
    let (api_version, kind) = call.document_type();
    agree(fields, "kind", kind)?;
    if kind == call.resource.kind {
        agree(fields, "apiVersion", &api_version)?;
    } else {
        // Scale and Eviction have had several versions of the same shape.
        fields.insert("apiVersion".to_owned(), api_version.into());
    }
    if document["metadata"].is_null() {
        document["metadata"] = Map::new().into();
    }
    let metadata = document["metadata"]
        .as_object_mut()
        .ok_or_else(|| refuse("metadata", "must be a mapping"))?;
    match call.key.namespace.as_str() {
        "" => drop(metadata.remove("namespace")),
        namespace => agree(metadata, "metadata.namespace", namespace)?,
    }
    if !call.key.name.is_empty() {
        agree(metadata, "metadata.name", &call.key.name)?;
    }
    Ok((document, duplicates))
}

pub(super) fn decode(call: &Call, encoding: Encoding) -> Result<(Value, Duplicates)> {
    let (document, remarks) = body::decode(encoding, &call.body)?;
    if !call.is_review() {
        call.backend.caller().record_request(|| document.clone());
    }
    Ok((document, Duplicates(remarks)))
}

impl Duplicates {
    /// Makes the write, and reports the duplicates as `fieldValidation` asks. One that they forbid is a dry run, which finds
    /// the unknown fields to name beside them.
    pub(super) async fn judge<F: Future<Output = Result<Written>>>(
        self,
        call: &Call,
        mut options: WriteOptions,
        write: impl FnOnce(WriteOptions) -> F,
    ) -> Result<Written> {
        let validation = options.validation;
        let is_refused = validation == Validation::Strict && !self.0.is_empty();
        options.dry_run |= is_refused;
        let mut written = write(options).await;
        if is_refused {
            let unknown = written
                .as_ref()
                .err()
                .into_iter()
                .flat_map(undecodable::unknown_fields);
            let all: Vec<_> = unknown.chain(self.0).collect();
            let message = format!(
                "{}: strict decoding error: {}",
                call.resource.kind,
                all.join(", ")
            );
            return Err(ApiError::bad_request(message));
        }
        if let (Ok(written), Validation::Warn) = (&mut written, validation) {
            written.warnings.extend(self.0);
        }
        written
    }
}

/// Fills in the field at the end of `path`, or refuses another value.
fn agree(fields: &mut Map<String, Value>, path: &str, expected: &str) -> Result<()> {
    let name = path.rsplit('.').next().unwrap_or(path);
    match fields.insert(name.to_owned(), expected.into()) {
        Some(stated) if !stated.is_null() && stated != "" && stated != expected => Err(refuse(
            path,
            &format!("is {stated} in the body, but the URL is for \"{expected}\""),
        )),
        _ => Ok(()),
    }
}

/// The field manager defaults to the client's name, as in `kubectl/v1.33.0`.
pub(super) fn options(call: &Call) -> Result<WriteOptions> {
    let field_manager = match call.query.text("fieldManager") {
        "" => {
            let agent = call
                .head
                .headers
                .get(USER_AGENT)
                .and_then(|agent| agent.to_str().ok());
            let letters = agent.unwrap_or_default().chars();
            letters
                .take_while(|letter| *letter != '/')
                .take(MANAGER_CHARS_MAX)
                .collect()
        }
        stated => stated.to_owned(),
    };
    Ok(WriteOptions {
        validation: validation(call)?,
        dry_run: dry_run(call)?,
        field_manager,
        ..WriteOptions::default()
    })
}

pub(super) fn dry_run(call: &Call) -> Result<bool> {
    Ok(call.query.choice("dryRun", &[("All", ())])?.is_some())
}

fn validation(call: &Call) -> Result<Validation> {
    let choices = [
        ("Strict", Validation::Strict),
        ("Warn", Validation::Warn),
        ("Ignore", Validation::Ignore),
    ];
    Ok(call
        .query
        .choice("fieldValidation", &choices)?
        .unwrap_or(Validation::Warn))
}
