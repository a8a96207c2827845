//! Exec and attach over SPDY: the client opens one stream for each standard stream, for errors and for resizes.

use std::{collections::BTreeMap, time::Duration};

use tokio::time::timeout;

use super::{
    frame::{self, Frame},
    session::{Sender, Session},
};
use crate::streams::{
    options::Stdio,
    pod::{Command, CommandOutput, Event, Stdin},
    transport::Transport,
};

/// How long a client may take to open its streams.
const OPEN_WITHIN: Duration = Duration::from_secs(30);

/// Ids by the header `streamType`.
type Streams = BTreeMap<String, u32>;

pub(in crate::streams) async fn exec(transport: Transport, Command { stdin, output }: Command) {
    let mut session = Session::new(transport);
    let Ok(Some(streams)) = timeout(OPEN_WITHIN, accept(&mut session, output.stdio, &stdin)).await else {
        return;
    };
    let sender = session.sender.clone();
    let input = async {
        while let Some(frame) = session.next().await {
            deliver(frame, &streams, &stdin, &sender).await;
        }
    };
    tokio::select! {
        () = send_output(output, &streams, &sender) => {}
        () = input => {}
        () = sender.keep_alive() => {}
    }
}

async fn accept(session: &mut Session, stdio: Stdio, stdin: &Stdin) -> Option<Streams> {
    let mut missing = BTreeMap::from([
        ("error", true),
        ("stdin", stdio.stdin),
        ("stdout", stdio.stdout),
        ("stderr", stdio.stderr),
        ("resize", stdio.tty),
    ]);
    let mut streams = Streams::new();
    while missing.values().any(|is_needed| *is_needed) {
        let frame = session.next().await?;
        if let Frame::Open(id, headers) = &frame
            && let Some(name) = headers.get("streamtype")
            && missing.remove(name.as_str()).is_some()
        {
            streams.insert(name.clone(), *id);
            session.accept(*id).await;
        } else {
            deliver(frame, &streams, stdin, &session.sender).await;
        }
    }
    Some(streams)
}

async fn deliver(frame: Frame, streams: &Streams, stdin: &Stdin, sender: &Sender) {
    let is = |name: &str, id| streams.get(name) == Some(&id);
    match frame {
        Frame::Data(id, data, is_last) if is("stdin", id) => {
            stdin.write(&data).await;
            if is_last {
                stdin.close().await;
            }
        }
        Frame::Data(id, data, _) if is("resize", id) => stdin.resize(&data).await,
        Frame::Open(id, _) => sender.send(frame::refuse(id)).await,
        _ => {}
    }
}

async fn send_output(mut output: CommandOutput, streams: &Streams, sender: &Sender) {
    let status = loop {
        match output.next().await {
            Event::Stdout(data) => sender.send(frame::data(streams["stdout"], &data)).await,
            Event::Stderr(data) => sender.send(frame::data(streams["stderr"], &data)).await,
            Event::End(status) => break status,
        }
    };
    sender
        .send(frame::data(streams["error"], status.to_string().as_bytes()))
        .await;
    for id in streams.values() {
        sender.send(frame::finish(*id)).await;
    }
}
