//! OTLP over HTTP and gRPC: the request for a batch, and the meaning of its response.

use std::{io::Read, time::Duration};

use bytes::Bytes;
use flate2::read::GzDecoder;
use http::{Request, Response, StatusCode, Version, header};
use prost::Message;
use skep_api::{Signal, TelemetryExportSpec, TelemetryProtocol};

use crate::{Batch, otlp};

/// gRPC's code for a request that would be refused again.
const INVALID_ARGUMENT: &str = "3";

/// gRPC's `UNKNOWN`, `FAILED_PRECONDITION` and `INTERNAL`, which the data may have caused.
const FAILURES: [&str; 3] = ["2", "9", "13"];

/// gRPC's code for a message that is too large, and for throttling, which comes with details.
const RESOURCE_EXHAUSTED: &str = "8";

/// The maximum length of a receiver's message in the status.
const MESSAGE_CHARS_MAX: usize = 300;

/// A compressed answer is unpacked up to this size.
const ANSWER_BYTES_MAX: u64 = 1 << 20;

/// A longer `Retry-After` is shortened to this.
const PAUSE_MAX: Duration = Duration::from_mins(10);

/// The result of one request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SendOutcome {
    /// The receiver has all of the data.
    Accepted,
    /// The receiver has found fault with the data or a part of it, so it is not sent again.
    Refused(String),
    /// The cause may be the data or the receiver, so the batch gets a limited number of attempts.
    Failed(String),
    /// The batch is sent again, with the cause and the least pause. Unlike the protocol's list of retryable codes, this includes a
    /// wrong key or path, which somebody can correct.
    Later(String, Duration),
}

/// The request for a batch, without the headers of the export's Secret.
///
/// # Errors
/// If the endpoint is no URL.
pub fn request(spec: &TelemetryExportSpec, signal: Signal, batch: &Batch) -> http::Result<Request<Bytes>> {
    let base = spec.endpoint.trim_end_matches('/');
    let (package, service) = match signal {
        Signal::Metrics => ("metrics", "MetricsService"),
        Signal::Logs | Signal::Events | Signal::Audit => ("logs", "LogsService"),
    };
    match spec.protocol {
        TelemetryProtocol::Http => Request::post(format!("{base}/v1/{package}"))
            .header(header::CONTENT_TYPE, "application/x-protobuf")
            .header(header::CONTENT_ENCODING, "gzip")
            .body(batch.0.clone()),
        TelemetryProtocol::Grpc => {
            // The flag for a compressed message, and its length.
            let frame = [&[1][..], &(batch.0.len() as u32).to_be_bytes(), &batch.0].concat();
            Request::post(format!(
                "{base}/opentelemetry.proto.collector.{package}.v1.{service}/Export"
            ))
            .version(Version::HTTP_2)
            .header(header::CONTENT_TYPE, "application/grpc")
            .header(header::TE, "trailers")
            .header("grpc-encoding", "gzip")
            .body(frame.into())
        }
    }
}

/// Judges a response whose trailers are among its headers.
pub fn outcome(protocol: TelemetryProtocol, response: &Response<Bytes>) -> SendOutcome {
    let text = |name: &str| response.headers().get(name).and_then(|value| value.to_str().ok());
    let pause = text("retry-after")
        .and_then(|seconds| seconds.parse().ok())
        .map(Duration::from_secs);
    let later = |why: String| SendOutcome::Later(why, pause.unwrap_or_default().min(PAUSE_MAX));
    let status = response.status();
    let body = response.body();
    let is_page = text("content-type").is_some_and(|media| media.starts_with("text/html"));
    if !status.is_success() {
        let detail = otlp::Rejection::decode(&body[..]).map(|status| status.message);
        let why = with_detail(
            &format!("the receiver answers {status}"),
            &detail.unwrap_or_else(|_| String::from_utf8_lossy(body).into_owned()),
        );
        return match status {
            // nginx and Go answer plain HTTP on a port for TLS with 400.
            StatusCode::BAD_REQUEST if !is_page && !why.contains("HTTPS") => SendOutcome::Refused(why),
            StatusCode::CONFLICT
            | StatusCode::PAYLOAD_TOO_LARGE
            | StatusCode::UNPROCESSABLE_ENTITY
            | StatusCode::INTERNAL_SERVER_ERROR => SendOutcome::Failed(why),
            _ => later(why),
        };
    }
    match (protocol, text("grpc-status")) {
        // A captive portal answers any request with a page.
        (TelemetryProtocol::Http, _) if is_page => {
            later("the endpoint answers with a web page, and so is no OTLP receiver".to_owned())
        }
        (TelemetryProtocol::Http, _) => partial(body),
        (TelemetryProtocol::Grpc, Some("0")) => match body.split_at_checked(5) {
            Some(([0, ..], message)) => partial(message),
            Some((_, compressed)) => partial(&decompress_start(compressed)),
            None => SendOutcome::Accepted,
        },
        (TelemetryProtocol::Grpc, Some(code)) => {
            let why = with_detail(
                &format!("the receiver answers with gRPC status {code}"),
                text("grpc-message").unwrap_or_default(),
            );
            if code == INVALID_ARGUMENT {
                SendOutcome::Refused(why)
            } else if FAILURES.contains(&code)
                || code == RESOURCE_EXHAUSTED && text("grpc-status-details-bin").is_none()
            {
                SendOutcome::Failed(why)
            } else {
                later(why)
            }
        }
        (TelemetryProtocol::Grpc, None) => {
            later("the endpoint does not speak gRPC: try the protocol HTTP".to_owned())
        }
    }
}

