//! Port-forward over SPDY: for each TCP connection, the client opens an error stream and a data stream with one `requestID`.

use std::collections::BTreeMap;

use futures::StreamExt;
use tokio_util::task::AbortOnDropHandle;

use super::{
    frame::{self, Frame},
    session::{Sender, Session},
};
use crate::streams::{
    options,
    pod::{Ports, Received, Stdin},
    transport::Transport,
};

/// The most connections of a session: as many as an agent has tunnels.
const CONNECTIONS_MAX: usize = 256;

struct Forwarder {
    session: Session,
    ports: Ports,
    /// Error streams by request id, until their data stream is opened.
    unpaired: BTreeMap<String, u32>,
    /// By data stream.
    connections: BTreeMap<u32, Connection>,
}

struct Connection {
    stdin: Stdin,
    error_stream: u32,
    task: AbortOnDropHandle<()>,
}

pub(in crate::streams) async fn forward(transport: Transport, ports: Ports) {
    let session = Session::new(transport);
    let sender = session.sender.clone();
    let forwarder = Forwarder {
        session,
        ports,
        unpaired: BTreeMap::new(),
        connections: BTreeMap::new(),
    };
    tokio::select! {
        () = forwarder.run() => {}
        () = sender.keep_alive() => {}
    }
}

impl Forwarder {
    async fn run(mut self) {
        while let Some(frame) = self.session.next().await {
            match frame {
                Frame::Open(id, headers) => {
                    if self.open(id, &headers).await.is_none() {
                        self.session.sender.send(frame::refuse(id)).await;
                    }
                }
                Frame::Data(id, data, is_last) => {
                    let Some(Connection { stdin, .. }) = self.connections.get(&id) else {
                        continue;
                    };
                    stdin.write(&data).await;
                    if is_last {
                        stdin.close().await;
                    }
                }
                Frame::Reset(id) => self.reset(id).await,
                Frame::Ping(_) => {}
            }
        }
    }

    /// `None` if the stream is to be refused.
    async fn open(&mut self, id: u32, headers: &BTreeMap<String, String>) -> Option<()> {
        self.connections
            .retain(|_, connection| !connection.task.is_finished());
        let request = headers.get("requestid")?;
        let port = options::port(headers.get("port")?).ok()?;
        match headers.get("streamtype")?.as_str() {
            "error" if self.unpaired.len() + self.connections.len() < CONNECTIONS_MAX => {
                self.unpaired.insert(request.clone(), id);
                self.session.accept(id).await;
            }
            "data" => {
                let error_stream = self.unpaired.remove(request)?;
                self.session.accept(id).await;
                let (stdin, received) = self.ports.open(port);
                let task = tokio::spawn(send_received(
                    received,
                    id,
                    error_stream,
                    self.session.sender.clone(),
                ));
                self.connections.insert(
                    id,
                    Connection {
                        stdin,
                        error_stream,
                        task: AbortOnDropHandle::new(task),
                    },
                );
            }
            _ => return None,
        }
        Some(())
    }

    async fn reset(&mut self, id: u32) {
        self.unpaired.retain(|_, error_stream| *error_stream != id);
        if let Some(connection) = self
            .connections
            .remove(&id)
            .filter(|connection| !connection.task.is_finished())
        {
            // The client keeps its local socket until the error stream ends.
            self.session
                .sender
                .send(frame::finish(connection.error_stream))
                .await;
        }
    }
}

async fn send_received(mut received: Received, data_stream: u32, error_stream: u32, sender: Sender) {
    while let Some(next) = received.next().await {
        let frame = match next {
            Ok(data) => frame::data(data_stream, &data),
            Err(status) => frame::data(error_stream, status.message().as_bytes()),
        };
        sender.send(frame).await;
    }
    sender.send(frame::finish(data_stream)).await;
    sender.send(frame::finish(error_stream)).await;
}
