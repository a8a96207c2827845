//! Kubernetes' WebSocket protocols: the first byte of each message is the number of its channel.

use std::time::Duration;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;
use futures::{StreamExt, future::join_all};
use tokio::{sync::mpsc, time::sleep};

use super::{
    pod::{CHUNK_BYTES, Command, CommandOutput, Event, Ports, Received},
    transport::Transport,
};

const STDIN: u8 = 0;
const STDOUT: u8 = 1;
const STDERR: u8 = 2;
const ERROR: u8 = 3;
const RESIZE: u8 = 4;
/// From version 5: closes the channel in the next byte.
const CLOSE: u8 = 255;

/// How long a pod may go on with its input after the client has left. Ansible leaves as soon as it has sent an archive, when
/// a busy node may not even have started `tar`.
const DRAIN: Duration = Duration::from_secs(300);

/// How long a forwarded connection may go on after the client has left.
const PORT_DRAIN: Duration = Duration::from_secs(30);

/// A variant of the protocol.
#[derive(Clone, Copy, Debug)]
pub(super) struct Dialect {
    /// From 4, the error channel carries a `Status` instead of text.
    pub(super) version: u8,
    /// Messages are text: the channel as a digit, the data in base64.
    pub(super) base64: bool,
}

impl Dialect {
    fn decode(self, message: &Bytes) -> Option<(u8, Bytes)> {
        let (channel, data) = message.split_first()?;
        if self.base64 {
            Some((channel.checked_sub(b'0')?, STANDARD.decode(data).ok()?.into()))
        } else {
            Some((*channel, message.slice(1..)))
        }
    }
}

struct Sender {
    outgoing: mpsc::Sender<Bytes>,
    dialect: Dialect,
}

impl Sender {
    /// Discards the data if the client has left.
    async fn send(&self, channel: u8, data: &[u8]) {
        let message = if self.dialect.base64 {
            [&[b'0' + channel], STANDARD.encode(data).as_bytes()].concat()
        } else {
            [&[channel], data].concat()
        };
        drop(self.outgoing.send(message.into()).await);
    }

    async fn send_data(&self, channel: u8, data: &[u8]) {
        for chunk in data.chunks(CHUNK_BYTES) {
            self.send(channel, chunk).await;
        }
    }

    /// Runs both directions until the output ends, or `drain` after the client has left.
    async fn relay(&self, input: impl Future<Output = ()>, output: impl Future, drain: Duration) {
        tokio::select! {
            _ = output => {}
            () = async { input.await; std::future::pending().await } => {}
            () = async { self.outgoing.closed().await; sleep(drain).await } => {}
        }
    }
}

pub(super) async fn exec(transport: Transport, dialect: Dialect, command: Command) {
    let Transport {
        mut incoming,
        outgoing,
    } = transport;
    let Command { stdin, output } = command;
    let sender = Sender { outgoing, dialect };
    let drains = output.stdio.stdin && !output.stdio.tty;
    let input = async {
        while let Some(message) = incoming.recv().await {
            match dialect.decode(&message) {
                Some((STDIN, data)) => stdin.write(&data).await,
                Some((RESIZE, data)) => stdin.resize(&data).await,
                Some((CLOSE, data)) if *data == [STDIN] => stdin.close().await,
                _ => {}
            }
        }
        if drains {
            stdin.close().await;
        }
    };
    sender
        .relay(
            input,
            send_output(&sender, output),
            if drains { DRAIN } else { Duration::ZERO },
        )
        .await;
}

async fn send_output(sender: &Sender, mut output: CommandOutput) {
    // Web terminals wait for a first message.
    if output.stdio.stdout {
        sender.send(STDOUT, &[]).await;
    }
    let status = loop {
        match output.next().await {
            Event::Stdout(data) => sender.send_data(STDOUT, &data).await,
            Event::Stderr(data) => sender.send_data(STDERR, &data).await,
            Event::End(status) => break status,
        }
    };
    if sender.dialect.version >= 4 {
        sender.send(ERROR, status.to_string().as_bytes()).await;
    } else if let Some(message) = status["message"].as_str() {
        sender.send(ERROR, message.as_bytes()).await;
    }
}

/// One connection to each port, with a data channel and an error channel. Both begin with the port's number.
pub(super) async fn forward(transport: Transport, dialect: Dialect, ports: Ports, numbers: Vec<u16>) {
    let Transport {
        mut incoming,
        outgoing,
    } = transport;
    let sender = Sender { outgoing, dialect };
    let mut stdins = Vec::new();
    let mut outputs = Vec::new();
    for (port, channel) in numbers.into_iter().zip((0..).step_by(2)) {
        sender.send(channel, &port.to_le_bytes()).await;
        sender.send(channel + 1, &port.to_le_bytes()).await;
        let (stdin, received) = ports.open(port);
        stdins.push(stdin);
        outputs.push(send_received(&sender, channel, received));
    }
    let input = async {
        while let Some(message) = incoming.recv().await {
            if let Some((channel, data)) = dialect
                .decode(&message)
                .filter(|(channel, _)| channel.is_multiple_of(2))
                && let Some(stdin) = stdins.get(usize::from(channel / 2))
            {
                stdin.write(&data).await;
            }
        }
        for stdin in &stdins {
            stdin.close().await;
        }
    };
    sender.relay(input, join_all(outputs), PORT_DRAIN).await;
}

async fn send_received(sender: &Sender, channel: u8, mut received: Received) {
    while let Some(next) = received.next().await {
        match next {
            Ok(data) => sender.send_data(channel, &data).await,
            Err(status) => sender.send(channel + 1, status.message().as_bytes()).await,
        }
    }
}
