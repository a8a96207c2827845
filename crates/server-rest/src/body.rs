//! Reads and decodes request bodies.

use std::{io::Read, time::Duration};

use bytes::Bytes;
use flate2::read::GzDecoder;
use http::{
    HeaderMap, StatusCode,
    header::{CONTENT_ENCODING, CONTENT_TYPE},
};
use http_body_util::BodyExt;
use serde_json::Value;
use skep_api::yaml;
use tonic::body::Body;

use crate::{
    ApiError, Meter, Result,
    duplicates::Scanned,
    media::{Encoding, Range},
    mime, protobuf, shape,
};

/// As in Kubernetes; twice the largest object.
const BODY_BYTES_MAX: usize = 3 << 20;

/// An oversized body is discarded up to this size: many HTTP/1 clients read no answer before they have sent everything.
const DISCARDED_BYTES_MAX: usize = 32 << 20;

const BODY_WITHIN: Duration = Duration::from_secs(60);

/// Receives and decompresses a body, and waits until it may be decoded.
pub(crate) async fn read(headers: &HeaderMap, body: Body, meter: &mut dyn Meter) -> Result<Bytes> {
    let bytes = tokio::time::timeout(BODY_WITHIN, receive(body, meter))
        .await
        .map_err(|_| {
            let message = format!(
                "the request body did not arrive within {} s",
                BODY_WITHIN.as_secs()
            );
            ApiError::new(StatusCode::GATEWAY_TIMEOUT, message)
        })??;
    let bytes = match headers.get(CONTENT_ENCODING).map(http::HeaderValue::as_bytes) {
        None | Some(b"identity") => bytes.into(),
        Some(b"gzip") => decompress(&bytes)?,
        Some(_) => {
            return Err(ApiError::new(
                StatusCode::UNSUPPORTED_MEDIA_TYPE,
                "Content-Encoding: only gzip is supported",
            ));
        }
    };
    meter.buffer(bytes.len())?;
    meter.decode(bytes.len()).await;
    Ok(bytes)
}

async fn receive(mut body: Body, meter: &mut dyn Meter) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let mut received = 0;
    while received <= DISCARDED_BYTES_MAX
        && let Some(frame) = body.frame().await
    {
        let frame = frame.map_err(|error| {
            ApiError::bad_request(format!("the request body broke off: {}", error.message()))
        })?;
        let data = frame.into_data().unwrap_or_default();
        received += data.len();
        if received <= BODY_BYTES_MAX {
            meter.buffer(received)?;
            bytes.extend_from_slice(&data);
        }
    }
    check_size(received).map(|()| bytes)
}

fn decompress(compressed: &[u8]) -> Result<Bytes> {
    let mut bytes = Vec::new();
    let read = GzDecoder::new(compressed)
        .take(BODY_BYTES_MAX as u64 + 1)
        .read_to_end(&mut bytes);
    check_size(read.map_err(|error| malformed("gzip", &error))?).map(|()| bytes.into())
}

fn check_size(bytes: usize) -> Result<()> {
    if bytes <= BODY_BYTES_MAX {
        return Ok(());
    }
    let message = format!(
        "the request body is larger than the limit of {} MiB",
        BODY_BYTES_MAX >> 20
    );
    Err(ApiError::new(StatusCode::PAYLOAD_TOO_LARGE, message))
}

pub(crate) fn content_type(headers: &HeaderMap) -> Range<'_> {
    Range(
        headers
            .get(CONTENT_TYPE)
            .and_then(|value| value.to_str().ok())
            .unwrap_or_default(),
    )
}

/// The encoding of a body that is no patch; JSON if none is stated.
pub(crate) fn encoding(headers: &HeaderMap) -> Result<Encoding> {
    let stated = content_type(headers);
    stated
        .encoding()
        .ok_or_else(|| unsupported(stated, &[mime::JSON, mime::YAML, protobuf::MEDIA_TYPE]))
}

pub(crate) fn unsupported(stated: Range<'_>, supported: &[&str]) -> ApiError {
    let message = format!(
        "Content-Type: `{}` is not supported here: send one of {}",
        stated.essence(),
        supported.join(", ")
    );
    ApiError::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, message)
}

