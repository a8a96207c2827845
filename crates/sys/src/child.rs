//! Runs a child process to its end, bounded in time and output.
//!
//! The child leads a process group of its own, so it cannot prompt on a terminal. If it is abandoned before it exits, at the timeout or
//! because the future is dropped, the whole group is killed.

use std::{
    io,
    pin::pin,
    process::{Output, Stdio},
    time::Duration,
};

use rustix::process::{Pid, Signal, kill_process_group};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWriteExt},
    process::{Child, ChildStdin, Command},
    time::timeout,
};

/// How long output is read after the exit of a child that may leave a daemon.
const LINGER: Duration = Duration::from_secs(1);

/// The streams and limits of a child.
#[derive(Clone, Copy, Default)]
pub struct Options<'a> {
    /// `None` for a caller that drops the future at a deadline of its own.
    pub timeout: Option<Duration>,
    /// Standard input.
    pub stdin: Input<'a>,
    /// Standard output.
    pub stdout: Capture,
    /// Standard error.
    pub stderr: Capture,
    /// True stops reading a second after the exit, as a daemon may hold the pipes for ever. Otherwise output is read to its end.
    pub may_leave_daemon: bool,
}

/// A child's standard input, which the child need not read.
#[derive(Clone, Copy, Default)]
pub enum Input<'a> {
    /// `/dev/null`.
    #[default]
    Null,
    /// These bytes, and then the end of the file.
    Bytes(&'a [u8]),
    /// These bytes in a pipe that stays open: the end of the file signals to the child that its parent has died.
    KeptOpen(&'a [u8]),
}

/// The part of an output that is kept.
#[derive(Clone, Copy, Debug, Default)]
pub enum Capture {
    /// Nothing: the output is `/dev/null`.
    #[default]
    Null,
    /// Nothing: the output is this process's own.
    Inherit,
    /// This many bytes from the start.
    Head(usize),
    /// This many bytes from the end.
    Tail(usize),
    /// Everything; more than this many bytes are [`Error::TooLong`].
    AtMost(usize),
}

/// Takes each piece of an output.
pub type Observer<'a> = dyn Fn(&[u8]) + Sync + 'a;

/// Why a child has no exit status.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The child cannot be started, read from or waited for.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The child was killed at [`Options::timeout`].
    #[error("it has not ended in time")]
    TimedOut,
    /// The child has exceeded [`Capture::AtMost`].
    #[error("its output is too long")]
    TooLong,
}

/// Kills the process group of a child that is abandoned before it exits.
struct Group(Child);

/// Runs a command, and returns its exit status with the captured output.
///
/// # Errors
/// If the child cannot be run, or exceeds a limit. An exit status other than 0 is no error.
pub async fn run(command: &mut Command, options: Options<'_>) -> Result<Output, Error> {
    run_observed(command, options, &|_| {}).await
}

/// As [`run`], and shows `observer` the captured standard error as it arrives.
///
/// # Errors
/// As [`run`].
pub async fn run_observed(
    command: &mut Command,
    options: Options<'_>,
    observer: &Observer<'_>,
) -> Result<Output, Error> {
    let stdin = match options.stdin {
        Input::Null => Stdio::null(),
        Input::Bytes(_) | Input::KeptOpen(_) => Stdio::piped(),
    };
    command
        .stdin(stdin)
        .stdout(options.stdout.stdio())
        .stderr(options.stderr.stdio());
    let mut group = Group(command.process_group(0).spawn()?);
    let limit = options.timeout.unwrap_or(Duration::MAX);
    let ended = timeout(limit, communicate(&mut group.0, options, observer)).await;
    ended.map_err(|_| Error::TimedOut)?
}

