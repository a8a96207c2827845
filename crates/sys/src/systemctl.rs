//! Runs `systemctl`: for the slices of pods, the engine's service and skep's own.

use std::{io, path::Path, process::Output, time::Duration};

use tokio::process::Command;

use crate::child::{self, Capture, Options};

const QUERY_TIMEOUT: Duration = Duration::from_secs(60);

const OUTPUT_BYTES_MAX: usize = 1024;

/// The `PATH` of systemd's services, below the machine's root.
const PROGRAM_DIRECTORIES: [&str; 6] = [
    "usr/local/sbin",
    "usr/local/bin",
    "usr/sbin",
    "usr/bin",
    "sbin",
    "bin",
];

/// True if a service, such as the engine, finds this program on the machine at `root`.
pub fn services_find(root: &Path, program: &str) -> bool {
    PROGRAM_DIRECTORIES
        .iter()
        .any(|directory| root.join(directory).join(program).is_file())
}

/// Makes a change, and waits for it as long as systemd's own timeouts allow.
///
/// # Errors
/// With the command and its complaint, if it fails.
pub async fn run(args: &[&str]) -> io::Result<()> {
    check(args, output(args, None).await)
}

/// The answer to a query, whatever its exit code; `None` if there is none.
pub async fn query(args: &[&str]) -> Option<String> {
    let ended = output(args, Some(QUERY_TIMEOUT)).await.ok()?;
    Some(text(&ended.stdout)).filter(|answer| !answer.is_empty())
}

/// The main process of a service; `None` if it has none.
pub async fn main_pid(service: &str) -> Option<u32> {
    let answer = query(&["show", "--value", "--property=MainPID", service]).await?;
    answer.parse::<u32>().ok().filter(|pid| *pid != 0)
}

async fn output(args: &[&str], timeout: Option<Duration>) -> Result<Output, child::Error> {
    let options = Options {
        timeout,
        stdout: Capture::Head(OUTPUT_BYTES_MAX),
        stderr: Capture::Tail(OUTPUT_BYTES_MAX),
        ..Options::default()
    };
    // systemctl would report its own exit as that of skep's service.
    child::run(
        Command::new("systemctl").args(args).env_remove("NOTIFY_SOCKET"),
        options,
    )
    .await
}

fn check(args: &[&str], outcome: Result<Output, child::Error>) -> io::Result<()> {
    let why = match outcome {
        Ok(ended) if ended.status.success() => return Ok(()),
        Ok(ended) if ended.stderr.is_empty() => ended.status.to_string(),
        Ok(ended) => text(&ended.stderr),
        Err(error) => error.to_string(),
    };
    Err(io::Error::other(format!(
        "`systemctl {}` failed: {why}",
        args.join(" ")
    )))
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).trim().to_owned()
}

#[cfg(test)]
mod tests {
    use std::{os::unix::process::ExitStatusExt, process::ExitStatus};

    use super::*;

    #[test]
    fn a_failure_names_the_command_and_its_complaint() {
        let error = |code: i32, complaint: &str| {
            let ended = Output {
                status: ExitStatus::from_raw(code << 8),
                stdout: Vec::new(),
                stderr: complaint.into(),
            };
            check(&["stop", "a"], Ok(ended))
                .err()
                .map(|error| error.to_string())
        };
        assert_eq!(error(0, "a warning"), None);
        assert_eq!(
            error(5, "no unit\n").unwrap(),
            "`systemctl stop a` failed: no unit"
        );
        assert_eq!(error(1, "").unwrap(), "`systemctl stop a` failed: exit status: 1");
    }
}