/// Empty if it is not gzip.
fn decompress_start(compressed: &[u8]) -> Vec<u8> {
    let mut start = Vec::new();
    let read = GzDecoder::new(compressed)
        .take(ANSWER_BYTES_MAX)
        .read_to_end(&mut start);
    read.map_or_default(|_| start)
}

fn partial(response: &[u8]) -> SendOutcome {
    let rejection = otlp::Response::decode(response)
        .ok()
        .and_then(|response| response.partial_success);
    match rejection.filter(|rejection| rejection.count > 0) {
        Some(rejection) => {
            SendOutcome::Refused(with_detail("the receiver has refused a part", &rejection.message))
        }
        None => SendOutcome::Accepted,
    }
}

fn with_detail(summary: &str, detail: &str) -> String {
    let detail = String::from_iter(
        detail
            .trim()
            .chars()
            .take_while(|c| !c.is_control())
            .take(MESSAGE_CHARS_MAX),
    );
    if detail.is_empty() {
        summary.to_owned()
    } else {
        format!("{summary}: {detail}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome_text(protocol: TelemetryProtocol, status: u16, header: (&str, &str), body: Vec<u8>) -> String {
        let response = Response::builder()
            .status(status)
            .header(header.0, header.1)
            .body(body.into());
        format!("{:?}", outcome(protocol, &response.unwrap()))
    }

    #[test]
    fn a_compressed_answer_is_unpacked_up_to_a_bound() {
        for (size, unpacked) in [(100, 100), (10 << 20, 1 << 20)] {
            assert_eq!(
                decompress_start(&Batch::compress(&vec![0; size]).0).len(),
                unpacked
            );
        }
    }

    #[test]
    fn only_invalid_data_is_given_up() {
        use TelemetryProtocol::{Grpc, Http};
        let rejection = otlp::Rejection {
            count: 2,
            message: "too old".to_owned(),
        };
        let partial = otlp::Response {
            partial_success: Some(rejection),
        }
        .encode_to_vec();
        let cases = [
            (outcome_text(Http, 200, ("a", ""), vec![]), "Accepted"),
            (
                outcome_text(Http, 200, ("a", ""), partial.clone()),
                r#"Refused("the receiver has refused a part: too old")"#,
            ),
            (
                outcome_text(Http, 400, ("a", ""), b"out of order\n".into()),
                r#"Refused("the receiver answers 400 Bad Request: out of order")"#,
            ),
            (
                outcome_text(Http, 401, ("a", ""), vec![]),
                r#"Later("the receiver answers 401 Unauthorized", 0ns)"#,
            ),
            (
                outcome_text(Http, 429, ("retry-after", "9"), vec![]),
                r#"Later("the receiver answers 429 Too Many Requests", 9s)"#,
            ),
            (
                outcome_text(Http, 200, ("content-type", "text/html"), vec![]),
                "Later",
            ),
            (
                outcome_text(Grpc, 200, ("grpc-status", "0"), [vec![0; 5], partial].concat()),
                "Refused",
            ),
            (
                outcome_text(
                    Http,
                    400,
                    ("a", ""),
                    b"Client sent an HTTP request to an HTTPS server.".into(),
                ),
                "Later",
            ),
            (outcome_text(Grpc, 200, ("grpc-status", "3"), vec![]), "Refused"),
            (outcome_text(Grpc, 200, ("grpc-status", "16"), vec![]), "Later"),
            (outcome_text(Http, 500, ("a", ""), vec![]), "Failed"),
            (outcome_text(Http, 422, ("a", ""), vec![]), "Failed"),
            (outcome_text(Http, 503, ("a", ""), vec![]), "Later"),
            (outcome_text(Grpc, 200, ("grpc-status", "8"), vec![]), "Failed"),
            (outcome_text(Grpc, 200, ("grpc-status", "13"), vec![]), "Failed"),
            (outcome_text(Grpc, 200, ("a", ""), vec![]), "Later"),
        ];
        for (found, expected) in cases {
            assert!(found.starts_with(expected), "{found} is not {expected}");
        }
    }
}
