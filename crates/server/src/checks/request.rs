//! One HTTP request to a pod, through the tunnel of `skep port-forward`. The server itself connects to nothing, and redirects are
//! not followed, so a manifest cannot borrow its place in the network.

use std::{error::Error, future::ready, io, sync::Arc, time::Duration};

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use http::{
    Request,
    header::{HOST, USER_AGENT},
};
use http_body_util::{BodyExt, Empty};
use hyper_util::rt::TokioIo;
use skep_api::proto::{ExecInput, PortForwardStart, exec_input::Input, exec_output::Output};
use skep_controllers::checks::{Answer, PodRequest};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    time::timeout,
};
use tokio_util::io::{ReaderStream, StreamReader};
use tonic::{Code, Status};

use crate::{core::Core, streams};

/// Timeout of the connection, and then of the response.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The part of a body that is read.
const BODY_BYTES_MAX: usize = 1 << 20;

const BUFFER_BYTES: usize = 4096;

type AnyError = Box<dyn Error + Send + Sync>;

pub(super) async fn send(core: &Arc<Core>, request: &PodRequest) -> Answer {
    let late = || format!("no answer within {} s", TIMEOUT.as_secs());
    let connection = match timeout(TIMEOUT, connect(core, request)).await {
        Ok(Ok(connection)) => connection,
        Ok(Err(status)) if status.code() == Code::FailedPrecondition => {
            return Answer::Broken(status.message().to_owned());
        }
        Ok(Err(status)) => return Answer::Unreachable(status.message().to_owned()),
        Err(_) => return Answer::Unreachable(late()),
    };
    match timeout(TIMEOUT, get(connection, request)).await {
        Ok(Ok(answer)) => answer,
        Ok(Err(error)) => Answer::Broken(error.to_string()),
        Err(_) => Answer::Broken(late()),
    }
}

async fn connect(
    core: &Arc<Core>,
    request: &PodRequest,
) -> Result<impl AsyncRead + AsyncWrite + Unpin + use<>, Status> {
    let start = Input::PortForward(PortForwardStart {
        namespace: request.pod.namespace.clone(),
        pod: request.pod.name.clone(),
        port: request.port.into(),
    });
    let (writer, written) = tokio::io::duplex(BUFFER_BYTES);
    let data = ReaderStream::new(written)
        .map_ok(|bytes| Input::Stdin(bytes.into()))
        .map_err(Status::from);
    let inputs = stream::iter([Ok(start)])
        .chain(data)
        .map_ok(|input| ExecInput { input: Some(input) });
    let mut outputs = streams::exec(core, inputs.boxed()).await?;
    // The first answer says that the connection is open, or why not.
    outputs
        .try_next()
        .await?
        .ok_or_else(|| Status::unavailable("the agent broke off"))?;
    let received = outputs.scan((), |(), output| {
        ready(match output.map(|output| output.output) {
            Ok(Some(Output::Stdout(data))) => Some(Ok(Bytes::from(data))),
            Ok(_) => None,
            Err(status) => Some(Err(io::Error::other(status))),
        })
    });
    Ok(tokio::io::join(StreamReader::new(received), writer))
}

async fn get(
    connection: impl AsyncRead + AsyncWrite + Unpin,
    request: &PodRequest,
) -> Result<Answer, AnyError> {
    let mut target = request.path.clone();
    if let Some(query) = &request.query {
        target.push_str("?query=");
        target.extend(form_urlencoded::byte_serialize(query.as_bytes()));
    }
    let request = Request::get(target)
        .header(HOST, format!("localhost:{}", request.port))
        .header(USER_AGENT, "skep-rollout")
        .body(Empty::<Bytes>::new())?;
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(connection)).await?;
    let answer = async {
        let mut response = sender.send_request(request).await?;
        let mut body = Vec::new();
        while body.len() < BODY_BYTES_MAX
            && let Some(frame) = response.frame().await
        {
            body.extend_from_slice(&frame?.into_data().unwrap_or_default());
        }
        body.truncate(BODY_BYTES_MAX);
        Ok(Answer::Response(response.status().as_u16(), body))
    };
    // An error of the connection reaches the response as well, unless that is complete.
    let driver = async move {
        drop(connection.await);
        std::future::pending().await
    };
    tokio::select! {
        answer = answer => answer,
        never = driver => never,
    }
}

#[cfg(test)]
mod tests {
    use skep_api::ObjectKey;
    use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};

    use super::*;

    #[tokio::test]
    async fn a_query_stays_text_and_an_endless_redirect_is_cut_off() {
        let (ours, theirs) = tokio::io::duplex(BUFFER_BYTES);
        let request = PodRequest {
            pod: ObjectKey::new("default", "metrics"),
            port: 9090,
            path: "/q".to_owned(),
            query: Some("a + b&c=#\r\n".to_owned()),
        };
        let pod = async {
            let (mut theirs, mut line) = (BufReader::new(theirs), String::new());
            theirs.read_line(&mut line).await.unwrap();
            theirs
                .write_all(b"HTTP/1.1 302 Found\r\nLocation: /other\r\n\r\n")
                .await
                .unwrap();
            while theirs.write_all(&[b'x'; 1000]).await.is_ok() {}
            line
        };
        let (answer, line) = tokio::join!(get(ours, &request), pod);
        assert_eq!(line, "GET /q?query=a+%2B+b%26c%3D%23%0D%0A HTTP/1.1\r\n");
        assert!(matches!(answer, Ok(Answer::Response(302, body)) if body.len() == BODY_BYTES_MAX));
    }
}
