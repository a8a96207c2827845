//! Runs `systemd-creds`. Secrets pass through pipes only.

use std::{io, thread, time::Duration};

use skep_sys::child::{self, Capture, Input, Options};
use tokio::{process::Command, runtime};
use zeroize::Zeroizing;

const TIMEOUT: Duration = Duration::from_secs(120);

pub(super) fn encrypt(plain: &str, pcrs: &str) -> io::Result<Zeroizing<String>> {
    // By default, a machine without a TPM would get a key on its disk.
    run(
        &["encrypt", "--with-key=tpm2", &format!("--tpm2-pcrs={pcrs}")],
        plain,
    )
}

pub(super) fn decrypt(credential: &str) -> io::Result<Zeroizing<String>> {
    run(&["decrypt"], credential)
}

/// No error has the kind `NotFound` or `InvalidData`, after which readers of a key file would make a new key.
fn run(args: &[&str], input: &str) -> io::Result<Zeroizing<String>> {
    let call = || -> Result<std::process::Output, child::Error> {
        let mut command = Command::new("systemd-creds");
        command.args(args).args(["--name=skep", "-", "-"]);
        command
            .env("SYSTEMD_LOG_TARGET", "console")
            .env_remove("NOTIFY_SOCKET");
        let options = Options {
            timeout: Some(TIMEOUT),
            stdin: Input::Bytes(input.as_bytes()),
            stdout: Capture::AtMost(64 << 10),
            stderr: Capture::Tail(1 << 10),
            ..Options::default()
        };
        let runtime = runtime::Builder::new_current_thread().enable_all().build()?;
        runtime.block_on(child::run(&mut command, options))
    };
    // The caller may be inside a runtime, whose thread cannot run a second one.
    let output = thread::scope(|scope| scope.spawn(call).join())
        .expect("running a child does not panic")
        .map_err(|error| io::Error::other(format!("cannot run systemd-creds: {error}")))?;
    if !output.status.success() {
        let why = String::from_utf8_lossy(&output.stderr);
        return Err(io::Error::other(format!("systemd-creds: {}", why.trim())));
    }
    String::from_utf8(output.stdout)
        .map(Zeroizing::new)
        .map_err(io::Error::other)
}
