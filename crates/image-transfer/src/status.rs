//! Carries the registry's errors through gRPC.

use std::{fmt::Display, str::FromStr, time::Duration};

use skep_image_registry::{Error, Result};
use skep_proto::BlobReply;
use tonic::{Code, Response, Status};

/// Long enough for the largest message on a thin link; keep-alives detect dead connections sooner.
const CALL_TIMEOUT: Duration = Duration::from_secs(180);

pub(crate) fn to_status(error: Error) -> Status {
    match error {
        Error::NotFound(why) => Status::not_found(why),
        Error::Denied(why) => Status::permission_denied(why),
        Error::Unavailable(why) => Status::unavailable(why),
        Error::Invalid(why) => Status::invalid_argument(why),
        Error::Corrupt(why) => Status::data_loss(why),
        Error::Disk(why) => Status::resource_exhausted(why),
    }
}

fn to_error(code: Code, why: String) -> Error {
    match code {
        Code::NotFound => Error::NotFound(why),
        Code::PermissionDenied | Code::Unauthenticated => Error::Denied(why),
        Code::InvalidArgument | Code::FailedPrecondition => Error::Invalid(why),
        Code::Unimplemented => {
            Error::Invalid("the server has no registry yet: upgrade skep there".to_owned())
        }
        Code::DataLoss => Error::Corrupt(why),
        Code::ResourceExhausted => Error::Disk(why),
        _ => Error::Unavailable(why),
    }
}

/// Awaits a call, with a timeout.
pub(crate) async fn await_response<T>(call: impl Future<Output = Result<Response<T>, Status>>) -> Result<T> {
    match tokio::time::timeout(CALL_TIMEOUT, call).await {
        Ok(Ok(response)) => Ok(response.into_inner()),
        Ok(Err(status)) => Err(to_error(status.code(), status.message().to_owned())),
        Err(_) => Err(Error::Unavailable(format!("no answer within {CALL_TIMEOUT:?}"))),
    }
}

pub(crate) fn to_reply(error: Error) -> BlobReply {
    let status = to_status(error);
    BlobReply {
        code: status.code().into(),
        error: status.message().to_owned(),
        ..BlobReply::default()
    }
}

pub(crate) fn from_reply(node: &str, reply: BlobReply) -> Result<BlobReply> {
    match Code::from(reply.code) {
        Code::Ok => Ok(reply),
        code => Err(to_error(code, format!("node {node}: {}", reply.error))),
    }
}

/// Parses a digest or reference in a message.
pub(crate) fn parse<T: FromStr<Err: Display>>(text: &str) -> Result<T> {
    text.parse()
        .map_err(|error| Error::Invalid(format!("`{:.300}`: {error}", text.escape_debug().to_string())))
}
