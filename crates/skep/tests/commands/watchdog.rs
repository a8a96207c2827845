//! A server as the main process of a service, with a socket in the place of systemd.

use std::{
    fs,
    os::unix::{fs::PermissionsExt, net::UnixDatagram},
    path::Path,
    process::{Child, Command, Stdio},
    time::Duration,
};

use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use serde_json::json;

const SKEP: &str = env!("CARGO_BIN_EXE_skep");

/// Timeout for each message, also on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(120);

const ARMED: &str = "WATCHDOG_USEC=600000";

struct Service {
    systemd: UnixDatagram,
    process: Child,
}

impl Service {
    /// `main_pid` is a word of the shell that becomes the server.
    fn start(directory: &Path, main_pid: &str) -> Self {
        let systemd = UnixDatagram::bind(directory.join("notify")).unwrap();
        systemd.set_read_timeout(Some(TIMEOUT)).unwrap();
        let server = "server --init --name a --listen 127.0.0.1:0 --advertise 127.0.0.1:0 --data-dir";
        let process = Command::new("sh")
            .args([
                "-c",
                &format!("SYSTEMD_EXEC_PID={main_pid} exec \"$0\" {server} \"$1\""),
                SKEP,
            ])
            .arg(directory.join("data"))
            .env("SKEP_CONFIG", directory.join("config"))
            .env("NOTIFY_SOCKET", directory.join("notify"))
            .env("WATCHDOG_USEC", "600000")
            .stdin(Stdio::null())
            .spawn()
            .unwrap();
        Self { systemd, process }
    }

    /// The messages before the next that begins so.
    fn until(&self, wanted: &str) -> Vec<String> {
        let next = || {
            let mut buffer = [0; 256];
            let count = self.systemd.recv(&mut buffer).unwrap();
            String::from_utf8_lossy(&buffer[..count]).into_owned()
        };
        std::iter::repeat_with(next)
            .take_while(|message| !message.starts_with(wanted))
            .collect()
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        self.process.kill().unwrap();
        self.process.wait().unwrap();
    }
}

fn digest(file: &Path) -> String {
    let output = Command::new("sha256sum").arg(file).output().unwrap();
    String::from_utf8_lossy(&output.stdout[..64]).into_owned()
}

/// Puts a program on trial that writes its process id to `pid`, and then is skep.
fn begin_trial(directory: &Path) {
    let script = directory.join("script");
    let pid = directory.join("pid");
    fs::write(
        &script,
        format!("#!/bin/sh\necho $$ >{}\nexec {SKEP} \"$@\"\n", pid.display()),
    )
    .unwrap();
    let program = digest(&script);
    let programs = directory.join("data/programs");
    fs::create_dir_all(programs.join(&program)).unwrap();
    fs::set_permissions(&programs, fs::Permissions::from_mode(0o700)).unwrap();
    fs::copy(script, programs.join(&program).join("skep")).unwrap();
    let installed = digest(Path::new(SKEP));
    let trial = json!({"program": program, "timeoutSeconds": 600, "minReadySeconds": 500});
    let record = json!({"installed": installed, "current": installed, "trial": trial});
    fs::write(programs.join("record.json"), record.to_string()).unwrap();
}

#[test]
fn a_server_arms_the_watchdog_and_feeds_it() {
    let directory = tempfile::tempdir().unwrap();
    let service = Service::start(directory.path(), "$$");
    for message in [ARMED, "WATCHDOG=1", "WATCHDOG=1"] {
        service.until(message);
    }
}

#[test]
fn a_server_leaves_the_watchdog_of_another_service_alone() {
    let directory = tempfile::tempdir().unwrap();
    let service = Service::start(directory.path(), "$PPID");
    assert_eq!(service.until("READY=1"), [""; 0]);
}

#[test]
fn a_program_on_trial_is_guarded_and_its_successor_starts_unguarded() {
    let directory = tempfile::tempdir().unwrap();
    begin_trial(directory.path());
    let service = Service::start(directory.path(), "$$");
    service.until(ARMED);
    service.until("WATCHDOG=1");
    let child = fs::read_to_string(directory.path().join("pid")).unwrap();
    kill(Pid::from_raw(child.trim().parse().unwrap()), Signal::SIGKILL).unwrap();
    assert!(
        service
            .until("WATCHDOG_USEC=0")
            .iter()
            .all(|message| message == "WATCHDOG=1")
    );
}