async fn communicate(
    child: &mut Child,
    options: Options<'_>,
    observer: &Observer<'_>,
) -> Result<Output, Error> {
    let mut stdin = child.stdin.take();
    let mut stdout = Vec::new();
    let mut stderr = Vec::new();
    let status = {
        let input = options.stdin.write(&mut stdin);
        let output = options.stdout.read(child.stdout.take(), &mut stdout, &|_| {});
        let errors = options.stderr.read(child.stderr.take(), &mut stderr, observer);
        let mut streams = pin!(async { tokio::try_join!(input, output, errors).map(drop) });
        tokio::select! {
            result = &mut streams => {
                result?;
                child.wait().await?
            }
            status = child.wait(), if options.may_leave_daemon => {
                timeout(LINGER, streams).await.unwrap_or(Ok(()))?;
                status?
            }
        }
    };
    Ok(Output {
        status,
        stdout,
        stderr,
    })
}

impl Input<'_> {
    async fn write(self, pipe: &mut Option<ChildStdin>) -> Result<(), Error> {
        if let (Self::Bytes(bytes) | Self::KeptOpen(bytes), Some(pipe)) = (self, pipe.as_mut()) {
            pipe.write_all(bytes).await.ok();
        }
        if matches!(self, Self::Bytes(_)) {
            *pipe = None;
        }
        Ok(())
    }
}

impl Capture {
    fn stdio(self) -> Stdio {
        match self {
            Self::Null => Stdio::null(),
            Self::Inherit => Stdio::inherit(),
            Self::Head(_) | Self::Tail(_) | Self::AtMost(_) => Stdio::piped(),
        }
    }

    async fn read(
        self,
        pipe: Option<impl AsyncRead + Unpin>,
        kept: &mut Vec<u8>,
        observer: &Observer<'_>,
    ) -> Result<(), Error> {
        let Some(mut pipe) = pipe else { return Ok(()) };
        let mut buffer = vec![0; 8192];
        while let length @ 1.. = pipe.read(&mut buffer).await? {
            observer(&buffer[..length]);
            kept.extend_from_slice(&buffer[..length]);
            match self {
                Self::Head(max) => kept.truncate(max),
                Self::Tail(max) => drop(kept.drain(..kept.len().saturating_sub(max))),
                Self::AtMost(max) if kept.len() > max => return Err(Error::TooLong),
                Self::AtMost(_) | Self::Null | Self::Inherit => {}
            }
        }
        Ok(())
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        // There is an id only until the child is reaped, so it cannot be another process's yet.
        if let Some(group) = self.0.id().and_then(|id| Pid::from_raw(id.cast_signed())) {
            kill_process_group(group, Signal::KILL).ok();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn shell(script: &str, options: Options<'_>) -> Result<Output, Error> {
        run(Command::new("sh").args(["-c", script]), options).await
    }

    #[tokio::test]
    async fn head_and_tail_of_the_outputs_are_kept() {
        let options = Options {
            stdin: Input::Bytes(b"abcd"),
            stdout: Capture::Head(2),
            stderr: Capture::Tail(2),
            ..Options::default()
        };
        let output = shell("cat; printf wxyz >&2; exit 3", options).await.unwrap();
        assert_eq!(output.stdout, b"ab");
        assert_eq!(output.stderr, b"yz");
        assert_eq!(output.status.code(), Some(3));
    }

    #[tokio::test]
    async fn a_reader_of_an_open_input_runs_until_the_timeout() {
        let options = Options {
            timeout: Some(Duration::from_millis(200)),
            stdin: Input::KeptOpen(b"a"),
            ..Options::default()
        };
        assert!(matches!(shell("cat", options).await, Err(Error::TimedOut)));
    }

    #[tokio::test]
    async fn endless_output_ends_the_child() {
        let options = Options {
            stdout: Capture::AtMost(10),
            ..Options::default()
        };
        assert!(matches!(shell("yes", options).await, Err(Error::TooLong)));
    }

    #[tokio::test]
    async fn a_daemon_that_holds_the_output_is_not_waited_for() {
        let options = Options {
            timeout: Some(Duration::from_secs(30)),
            stdout: Capture::Head(1),
            may_leave_daemon: true,
            ..Options::default()
        };
        let output = shell("echo a; while echo b; do sleep 1; done &", options).await;
        assert_eq!(output.unwrap().stdout, b"a");
    }
}
