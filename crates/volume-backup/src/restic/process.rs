//! One run of restic: collects its words, and ends it on request or when it makes no progress.

use std::{collections::BTreeMap, fs, io, process::Stdio, sync::Arc, time::Duration};

use tokio::{
    io::{AsyncRead, AsyncReadExt},
    process::{Child, Command},
    sync::watch,
    time::{Instant, sleep},
};

use super::{Error, access::Access, failed};

/// Longer than restic waits for a lock, or retries a request.
const STALL_MAX: Duration = Duration::from_mins(20);

/// Retries and keep-alives move fewer bytes than this between two samples.
const PROGRESS_BYTES: u64 = 8 << 10;
const SAMPLE_INTERVAL: Duration = Duration::from_secs(10);

const COMPLAINTS_BYTES_MAX: usize = 1 << 20;
const MESSAGE_BYTES_MAX: usize = 900;

/// Shared by the runs on one repository.
#[derive(Default)]
pub(super) struct Supervisor {
    /// The reason.
    aborted: watch::Sender<Option<String>>,
    /// The last progress of each running process, by its id.
    progress: watch::Sender<BTreeMap<u32, Instant>>,
}

/// Dropping it kills the process.
pub(super) struct Process {
    pub(super) child: Child,
    id: u32,
    subcommand: String,
    access: Arc<Access>,
    supervisor: Arc<Supervisor>,
}

impl Supervisor {
    pub(super) fn abort(&self, why: &str) {
        self.aborted.send_replace(Some(why.to_owned()));
    }

    pub(super) fn check_not_aborted(&self) -> Result<(), Error> {
        self.aborted
            .borrow()
            .clone()
            .map_or(Ok(()), |why| Err(Error::Aborted(why)))
    }

    pub(super) fn stalled_for(&self) -> Duration {
        self.progress
            .borrow()
            .values()
            .min()
            .map_or_default(Instant::elapsed)
    }

    async fn wait_for_abort(&self) -> String {
        let mut reason = self.aborted.subscribe();
        let why = reason.wait_for(Option::is_some).await;
        why.ok().and_then(|why| why.clone()).unwrap_or_default()
    }

    /// Returns once the process has stalled for too long. Without the kernel's accounting of I/O, it never does.
    async fn stall(&self, id: u32) {
        let mut since = Instant::now();
        let mut before = 0;
        while since.elapsed() < STALL_MAX {
            sleep(SAMPLE_INTERVAL).await;
            let bytes = moved_bytes(id);
            if bytes.is_none_or(|bytes| bytes >= before + PROGRESS_BYTES) {
                since = Instant::now();
            }
            before = bytes.unwrap_or(before);
            self.progress.send_modify(|all| {
                all.insert(id, since);
            });
        }
    }
}

