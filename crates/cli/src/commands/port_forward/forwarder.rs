//! Forwards connections to the current pod, and finds another pod when that one fails.

use std::{cell::RefCell, rc::Rc, time::Duration};

use anyhow::bail;
use skep_api::IntOrString;
use skep_client::{
    Context, ResourceId,
    stream::{PodStream, next},
};
use skep_proto::{PortForwardStart, exec_input::Input, exec_output::Output};
use tokio::{
    io::AsyncWriteExt,
    net::TcpStream,
    time::{Instant, sleep},
};
use tonic::{Code, Status};

use super::backend::Backend;
use crate::{commands::exec::session::pass_stdin, failures::report};

const RETRY_PAUSE: Duration = Duration::from_millis(500);

pub(super) struct Forwarder<'a> {
    ctx: &'a Context,
    id: ResourceId,
    /// How long a connection waits for a running pod.
    timeout: Duration,
    backend: RefCell<Rc<Backend>>,
}

impl<'a> Forwarder<'a> {
    /// Waits until the object has a running pod.
    pub(super) async fn new(ctx: &'a Context, id: ResourceId, timeout: Duration) -> anyhow::Result<Self> {
        let since = Instant::now();
        let mut found = Backend::find(ctx, &id).await?;
        if found.is_none() {
            eprintln!("Waiting for a running pod of {id}");
        }
        while found.is_none() && since.elapsed() < timeout {
            sleep(RETRY_PAUSE).await;
            found = Backend::find(ctx, &id).await?;
        }
        let Some(backend) = found else {
            bail!("no pod is running: `skep describe {id}` says why")
        };
        Ok(Self {
            ctx,
            id,
            timeout,
            backend: RefCell::new(Rc::new(backend)),
        })
    }

    pub(super) fn backend(&self) -> Rc<Backend> {
        Rc::clone(&self.backend.borrow())
    }

    /// Forwards a connection. Its failure is printed, and returned only if every other connection would fail as well.
    pub(super) async fn serve(&self, socket: TcpStream, remote: &IntOrString) -> anyhow::Result<()> {
        let forwarded = async { transfer(socket, self.connect(remote).await?).await };
        match forwarded.await {
            Err(error) if is_fatal(&error) => return Err(error),
            Err(error) => report(&error),
            Ok(()) => {}
        }
        Ok(())
    }

    /// Waits out restarts of pods, agents and servers; a running pod's refusal is final.
    async fn connect(&self, remote: &IntOrString) -> anyhow::Result<PodStream> {
        let since = Instant::now();
        loop {
            let tried = self.backend();
            let error = match self.open(&tried, remote).await {
                Err(error) if !is_fatal(&error) => error,
                result => return result,
            };
            self.find_again().await;
            if self.backend().pod.metadata.uid != tried.pod.metadata.uid {
                continue;
            }
            if matches!(code(&error), None | Some(Code::FailedPrecondition))
                || since.elapsed() >= self.timeout
            {
                return Err(error);
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    async fn open(&self, backend: &Backend, remote: &IntOrString) -> anyhow::Result<PodStream> {
        let start = PortForwardStart {
            namespace: self.id.namespace.clone(),
            pod: backend.pod.metadata.name.clone(),
            port: backend.ports(remote)?.of_pod.into(),
            without_loopback: false,
        };
        Ok(PodStream::connect(self.ctx, Input::PortForward(start)).await?.0)
    }

    /// Keeps the current pod while no other one is found.
    async fn find_again(&self) {
        if let Ok(Some(found)) = Backend::find(self.ctx, &self.id).await {
            if found.pod.metadata.uid != self.backend().pod.metadata.uid {
                eprintln!("Now forwarding to pod/{}", found.pod.metadata.name);
            }
            self.backend.replace(Rc::new(found));
        }
    }
}

fn code(error: &anyhow::Error) -> Option<Code> {
    error.downcast_ref::<Status>().map(Status::code)
}

fn is_fatal(error: &anyhow::Error) -> bool {
    matches!(
        code(error),
        Some(Code::Unimplemented | Code::PermissionDenied | Code::Unauthenticated)
    )
}

/// Transfers both directions; each may be closed before the other.
async fn transfer(mut socket: TcpStream, mut stream: PodStream) -> anyhow::Result<()> {
    socket.set_nodelay(true)?;
    let (reader, mut writer) = socket.split();
    let upward = async {
        pass_stdin(reader, &stream.sender).await;
        std::future::pending().await
    };
    let downward = async {
        loop {
            let written = match next(&mut stream.answers).await? {
                Output::Stdout(data) => writer.write_all(&data).await,
                Output::StdoutClosed(_) => writer.shutdown().await,
                _ => return Ok(()),
            };
            // The local client has left, which is its right.
            if written.is_err() {
                return Ok(());
            }
        }
    };
    tokio::select! {
        result = downward => result,
        never = upward => never,
    }
}
