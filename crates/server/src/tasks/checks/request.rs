//! One HTTP request to a pod, through the tunnel of `skep port-forward`. The server itself connects to nothing, and redirects are
//! not followed, so a manifest cannot borrow its place in the network.

use std::{error::Error, sync::Arc, time::Duration};

use bytes::Bytes;
use http::{
    Request,
    header::{HOST, USER_AGENT},
};
use skep_controllers::checks::{CheckResponse, PodRequest};
use skep_http::Connection;
use tokio::time::timeout;
use tonic::Code;

use crate::{outbound, streams::Streams};

/// Timeout of the connection, and then of the response.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The part of a body that is read.
const BODY_BYTES_MAX: usize = 1 << 20;

type AnyError = Box<dyn Error + Send + Sync>;

pub(super) async fn send(streams: &Arc<Streams>, request: &PodRequest) -> CheckResponse {
    let late = || format!("no answer within {} s", TIMEOUT.as_secs());
    let connection = match timeout(TIMEOUT, outbound::to_pod(streams, &request.pod, request.port)).await {
        Ok(Ok(connection)) => connection,
        Ok(Err(status)) if status.code() == Code::FailedPrecondition => {
            return CheckResponse::Broken(status.message().to_owned());
        }
        Ok(Err(status)) => return CheckResponse::Unreachable(status.message().to_owned()),
        Err(_) => return CheckResponse::Unreachable(late()),
    };
    match timeout(TIMEOUT, get(connection, request)).await {
        Ok(Ok(answer)) => answer,
        Ok(Err(error)) => CheckResponse::Broken(error.to_string()),
        Err(_) => CheckResponse::Broken(late()),
    }
}

async fn get(connection: Connection, request: &PodRequest) -> Result<CheckResponse, AnyError> {
    let mut target = request.path.clone();
    if let Some(query) = &request.query {
        target.push_str("?query=");
        target.extend(form_urlencoded::byte_serialize(query.as_bytes()));
    }
    let request = Request::get(target)
        .header(HOST, format!("localhost:{}", request.port))
        .header(USER_AGENT, "skep-rollout")
        .body(Bytes::new())?;
    let response = skep_http::exchange(connection, request, BODY_BYTES_MAX).await?;
    Ok(CheckResponse::Response(
        response.status().as_u16(),
        response.into_body().into(),
    ))
}

#[cfg(test)]
mod tests {
    use skep_api::ObjectKey;
    use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};

    use super::*;

    #[tokio::test]
    async fn a_query_stays_text_and_an_endless_redirect_is_cut_off() {
        let (ours, theirs) = tokio::io::duplex(4096);
        let request = PodRequest {
            pod: ObjectKey::new("default", "metrics"),
            port: 9090,
            path: "/q".to_owned(),
            query: Some("a + b&c=#\r\n".to_owned()),
        };
        let pod = async {
            let mut theirs = BufReader::new(theirs);
            let mut line = String::new();
            theirs.read_line(&mut line).await.unwrap();
            theirs
                .write_all(b"HTTP/1.1 302 Found\r\nLocation: /other\r\n\r\n")
                .await
                .unwrap();
            while theirs.write_all(&[b'x'; 1000]).await.is_ok() {}
            line
        };
        let (answer, line) = tokio::join!(get(Box::new(ours), &request), pod);
        assert_eq!(line, "GET /q?query=a+%2B+b%26c%3D%23%0D%0A HTTP/1.1\r\n");
        assert!(matches!(answer, Ok(CheckResponse::Response(302, body)) if body.len() == BODY_BYTES_MAX));
    }
}
