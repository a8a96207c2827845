//! Responses, and errors with the codes of the distribution specification.

use http::{Response, request::Parts, response::Builder};
use serde_json::{Value, json};

use crate::{
    Digest, Error,
    http_client::{Body, full, header},
};

pub(super) type Reply = Response<Body>;

pub(super) fn status(code: u16) -> Builder {
    Response::builder()
        .status(code)
        .header("docker-distribution-api-version", "registry/2.0")
}

/// The headers of a manifest or a blob.
pub(super) fn content(code: u16, media_type: &str, digest: Digest, length: u64) -> Builder {
    status(code)
        .header("content-type", media_type)
        .header("content-length", length)
        .header("docker-content-digest", digest.to_string())
}

pub(super) fn finish(head: Builder, body: Body) -> Reply {
    head.body(body).unwrap_or_else(|_| {
        refusal(
            400,
            "UNSUPPORTED",
            "the request has characters that no header can carry",
        )
    })
}

pub(super) fn empty(head: Builder) -> Reply {
    finish(head, full(""))
}

pub(super) fn document(head: Builder, value: &Value) -> Reply {
    finish(
        head.header("content-type", "application/json"),
        full(value.to_string()),
    )
}

pub(super) fn refusal(code: u16, name: &str, message: &str) -> Reply {
    document(status(code), &errors(name, message))
}

pub(super) fn failure(request: &Parts, error: &Error) -> Reply {
    let resource = request.uri.path().rsplit('/').nth(1).unwrap_or_default();
    let (head, name) = match (error, resource) {
        (Error::NotFound(_), "manifests") => (status(404), "MANIFEST_UNKNOWN"),
        (Error::NotFound(_), "blobs") => (status(404), "BLOB_UNKNOWN"),
        (Error::NotFound(_), "uploads") => (status(404), "BLOB_UPLOAD_UNKNOWN"),
        (Error::NotFound(_), "tags") => (status(404), "NAME_UNKNOWN"),
        (Error::NotFound(_), _) => (status(404), "UNSUPPORTED"),
        (Error::Invalid(_), "manifests") => (status(400), "MANIFEST_INVALID"),
        (Error::Invalid(_), "uploads") => (status(400), "BLOB_UPLOAD_INVALID"),
        (Error::Invalid(_), _) => (status(400), "NAME_INVALID"),
        (Error::Corrupt(_), _) => (status(400), "DIGEST_INVALID"),
        (Error::Unavailable(_), _) => (status(503), "UNAVAILABLE"),
        (Error::Disk(_), _) => (status(507), "UNKNOWN"),
        (Error::Denied(_), _) => {
            let host = header(&request.headers, "host").unwrap_or_default();
            let challenge = format!(r#"Bearer realm="http://{host}/token",service="skep""#);
            (status(401).header("www-authenticate", challenge), "UNAUTHORIZED")
        }
    };
    document(head, &errors(name, &error.to_string()))
}

fn errors(name: &str, message: &str) -> Value {
    json!({"errors": [{"code": name, "message": message}]})
}
