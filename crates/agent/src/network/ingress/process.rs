//! The proxy's process: facts go to its standard input, reports come from its standard output.

use std::{io, path::Path, process::Stdio, time::Duration};

use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use prost::Message;
use skep_agent_node::config::IngressConfig;
use skep_net_ingress::Report;
use skep_proto::NetworkFacts;
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines},
    process::{Child, ChildStdin, ChildStdout, Command},
    time::timeout,
};

use super::socket;

/// A proxy that does not read an update within this time hangs.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);

/// A running proxy. It goes on when this is dropped.
pub(super) struct Proxy {
    process: Child,
    facts: ChildStdin,
    reports: Lines<BufReader<ChildStdout>>,
}

/// An event of the proxy process.
pub(super) enum ProxyEvent {
    Report(Report),
    /// The proxy has not reported a check for too long.
    Hung,
    /// The proxy has exited, as described.
    Ended(String),
}

impl Proxy {
    /// Starts one, which takes over from another that serves for the agent of this directory.
    pub(super) fn start(config: &IngressConfig, ipv6: bool, directory: &Path) -> io::Result<Self> {
        // `skep reset` finds it by this path.
        let directory = directory.canonicalize()?;
        let mut process = Command::new(&config.program)
            .arg0("skep")
            .args(["ingress", "--http", &config.http.to_string()])
            .args(["--https", &config.https.to_string()])
            .args(ipv6.then_some("--ipv6"))
            .arg("--socket")
            .arg(socket(&directory))
            .arg("--access-log")
            .arg(directory.join("ingress.access.log"))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            // Ctrl-C reaches the whole group of the agent.
            .process_group(0)
            .spawn()?;
        let gone = || io::Error::other("it has no standard input and output");
        Ok(Self {
            facts: process.stdin.take().ok_or_else(gone)?,
            reports: BufReader::new(process.stdout.take().ok_or_else(gone)?).lines(),
            process,
        })
    }

    /// Sends facts to the proxy.
    ///
    /// # Errors
    /// Where it has ended or does not read: it is killed then.
    pub(super) async fn send(&mut self, facts: &NetworkFacts) -> io::Result<()> {
        let bytes = facts.encode_to_vec();
        let length = u32::try_from(bytes.len()).map_err(io::Error::other)?;
        let writing = async {
            self.facts.write_u32(length).await?;
            self.facts.write_all(&bytes).await
        };
        let written = timeout(WRITE_TIMEOUT, writing).await;
        let written = written.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
        if written.is_err() {
            self.kill();
        }
        written
    }

    /// The exit is reported like any other, once the ports are free.
    pub(super) fn kill(&mut self) {
        drop(self.process.start_kill());
    }

    /// The proxy's next event. Cancel safe.
    pub(super) async fn next(&mut self) -> ProxyEvent {
        while let Ok(Some(line)) = self.reports.next_line().await {
            match serde_json::from_str(&line) {
                Ok(report) => return ProxyEvent::Report(report),
                Err(error) => tracing::debug!(%error, line, "cannot decode a report of the ingress proxy"),
            }
        }
        match self.process.wait().await {
            Ok(status) => ProxyEvent::Ended(status.to_string()),
            Err(error) => ProxyEvent::Ended(error.to_string()),
        }
    }

    /// Signals the proxy to exit once it has answered all requests.
    pub(super) fn end(self) {
        let pid = self.process.id().and_then(|pid| i32::try_from(pid).ok());
        if let Some(pid) = pid {
            // The proxy may have exited by itself.
            let _ = kill(Pid::from_raw(pid), Signal::SIGTERM);
        }
    }
}