impl Process {
    pub(super) fn spawn(
        mut command: Command,
        subcommand: &str,
        access: &Arc<Access>,
        supervisor: &Arc<Supervisor>,
    ) -> Result<Self, Error> {
        supervisor.check_not_aborted()?;
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true);
        let child = command.spawn().map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => Error::NotInstalled,
            _ => failed(subcommand, &error.to_string()),
        })?;
        Ok(Self {
            id: child.id().unwrap_or_default(),
            child,
            subcommand: subcommand.to_owned(),
            access: access.clone(),
            supervisor: supervisor.clone(),
        })
    }

    /// Its standard output, unless the caller has taken that. An error has restic's words, also after the timeout.
    pub(super) async fn output(mut self, timeout: Option<Duration>) -> Result<Vec<u8>, Error> {
        let mut output = Vec::new();
        let mut complaints = Vec::new();
        let read_output = collect(self.child.stdout.take(), &mut output, usize::MAX);
        let read_complaints = collect(self.child.stderr.take(), &mut complaints, COMPLAINTS_BYTES_MAX);
        let ended = async { tokio::try_join!(self.child.wait(), read_output, read_complaints) };
        let location = &self.access.location;
        let status = tokio::select! {
            ended = ended => ended.map_err(|error| failed(&self.subcommand, &error.to_string()))?.0,
            why = self.supervisor.wait_for_abort() => return Err(Error::Aborted(why)),
            () = sleep(timeout.unwrap_or(Duration::MAX)) => {
                let seconds = timeout.unwrap_or_default().as_secs();
                let why = format!("{location} could not be opened within {seconds} s. {}", self.words(&complaints));
                return Err(failed(&self.subcommand, why.trim_end()));
            }
            () = self.supervisor.stall(self.id) => {
                let minutes = STALL_MAX.as_secs() / 60;
                let why = format!("no data has moved to or from {location} for {minutes} minutes. {}", self.words(&complaints));
                self.supervisor.abort(why.trim_end());
                return Err(Error::Aborted(why.trim_end().to_owned()));
            }
        };
        match self.words(&complaints) {
            _ if status.success() => Ok(output),
            words if words.is_empty() => Err(failed(&self.subcommand, &status.to_string())),
            words => Err(failed(&self.subcommand, &words)),
        }
    }

    /// In one line. A long text keeps its start, which names the damage, and its end, which names the remedy.
    fn words(&self, complaints: &[u8]) -> String {
        // With --json, newer releases complain in JSON too.
        let plain = |line: &str| {
            let document = serde_json::from_str::<serde_json::Value>(line).unwrap_or_default();
            format!("{} ", document["message"].as_str().unwrap_or(line))
        };
        let text = self.access.redact(&String::from_iter(
            String::from_utf8_lossy(complaints).lines().map(plain),
        ));
        let words = text.split(|c: char| c.is_whitespace() || c.is_control());
        let line = Vec::from_iter(words.filter(|word| !word.is_empty())).join(" ");
        if line.len() <= MESSAGE_BYTES_MAX {
            return line;
        }
        let start = &line[..line.floor_char_boundary(MESSAGE_BYTES_MAX / 3)];
        let end = &line[line.ceil_char_boundary(line.len() - 2 * MESSAGE_BYTES_MAX / 3)..];
        format!("{start} ... {end}")
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.supervisor.progress.send_modify(|all| {
            all.remove(&self.id);
        });
    }
}

/// Beyond the limit, bytes go from the middle.
async fn collect(pipe: Option<impl AsyncRead + Unpin>, bytes: &mut Vec<u8>, limit: usize) -> io::Result<()> {
    let Some(mut pipe) = pipe else { return Ok(()) };
    while pipe.read_buf(bytes).await? > 0 {
        if bytes.len() > limit {
            bytes.drain(limit / 4..bytes.len() - limit / 4);
        }
    }
    Ok(())
}

/// The bytes that a process has read and written, on files, pipes and sockets.
fn moved_bytes(id: u32) -> Option<u64> {
    let text = fs::read_to_string(format!("/proc/{id}/io")).ok()?;
    let counts = text
        .lines()
        .filter_map(|line| line.strip_prefix("rchar: ").or(line.strip_prefix("wchar: ")));
    counts.map(|count| count.parse::<u64>().ok()).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::PASSWORD;

    /// A program that has complained, and then hangs. The clock is paused from then on.
    async fn hanging(supervisor: &Arc<Supervisor>) -> Process {
        let access = Access::new("/nas", |key| {
            (key == PASSWORD).then(|| "a long password".to_owned())
        });
        let mut command = Command::new("sh");
        command.args([
            "-c",
            "echo wrong signature for a long password >&2; echo; exec sleep 600",
        ]);
        let mut process = Process::spawn(command, "cat", &Arc::new(access.unwrap()), supervisor).unwrap();
        process.child.stdout.as_mut().unwrap().read_u8().await.unwrap();
        tokio::time::pause();
        process
    }

    #[tokio::test]
    async fn a_timeout_keeps_the_programs_words_without_the_credentials() {
        let output = hanging(&Arc::default())
            .await
            .output(Some(Duration::from_secs(60)))
            .await;
        assert_eq!(
            output.unwrap_err().to_string(),
            "restic cat failed: /nas could not be opened within 60 s. wrong signature for ***"
        );
    }

    #[tokio::test]
    async fn a_run_without_progress_is_reported_and_ends_all_work_on_its_repository() {
        let supervisor = Arc::default();
        let output = tokio::spawn(hanging(&supervisor).await.output(Some(2 * STALL_MAX)));
        sleep(STALL_MAX / 2).await;
        assert!(supervisor.stalled_for() > Duration::ZERO);
        let error = output.await.unwrap().unwrap_err();
        assert!(
            error.to_string().contains("for 20 minutes") && !error.may_be_damage(),
            "{error}"
        );
        supervisor.check_not_aborted().unwrap_err();
    }
}
