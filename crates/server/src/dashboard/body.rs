//! Reads the body of a request, within limits of size and time.

use std::time::Duration;

use http::{header, request::Parts};
use http_body_util::BodyExt;
use hyper::body::{Body as _, Incoming};
use serde::de::DeserializeOwned;
use skep_server_rest::ApiError;
use tokio::time::timeout;

use crate::{authorize::Meter, failure::Failure};

const JSON_TIMEOUT: Duration = Duration::from_secs(30);

/// Another site can make a browser post a form here, but not JSON. Only a small body goes without a meter.
pub(super) async fn read_json<T: DeserializeOwned>(
    request: &Parts,
    body: Incoming,
    bytes_max: usize,
    meter: Option<&mut Meter>,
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
    let bytes = receive(body, bytes_max, JSON_TIMEOUT, meter).await?;
    serde_json::from_slice(&bytes.ok_or_else(refused)?).map_err(|_| refused())
}

/// The whole body, once the meter lets it be decoded; `None` if it is too long, too slow, or breaks off.
pub(super) async fn receive(
    mut body: Incoming,
    bytes_max: usize,
    limit: Duration,
    mut meter: Option<&mut Meter>,
) -> Result<Option<Vec<u8>>, Failure> {
    let arrived = timeout(limit, async {
        let mut bytes = Vec::new();
        while let Some(frame) = body.frame().await {
            let Ok(frame) = frame else { return Ok(None) };
            bytes.extend_from_slice(&frame.into_data().unwrap_or_default());
            let rest = usize::try_from(body.size_hint().lower()).unwrap_or(usize::MAX);
            let announced = bytes.len().saturating_add(rest);
            if announced > bytes_max {
                return Ok(None);
            }
            if let Some(meter) = &mut meter {
                meter.buffer(announced)?;
            }
        }
        Ok::<_, Failure>(Some(bytes))
    });
    let bytes = arrived.await.unwrap_or(Ok(None))?;
    if let (Some(bytes), Some(meter)) = (&bytes, meter) {
        meter.decode(bytes.len()).await;
    }
    Ok(bytes)
}
