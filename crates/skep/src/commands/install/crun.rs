//! Registers an installed crun with the engine. The engine is only reloaded: a restart would end its containers.

use std::{
    env, fs,
    io::{self, IsTerminal},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use anyhow::{Context as _, bail, ensure};
use nix::{
    sys::signal::{Signal, kill},
    unistd::{Pid, geteuid},
};
use skep_agent_docker::Docker;
use skep_agent_runtime::Runtime;
use skep_cli::output;
use skep_sys::systemctl;
use tokio::time::{sleep, timeout};

use super::daemon_json::DaemonJson;

const TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

const BY_HAND: &str = "add crun to `runtimes` in that engine's daemon.json, and reload it";

/// Asks at a terminal whether to register crun, and else prints a hint. A failure is only a warning.
pub(super) async fn offer(host: &str) {
    if !is_usual_socket(host) || find().is_none() || !matches!(is_listed(host).await, Ok(false)) {
        return;
    }
    if !io::stdin().is_terminal() || !io::stderr().is_terminal() {
        output::write_error(
            "crun starts containers faster: add --crun after `install` to register it with the engine\n",
        );
        return;
    }
    output::write_error(
        "crun starts containers faster. Add it to daemon.json, and reload the engine? [y/N] ",
    );
    let answer = io::stdin()
        .lines()
        .next()
        .and_then(Result::ok)
        .unwrap_or_default();
    if matches!(answer.trim().to_lowercase().as_str(), "y" | "yes")
        && let Err(error) = register(host).await
    {
        output::write_error(&format!("warning: {error:#}\n"));
    }
}

/// Returns once the engine lists crun.
///
/// # Errors
/// If it does not; its configuration is as before then.
pub(super) async fn register(host: &str) -> anyhow::Result<()> {
    if is_listed(host).await? {
        return output::write("crun is registered with the engine already\n");
    }
    ensure!(
        is_usual_socket(host),
        "{host} is not this machine's usual engine: {BY_HAND}"
    );
    ensure!(geteuid().is_root(), "registering crun needs root: use sudo");
    let program =
        find().context("there is no crun on PATH that only root can change: install the package crun")?;
    let pid = engine_pid()
        .await
        .with_context(|| format!("dockerd does not run as docker.service: {BY_HAND}"))?;
    let path = config_file(&fs::read_to_string(format!("/proc/{pid}/cmdline"))?)?;
    let shown = path.display();
    let unusable = || format!("cannot add crun to {shown}; mend the file, or leave out --crun");
    let file = DaemonJson::read(&path).with_context(unusable)?;
    file.add_crun(&program).with_context(unusable)?;
    let listed = async {
        while !matches!(is_listed(host).await, Ok(true)) {
            sleep(POLL_INTERVAL).await;
        }
    };
    // Not `systemctl reload`: a unit need not have a command for it.
    if kill(pid, Signal::SIGHUP).is_ok() && timeout(TIMEOUT, listed).await.is_ok() {
        return output::write(&format!(
            "registered {} in {shown}; an agent finds it at its next start\n",
            program.display()
        ));
    }
    file.restore()
        .with_context(|| format!("the engine does not list crun: take it out of {shown}"))?;
    bail!(
        "the engine does not list crun after a reload, so {shown} is as before: `journalctl -u docker` says why"
    )
}

async fn is_listed(host: &str) -> anyhow::Result<bool> {
    let silent = || format!("the engine at {host} does not answer: start it, or leave out --crun");
    let engine = Docker::new(host);
    let info = timeout(TIMEOUT, engine.info()).await.with_context(silent)?;
    Ok(info
        .with_context(silent)?
        .runtimes
        .iter()
        .any(|name| name == "crun"))
}

fn is_usual_socket(host: &str) -> bool {
    matches!(
        host.trim_start_matches("unix://"),
        "/run/docker.sock" | "/var/run/docker.sock"
    )
}

/// The engine runs the program as root, so that of another user does not count.
fn find() -> Option<PathBuf> {
    let is_roots = |path: &Path| {
        path.metadata()
            .is_ok_and(|file| file.uid() == 0 && file.mode() & 0o022 == 0)
    };
    let runs = |path: &Path| {
        Command::new(path)
            .arg("--version")
            .output()
            .is_ok_and(|ended| ended.status.success())
    };
    let directories = env::var_os("PATH")?;
    env::split_paths(&directories)
        .map(|directory| directory.join("crun"))
        .find(|path| path.is_absolute() && is_roots(path) && runs(path))
}

/// `None` also for a wrapper around dockerd, which SIGHUP could end.
async fn engine_pid() -> Option<Pid> {
    let pid = Pid::from_raw(i32::try_from(systemctl::main_pid("docker.service").await?).ok()?);
    let name = fs::read_to_string(format!("/proc/{pid}/comm")).ok()?;
    (name.trim() == "dockerd").then_some(pid)
}

/// The file that dockerd reads, from its command line with a NUL after each word.
fn config_file(command_line: &str) -> anyhow::Result<PathBuf> {
    let words = || command_line.split('\0').flat_map(|word| word.splitn(2, '='));
    ensure!(
        !words().any(|word| word == "--add-runtime"),
        "dockerd runs with --add-runtime, and would not start with `runtimes` in daemon.json too: \
         add `--add-runtime crun=crun` with `systemctl edit docker`, drain the node, and restart the engine"
    );
    let named = words().skip_while(|word| *word != "--config-file").nth(1);
    Ok(Path::new("/").join(named.unwrap_or("etc/docker/daemon.json")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_engines_flags_choose_the_file_or_forbid_the_change() {
        for (line, file) in [
            ("dockerd -H fd://", Some("/etc/docker/daemon.json")),
            ("dockerd --config-file /a.json", Some("/a.json")),
            ("dockerd --config-file=/a.json -D", Some("/a.json")),
            ("dockerd --add-runtime oci=runc", None),
            ("dockerd --add-runtime=oci=runc", None),
        ] {
            assert_eq!(
                config_file(&line.replace(' ', "\0")).ok(),
                file.map(PathBuf::from)
            );
        }
    }
}
