//! Whether a container runs its command yet, or still the gate.

use std::{fs, os::unix::fs::MetadataExt, path::Path, time::Duration};

use skep_sys::Backoff;

/// The first poll interval; it doubles each time.
const PAUSE_MIN: Duration = Duration::from_millis(1);
const PAUSE_MAX: Duration = Duration::from_millis(50);

/// Waits until a process has gone on from the program at this path, the gate, to another one. False where it has ended before.
///
/// The kernel has no notification for an `execve`, so this polls: it takes the process a fraction of a millisecond once its
/// pod is connected.
pub(crate) async fn has_begun(program: &Path, pid: i32) -> bool {
    let file = |path: &Path| fs::metadata(path).map(|found| (found.dev(), found.ino())).ok();
    let Some(program) = file(program).filter(|_| pid > 0) else {
        return true;
    };
    let runs = format!("/proc/{pid}/exe");
    let mut backoff = Backoff::new(PAUSE_MIN, PAUSE_MAX);
    loop {
        match file(Path::new(&runs)) {
            Some(found) if found == program => tokio::time::sleep(backoff.next_delay()).await,
            found => return found.is_some(),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::process::{Command, Stdio};

    use super::*;

    #[tokio::test]
    async fn a_process_is_waited_for_until_it_runs_something_else_or_ends() {
        let sh = fs::canonicalize("/bin/sh").unwrap();
        let script = |script: &str| {
            let mut command = Command::new(&sh);
            command.args(["-c", script]).stdin(Stdio::piped());
            command.spawn().unwrap()
        };
        for (end, expected) in [("exec sleep 60", true), ("exit 3", false)] {
            let mut process = script(&format!("read line; {end}"));
            let pid = i32::try_from(process.id()).unwrap();
            let wait = has_begun(&sh, pid);
            tokio::pin!(wait);
            let early = tokio::time::timeout(PAUSE_MAX, &mut wait).await;
            assert!(early.is_err(), "it still waits for its input");
            drop(process.stdin.take());
            assert_eq!(wait.await, expected);
            process.kill().unwrap();
            process.wait().unwrap();
        }
    }
}
