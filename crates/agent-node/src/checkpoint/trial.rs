//! Opens the store in a child process first: sled panics on some kinds of damage, and a panic aborts the program.

use std::{
    os::unix::process::ExitStatusExt,
    path::Path,
    process::{Command, ExitCode, ExitStatus, Stdio},
    thread,
    time::{Duration, Instant},
};

use nix::{
    libc::{SIGHUP, SIGINT, SIGTERM},
    sys::resource::{Resource, setrlimit},
};

use super::{
    error::{CheckpointError, is_damage},
    store::open_sled,
};

/// The exit codes for a damaged store, and of a Rust program after a panic that unwinds.
const DAMAGED: u8 = 3;
const PANICKED: i32 = 101;

/// A check that takes longer is taken to be in an endless loop.
const TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// Recovery rewrites the store, so the agent does not open the same bytes as the first check.
const PASSES: usize = 2;

/// Reads the whole store in this directory. Meant to be all that a process does: it may abort. See
/// [`crate::config::AgentConfig::checkpoint_check`].
pub fn check_checkpoint(directory: &Path) -> ExitCode {
    // A core dump of an expected abort would only fill the disk.
    setrlimit(Resource::RLIMIT_CORE, 0, 0).ok();
    let read = || -> Result<(), CheckpointError> {
        let db = open_sled(directory)?;
        db.iter().try_for_each(|pair| pair.map(drop))?;
        db.flush()?;
        Ok(())
    };
    match read() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) if is_damage(&error) => DAMAGED.into(),
        Err(_) => ExitCode::FAILURE,
    }
}

/// Runs the check; returns why the store counts as damaged. A check that cannot be run says nothing about the store.
pub(super) fn damage(command: &[String], directory: &Path) -> Option<String> {
    let (program, args) = command.split_first().filter(|_| directory.exists())?;
    let mut command = Command::new(program);
    command.args(args).arg(directory);
    command
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    (0..PASSES).find_map(|_| match run(&mut command) {
        Ok(status) => shows_damage(status).then(|| format!("a process that read it ended with {status}")),
        Err(error) => {
            tracing::warn!(%error, "cannot check the checkpoint before it is opened");
            None
        }
    })
}

fn run(command: &mut Command) -> std::io::Result<ExitStatus> {
    let mut child = command.spawn()?;
    let begin = Instant::now();
    while child.try_wait()?.is_none() {
        if begin.elapsed() > TIMEOUT {
            child.kill()?;
        }
        thread::park_timeout(POLL_INTERVAL);
    }
    child.wait()
}

/// The signals that end a service reach its children too.
fn shows_damage(status: ExitStatus) -> bool {
    status
        .code()
        .is_some_and(|code| [DAMAGED.into(), PANICKED].contains(&code))
        || status
            .signal()
            .is_some_and(|signal| ![SIGHUP, SIGINT, SIGTERM].contains(&signal))
}