/// Decodes one document; also returns a remark for each of its duplicate keys.
pub(crate) fn decode(encoding: Encoding, bytes: &[u8]) -> Result<(Value, Vec<String>)> {
    let (document, remarks) = parse(encoding, bytes)?;
    match encoding {
        Encoding::Yaml => shape::check_decoded(&document, bytes.len())?,
        Encoding::Json | Encoding::Protobuf => shape::check_keys(&document)?,
    }
    Ok((document, remarks))
}

fn parse(encoding: Encoding, bytes: &[u8]) -> Result<(Value, Vec<String>)> {
    let scanned = match encoding {
        Encoding::Protobuf => {
            Scanned::plain(protobuf::decode(bytes).map_err(|error| malformed("protobuf", &error))?)
        }
        Encoding::Json => {
            shape::check_json(bytes)?;
            let bytes = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes);
            serde_json::from_slice(bytes).map_err(|error| malformed("JSON", &error))?
        }
        Encoding::Yaml => {
            return decode_yaml(str::from_utf8(bytes).map_err(|error| malformed("UTF-8", &error))?);
        }
    };
    Ok((
        scanned.value,
        scanned.duplicates.iter().map(ToString::to_string).collect(),
    ))
}

fn decode_yaml(text: &str) -> Result<(Value, Vec<String>)> {
    shape::check_yaml(text)?;
    let error = match yaml::documents(text).map(<[Value; 1]>::try_from) {
        Ok(Ok([document])) => return Ok((document, Vec::new())),
        Ok(Err(all)) => {
            let message = format!("the request body has {} documents: send exactly one", all.len());
            return Err(ApiError::bad_request(message));
        }
        Err(error) => error,
    };
    // Manifests may have no duplicate keys; requests may.
    let options = serde_saphyr::options! {
        duplicate_keys: serde_saphyr::DuplicateKeyPolicy::PassThrough,
        legacy_octal_numbers: true,
        with_snippet: false,
    };
    let lenient = serde_saphyr::from_str_with_options::<Scanned>(&yaml::without_marks(text), options).ok();
    let Some(Scanned { value, duplicates }) = lenient.filter(|scanned| !scanned.duplicates.is_empty()) else {
        return Err(malformed("YAML", &error));
    };
    let mut remarks: Vec<_> = duplicates.iter().map(ToString::to_string).collect();
    remarks[0] += &format!(
        " (line {}: key {:?} already set in map)",
        error.line, duplicates[0].key
    );
    Ok((value, remarks))
}

fn malformed(format: &str, error: &dyn std::fmt::Display) -> ApiError {
    ApiError::bad_request(format!("the request body is not valid {format}: {error}"))
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use flate2::{Compression, write::GzEncoder};

    use super::*;

    #[test]
    fn the_limit_holds_after_decompression() {
        let inflated = |bytes: usize| {
            let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
            encoder.write_all(&vec![b' '; bytes]).unwrap();
            decompress(&encoder.finish().unwrap())
                .map(|body| body.len())
                .map_err(|error| error.code)
        };
        assert_eq!(inflated(BODY_BYTES_MAX), Ok(BODY_BYTES_MAX));
        assert_eq!(inflated(BODY_BYTES_MAX + 1), Err(StatusCode::PAYLOAD_TOO_LARGE));
    }

    #[test]
    fn of_duplicate_keys_the_last_counts_and_each_is_named() {
        let json = "\u{feff}{\"a\": [{\"b\": 1,\r\n\"b\": 2}], \"c\": 1, \"c\": 1}";
        let (document, remarks) = decode(Encoding::Json, json.as_bytes()).unwrap();
        assert_eq!(document["a"][0]["b"], 2);
        assert_eq!(remarks, [r#"duplicate field "a[0].b""#, r#"duplicate field "c""#]);

        let (document, remarks) = decode(Encoding::Yaml, b"a:\n  b: 1\n  b: 2\n").unwrap();
        assert_eq!(document["a"]["b"], 2);
        assert_eq!(
            remarks,
            [r#"duplicate field "a.b" (line 3: key "b" already set in map)"#]
        );
    }
}
