//! DNS over TCP, for answers that are too long for UDP.

use std::{sync::Arc, time::Duration};

use tokio::{
    net::{TcpListener, TcpStream},
    task::JoinSet,
    time::{sleep, timeout},
};
use tokio_util::sync::CancellationToken;

use crate::{
    framing::{read, write},
    responder::{Responder, Step, Transport},
};

/// Connections of one client.
const CONNECTIONS_MAX: usize = 16;

/// The idle timeout of a connection.
const IDLE: Duration = Duration::from_secs(10);

/// The pause after a failed `accept`, usually because of too many open files.
const AFTER_FAILURE: Duration = Duration::from_millis(100);

/// Accepts connections until `stop`, and returns after the last one.
pub(crate) async fn serve(responder: Arc<Responder>, listener: TcpListener, stop: CancellationToken) {
    let mut connections = JoinSet::new();
    loop {
        while connections.try_join_next().is_some() {}
        if connections.len() >= CONNECTIONS_MAX {
            connections.join_next().await;
        }
        let Some(accepted) = stop.run_until_cancelled(listener.accept()).await else {
            break;
        };
        match accepted {
            Ok((stream, _)) => {
                connections.spawn(serve_connection(responder.clone(), stream));
            }
            Err(_) => sleep(AFTER_FAILURE).await,
        }
    }
    connections.join_all().await;
}

async fn serve_connection(responder: Arc<Responder>, mut stream: TcpStream) {
    let mut answer = Vec::new();
    while let Ok(Ok(question)) = timeout(IDLE, read(&mut stream)).await {
        match responder.answer(&question, Transport::Tcp, &mut answer) {
            Step::Ignored => return,
            Step::Answered => {}
            Step::Forward(forward) => answer = responder.forward(forward).await,
        }
        if write(&mut stream, &answer).await.is_err() {
            return;
        }
    }
}
