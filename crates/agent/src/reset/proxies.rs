//! The proxies for Ingresses and the netd of a data directory: they go on without an agent, and have its path on their command line.

use std::{fs, path::Path, time::Duration};

use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use tokio::time::{Instant, sleep};

use crate::network::ingress::socket;

/// The deadline for killed processes to disappear.
const EXIT_TIMEOUT: Duration = Duration::from_secs(5);

/// The ids of the processes, also of those that another one has replaced and that have connections still.
pub(super) fn running(data_dir: &Path) -> Vec<i32> {
    let processes = fs::read_dir("/proc").into_iter().flatten().flatten();
    let ids = processes.filter_map(|process| process.file_name().to_str()?.parse().ok());
    ids.filter(|id| is_proxy(*id, data_dir)).collect()
}

fn is_proxy(id: i32, data_dir: &Path) -> bool {
    let sockets = [data_dir.to_owned(), data_dir.join("agent")]
        .map(|directory| [socket(&directory), skep_net_daemon::socket(&directory)])
        .concat();
    let line = fs::read(format!("/proc/{id}/cmdline")).unwrap_or_default();
    let words: Vec<&str> = line
        .split(|byte| *byte == 0)
        .filter_map(|word| std::str::from_utf8(word).ok())
        .collect();
    let has_socket =
        |pair: &[&str]| pair[0] == "--socket" && sockets.iter().any(|socket| *socket == Path::new(pair[1]));
    matches!(words.get(1), Some(&("ingress" | "netd"))) && words.windows(2).any(has_socket)
}

/// Ends them at once: there are no pods any more that could answer.
///
/// # Errors
/// Names those that are left.
pub(super) async fn end(data_dir: &Path) -> Result<(), Vec<String>> {
    let begin = Instant::now();
    loop {
        let left = running(data_dir);
        if left.is_empty() {
            return Ok(());
        }
        if begin.elapsed() > EXIT_TIMEOUT {
            let left = left.iter().map(|id| format!("a proxy is left: process {id}"));
            return Err(left.collect());
        }
        for id in left {
            // The process may have exited by now.
            let _ = kill(Pid::from_raw(id), Signal::SIGKILL);
        }
        sleep(Duration::from_millis(20)).await;
    }
}

#[cfg(test)]
mod tests {
    use std::process::{Command, Stdio};

    use super::*;

    #[tokio::test]
    async fn only_proxies_of_the_directory_end() {
        let directory = tempfile::tempdir().unwrap();
        // `sh ingress --socket …` runs the script `ingress`.
        let script = directory.path().join("ingress");
        fs::write(&script, "read line\n").unwrap();
        let proxy = |data_dir: &Path| {
            let mut command = Command::new("/bin/sh");
            command
                .current_dir(directory.path())
                .args(["ingress", "--socket"]);
            command.arg(socket(&data_dir.join("agent"))).stdin(Stdio::piped());
            command.spawn().unwrap()
        };
        let ours = directory.path().join("ours");
        let others = directory.path().join("others");
        let mut own = proxy(&ours);
        let mut other = proxy(&others);
        while running(&ours).is_empty() || running(&others).is_empty() {
            sleep(Duration::from_millis(1)).await;
        }
        let ended = tokio::task::spawn_blocking(move || own.wait().unwrap());
        end(&ours).await.unwrap();
        assert!(!ended.await.unwrap().success());
        assert_eq!(running(&others), [i32::try_from(other.id()).unwrap()]);
        other.kill().unwrap();
        other.wait().unwrap();
    }
}
