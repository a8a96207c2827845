//! Reads the JSON of a request, within limits of size and time.

use std::time::Duration;

use http::{header, request::Parts};
use http_body_util::{BodyExt, Limited};
use hyper::body::Incoming;
use serde::de::DeserializeOwned;
use skep_server_rest::ApiError;
use tokio::time::timeout;

const BODY_TIMEOUT: Duration = Duration::from_secs(30);

/// Another site can make a browser post a form here, but not JSON.
pub(super) async fn read_json<T: DeserializeOwned>(
    request: &Parts,
    body: Incoming,
    bytes_max: usize,
) -> Result<T, ApiError> {
    let refused = || {
        ApiError::bad_request(format!(
            "send an object of at most {bytes_max} bytes as application/json"
        ))
    };
    if request
        .headers
        .get(header::CONTENT_TYPE)
        .is_none_or(|stated| stated != "application/json")
    {
        return Err(refused());
    }
    let Ok(Ok(collected)) = timeout(BODY_TIMEOUT, Limited::new(body, bytes_max).collect()).await else {
        return Err(refused());
    };
    serde_json::from_slice(&collected.to_bytes()).map_err(|_| refused())
}
