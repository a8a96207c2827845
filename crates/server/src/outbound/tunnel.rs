//! Connections to pods, through the tunnel of `skep port-forward`: a server needs no route to the pod network.

use std::{future::ready, io, sync::Arc};

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use rand::seq::SliceRandom;
use skep_api::{ObjectKey, Pod};
use skep_controllers::ready_pods;
use skep_http::Connection;
use skep_proto::{ExecInput, PortForwardStart, exec_input::Input, exec_output::Output};
use skep_server_rest::Destination;
use tokio_util::io::{ReaderStream, StreamReader};
use tonic::Status;

use crate::streams::{self, Streams};

const BUFFER_BYTES: usize = 16 * 1024;

/// The most pods of a Service that are tried for one connection.
const PODS_TRIED_MAX: usize = 3;

/// The addresses in a pod's network that a connection may go to.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Addresses {
    Any,
    /// Not loopback, which is the node's own for a pod on the node's network.
    Own,
}

/// A connection for a client of the subresource `proxy`, who reaches only what other pods could.
pub(crate) async fn for_proxy(
    streams: &Arc<Streams>,
    destination: Destination,
) -> Result<Connection, String> {
    match destination {
        Destination::Service(service, port) => to_service(streams, &service, port, Addresses::Own).await,
        Destination::Pod(pod, port) => open(streams, &pod, port, Addresses::Own)
            .await
            .map_err(|status| status.message().to_owned()),
    }
}

/// Fails with `FailedPrecondition` if the pod refuses the connection.
pub(crate) async fn to_pod(streams: &Arc<Streams>, pod: &ObjectKey, port: u16) -> Result<Connection, Status> {
    open(streams, pod, port, Addresses::Any).await
}

async fn open(
    streams: &Arc<Streams>,
    pod: &ObjectKey,
    port: u16,
    addresses: Addresses,
) -> Result<Connection, Status> {
    let without_loopback = addresses == Addresses::Own;
    let start = Input::PortForward(PortForwardStart {
        namespace: pod.namespace.clone(),
        pod: pod.name.clone(),
        port: port.into(),
        without_loopback,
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
    let first = outputs
        .try_next()
        .await?
        .ok_or_else(|| Status::unavailable("the agent broke off"))?;
    if without_loopback && !matches!(first.output, Some(Output::Opened(opened)) if opened.without_loopback) {
        return Err(Status::unimplemented(
            "the pod's node, or its server, is too old for this request: upgrade skep there",
        ));
    }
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
    addresses: Addresses,
) -> Result<Connection, String> {
    let mut pods = ready_pods(&streams.replica.view(), service, port)?;
    pods.shuffle(&mut rand::rng());
    to_first(streams, service, pods, addresses).await
}

/// Every server chooses the same pod, and further pods do not change the choice.
pub(super) async fn to_oldest_pod(
    streams: &Arc<Streams>,
    service: &ObjectKey,
    port: u16,
) -> Result<Connection, String> {
    let state = streams.replica.view();
    let mut pods = ready_pods(&state, service, port)?;
    pods.sort_by_cached_key(|(key, _)| {
        (
            state.get::<Pod>(key).map(|pod| pod.metadata.creation_timestamp),
            key.clone(),
        )
    });
    drop(state);
    to_first(streams, service, pods, Addresses::Any).await
}

/// To the first of a Service's pods that accepts.
async fn to_first(
    streams: &Arc<Streams>,
    service: &ObjectKey,
    mut pods: Vec<(ObjectKey, u16)>,
    addresses: Addresses,
) -> Result<Connection, String> {
    pods.truncate(PODS_TRIED_MAX);
    let mut why = format!("service {service} has no ready pod");
    for (pod, port) in pods {
        match open(streams, &pod, port, addresses).await {
            Ok(connection) => return Ok(connection),
            Err(status) => why = format!("pod {pod}: {}", status.message()),
        }
    }
    Err(why)
}
