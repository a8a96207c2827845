//! A running netd: its process, and the socket for orders and reports.

use std::{
    io,
    os::{fd::OwnedFd, unix::net::UnixStream as StdStream},
    path::Path,
    process::Stdio,
    time::Duration,
};

use skep_net_daemon::Report;
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines},
    net::{
        UnixStream,
        unix::{OwnedReadHalf, OwnedWriteHalf},
    },
    process::{Child, ChildStderr, Command},
    sync::mpsc,
    task::JoinSet,
    time::timeout,
};

/// A process that does not read an order within this time hangs.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);

/// A process goes on when this is dropped; a task does not.
pub(super) struct Running {
    child: Option<Child>,
    reports: Lines<BufReader<OwnedReadHalf>>,
    /// Each ends with the reason why netd is of no use any more.
    tasks: JoinSet<String>,
}

impl Running {
    /// Starts `program`, or else a task of this process, and returns the queue of its orders too.
    pub(super) fn start(
        program: Option<&Path>,
        directory: &Path,
    ) -> io::Result<(Self, mpsc::UnboundedSender<Vec<u8>>)> {
        // `skep reset` finds it by this path.
        let directory = directory.canonicalize()?;
        let (ours, theirs) = StdStream::pair()?;
        ours.set_nonblocking(true)?;
        theirs.set_nonblocking(true)?;
        let (input, output) = UnixStream::from_std(ours)?.into_split();
        let (orders, queue) = mpsc::unbounded_channel();
        let mut running = Self {
            child: None,
            reports: BufReader::new(input).lines(),
            tasks: JoinSet::new(),
        };
        running.tasks.spawn(write(output, queue));
        match program {
            Some(program) => running.spawn(program, &directory, theirs)?,
            None => {
                let served = skep_net_daemon::run(directory, UnixStream::from_std(theirs)?);
                running
                    .tasks
                    .spawn(async { format!("has ended: {:?}", served.await) });
            }
        }
        Ok((running, orders))
    }

    fn spawn(&mut self, program: &Path, directory: &Path, socket: StdStream) -> io::Result<()> {
        let mut child = Command::new(program)
            .arg0("skep")
            .args(["netd", "--socket"])
            .arg(skep_net_daemon::socket(directory))
            .stdin(OwnedFd::from(socket))
            // With the agent's own, whoever reads them would wait for their end as long as pods run.
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            // Ctrl-C reaches the whole group of the agent.
            .process_group(0)
            .spawn()?;
        tokio::spawn(log(child.stderr.take()));
        self.child = Some(child);
        Ok(())
    }

    /// The next report, or how netd has failed. Cancel-safe until it fails.
    pub(super) async fn next(&mut self) -> Result<Report, String> {
        let how = tokio::select! {
            biased;
            line = self.reports.next_line() => match line {
                Ok(Some(line)) => match serde_json::from_str(&line) {
                    Ok(report) => return Ok(report),
                    Err(error) => format!("cannot be understood: {error}"),
                },
                _ => "has ended".to_owned(),
            },
            Some(how) = self.tasks.join_next() => how.unwrap_or_else(|error| error.to_string()),
        };
        Err(how)
    }

    /// Kills a failed process, and waits until it has freed its ports.
    pub(super) async fn kill(self) {
        if let Some(mut child) = self.child {
            drop(child.kill().await);
        }
    }
}

async fn write(mut output: OwnedWriteHalf, mut orders: mpsc::UnboundedReceiver<Vec<u8>>) -> String {
    let mut batch = Vec::new();
    while orders.recv_many(&mut batch, 64).await > 0 {
        match timeout(
            WRITE_TIMEOUT,
            output.write_all(&std::mem::take(&mut batch).concat()),
        )
        .await
        {
            Ok(Ok(())) => {}
            Ok(Err(_)) => break,
            Err(_) => return "does not read its orders".to_owned(),
        }
    }
    "has ended".to_owned()
}

async fn log(output: Option<ChildStderr>) {
    let Some(output) = output else { return };
    let mut lines = BufReader::new(output).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        tracing::warn!("skep netd: {line}");
    }
}
