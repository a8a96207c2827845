//! How a failed call travels: an [`ErrorDetail`] inside `google.rpc.Status` inside the trailer `grpc-status-details-bin`.

use prost::Message;
use prost_types::Any;
use skep_proto::ErrorDetail;
use tonic::{Code, Status};

const DETAIL_TYPE: &str = "type.googleapis.com/skep.v1.ErrorDetail";

/// The libraries for Java and Python accept 8 KiB of trailers. The rest is for the names, the code, and the headers of an answer that
/// has only trailers.
const TRAILERS_BYTES_MAX: usize = 7600;

/// The message travels three times. It mostly repeats the causes, so it gives way to them, down to the second length.
const MESSAGE_BYTES_MAX: usize = 1536;
const MESSAGE_BYTES_MIN: usize = 384;

/// The longest other text: above the length of any valid name.
const NAME_BYTES_MAX: usize = 256;

/// `google.rpc.Status`.
#[derive(Clone, PartialEq, Message)]
struct RpcStatus {
    #[prost(int32, tag = "1")]
    code: i32,
    #[prost(string, tag = "2")]
    message: String,
    #[prost(message, repeated, tag = "3")]
    details: Vec<Any>,
}

/// A status with this detail; its message is the detail's. Whatever does not fit into the trailers is cut, and marked as such.
pub fn with_detail(code: Code, detail: ErrorDetail) -> Status {
    let detail = fitted(detail);
    let details = packed(code, &detail);
    Status::with_details(code, detail.message, details.into())
}

/// The detail of a failed call; `None` where there is none, as with failures of the transport.
pub fn detail(status: &Status) -> Option<ErrorDetail> {
    let rpc = RpcStatus::decode(status.details()).ok()?;
    let any = rpc.details.into_iter().find(|any| any.type_url == DETAIL_TYPE)?;
    ErrorDetail::decode(any.value.as_slice()).ok()
}

fn packed(code: Code, detail: &ErrorDetail) -> Vec<u8> {
    let any = Any {
        type_url: DETAIL_TYPE.to_owned(),
        value: detail.encode_to_vec(),
    };
    let rpc = RpcStatus {
        code: code.into(),
        message: detail.message.clone(),
        details: vec![any],
    };
    rpc.encode_to_vec()
}

fn fitted(mut detail: ErrorDetail) -> ErrorDetail {
    shorten(&mut detail.reason, NAME_BYTES_MAX);
    if let Some(object) = &mut detail.r#ref {
        for text in [&mut object.kind, &mut object.namespace, &mut object.name] {
            shorten(text, NAME_BYTES_MAX);
        }
    }
    let causes = detail.causes.len();
    let mut bytes = 0;
    detail.causes.retain_mut(|cause| {
        shorten(&mut cause.field, 2 * NAME_BYTES_MAX);
        shorten(&mut cause.message, MESSAGE_BYTES_MAX);
        bytes += cause.encoded_len();
        bytes <= TRAILERS_BYTES_MAX
    });
    let mut message_bytes = MESSAGE_BYTES_MAX;
    loop {
        shorten(&mut detail.message, message_bytes);
        detail.causes_omitted = u32::try_from(causes - detail.causes.len()).unwrap_or(u32::MAX);
        if trailer_bytes(&detail) <= TRAILERS_BYTES_MAX {
            return detail;
        }
        if message_bytes > MESSAGE_BYTES_MIN {
            message_bytes -= 128;
        } else if detail.causes.pop().is_none() {
            return detail;
        }
    }
}

/// `grpc-message` is percent-encoded, and the details are in base64.
fn trailer_bytes(detail: &ErrorDetail) -> usize {
    let is_plain = |byte: &u8| byte.is_ascii_alphanumeric() || b"-_.:,/()[]*='".contains(byte);
    let message = detail.message.as_bytes().iter();
    let message: usize = message.map(|byte| if is_plain(byte) { 1 } else { 3 }).sum();
    message + packed(Code::Unknown, detail).len().div_ceil(3) * 4
}

/// Cuts a text to this many bytes, and ends it with an ellipsis then.
pub fn shorten(text: &mut String, bytes_max: usize) {
    if text.len() > bytes_max {
        text.truncate(text.floor_char_boundary(bytes_max.saturating_sub('…'.len_utf8())));
        text.push('…');
    }
}

#[cfg(test)]
mod tests {
    use skep_proto::{FieldError, ObjectRef};

    use super::*;

    fn invalid(causes: usize) -> ErrorDetail {
        let cause = FieldError {
            field: "spec.replicas".into(),
            reason: "Invalid".into(),
            message: "-1 is negative".into(),
        };
        ErrorDetail {
            reason: "Invalid".into(),
            message: "deployment \"web\" is invalid".into(),
            r#ref: None,
            causes: vec![cause; causes],
            causes_omitted: 0,
        }
    }

    #[test]
    fn a_detail_comes_back_as_it_was_put_in() {
        let status = with_detail(Code::InvalidArgument, invalid(2));
        assert_eq!(status.message(), "deployment \"web\" is invalid");
        assert_eq!(detail(&status), Some(invalid(2)));
    }

    #[test]
    fn a_status_without_detail_has_none() {
        assert_eq!(detail(&Status::unavailable("connection refused")), None);
    }

    /// As HTTP/2 counts them (RFC 9113, 6.5.2), with the `:status` and `date` of an answer that has only trailers.
    fn size_on_the_wire(status: Status) -> usize {
        let response = status.into_http::<()>();
        let headers = response.headers().iter();
        let stated: usize = headers
            .map(|(name, value)| name.as_str().len() + value.len() + 32)
            .sum();
        stated + 42 + 65
    }

    #[test]
    fn no_error_exceeds_the_trailers_of_java_and_python() {
        let letters = (1..=0x7f).map(char::from).chain(['ä', '😀']);
        for text in letters.map(|letter| letter.to_string().repeat(5000)) {
            for (causes, cause) in [(0, ""), (1, &*text), (50, &*text), (10_000, "-1 is negative")] {
                let mut long = invalid(causes);
                long.causes
                    .iter_mut()
                    .for_each(|one| cause.clone_into(&mut one.message));
                long.message.clone_from(&text);
                long.r#ref = Some(ObjectRef {
                    kind: text.clone(),
                    namespace: text.clone(),
                    name: text.clone(),
                });
                let status = with_detail(Code::InvalidArgument, long);
                let sent = detail(&status).unwrap();
                assert!(sent.message.ends_with('…') && sent.message == status.message());
                assert_eq!(sent.causes.len() + sent.causes_omitted as usize, causes);
                assert_eq!(sent.causes.is_empty(), causes == 0);
                assert!(
                    size_on_the_wire(status) <= 8192,
                    "{:?}, {causes} causes",
                    text.chars().next()
                );
            }
        }
    }
}
