//! Connections to pods, through the tunnel of `skep port-forward`: a server needs no route to the pod network.

use std::{future::ready, io, sync::Arc};

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use rand::seq::SliceRandom;
use skep_api::ObjectKey;
use skep_controllers::ready_pods;
use skep_http::Connection;
use skep_proto::{ExecInput, PortForwardStart, exec_input::Input, exec_output::Output};
use tokio_util::io::{ReaderStream, StreamReader};
use tonic::Status;

use crate::streams::{self, Streams};

const BUFFER_BYTES: usize = 16 * 1024;

/// The most pods of a Service that are tried for one connection.
const PODS_TRIED_MAX: usize = 3;

/// Fails with `FailedPrecondition` if the pod refuses the connection.
pub(crate) async fn to_pod(streams: &Arc<Streams>, pod: &ObjectKey, port: u16) -> Result<Connection, Status> {
    let start = Input::PortForward(PortForwardStart {
        namespace: pod.namespace.clone(),
        pod: pod.name.clone(),
        port: port.into(),
    });
    let (writer, written) = tokio::io::duplex(BUFFER_BYTES);
    let data = ReaderStream::with_capacity(written, BUFFER_BYTES)
        .map_ok(|bytes| Input::Stdin(bytes.into()))
        .map_err(Status::from);
    let inputs = stream::iter([Ok(start)])
        .chain(data)
        .map_ok(|input| ExecInput { input: Some(input) });
    let mut outputs = streams::exec(streams, inputs.boxed()).await?;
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
    Ok(Box::new(tokio::io::join(StreamReader::new(received), writer)))
}

pub(super) async fn to_service(
    streams: &Arc<Streams>,
    service: &ObjectKey,
    port: u16,
) -> Result<Connection, String> {
    let mut pods = ready_pods(&streams.replica.view(), service, port)?;
    pods.shuffle(&mut rand::rng());
    pods.truncate(PODS_TRIED_MAX);
    let mut why = format!("service {service} has no ready pod");
    for (pod, port) in pods {
        match to_pod(streams, &pod, port).await {
            Ok(connection) => return Ok(connection),
            Err(status) => why = format!("pod {pod}: {}", status.message()),
        }
    }
    Err(why)
}
