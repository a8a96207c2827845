//! Whether a container runs its command yet, or still the gate.

use std::{fs, os::unix::fs::MetadataExt, path::Path, time::Duration};

use skep_sys::Backoff;

/// The first poll interval; it doubles each time.
const PAUSE_MIN: Duration = Duration::from_millis(1);
const PAUSE_MAX: Duration = Duration::from_millis(50);

/// The kernel's flag of a process that has forked, and not called `execve` since.
const PF_FORKNOEXEC: u32 = 0x40;

/// Waits until a process has gone on from the program at this path, the gate, to another one. False where it has ended before.
///
/// The kernel has no notification for an `execve`, so this polls: it takes the process a fraction of a millisecond once its
/// pod is connected.
pub(crate) async fn has_begun(program: &Path, pid: i32) -> bool {
    let Some(program) = file(program).filter(|_| pid > 0) else {
        return true;
    };
    let mut backoff = Backoff::new(PAUSE_MIN, PAUSE_MAX);
    loop {
        // In this order, or a process could execute the next program between two reads.
        let command = if is_before_exec(pid) {
            None
        } else {
            behind_init(pid)
        };
        let command = command.filter(|pid| !is_before_exec(*pid));
        match executable(command.unwrap_or(pid)) {
            Some(found) if command.is_none() || found == program => {
                tokio::time::sleep(backoff.next_delay()).await;
            }
            found => return found.is_some(),
        }
    }
}

/// True if a process is seen to run the program at this path, the gate.
pub(crate) fn is_held(program: &Path, pid: i32) -> bool {
    file(program).is_some_and(|program| behind_init(pid).and_then(executable) == Some(program))
}

/// Device and inode: the gate has another path in a container.
fn file(path: &Path) -> Option<(u64, u64)> {
    fs::metadata(path).map(|found| (found.dev(), found.ino())).ok()
}

fn executable(pid: i32) -> Option<(u64, u64)> {
    file(Path::new(&format!("/proc/{pid}/exe")))
}

/// The child of the engine's init program, or else the process itself. `None` until that is known.
fn behind_init(pid: i32) -> Option<i32> {
    // Empty during an `execve`.
    let arguments = fs::read(format!("/proc/{pid}/cmdline"))
        .ok()
        .filter(|all| !all.is_empty())?;
    if !arguments.starts_with(b"/sbin/docker-init\0") {
        return Some(pid);
    }
    // Kernels without CONFIG_PROC_CHILDREN lack the file.
    fs::read_to_string(format!("/proc/{pid}/task/{pid}/children"))
        .map_or(Some(pid), |children| children.split(' ').next()?.parse().ok())
}

/// The engine reports a start once the runtime has released its child, which may not have executed the gate by then.
fn is_before_exec(pid: i32) -> bool {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    // The ninth field. The second is a name in parentheses, which may contain anything.
    let flags = stat
        .rsplit_once(") ")
        .and_then(|(_, rest)| rest.split(' ').nth(6)?.parse::<u32>().ok());
    flags.is_some_and(|flags| flags & PF_FORKNOEXEC != 0)
}

#[cfg(test)]
mod tests {
    use std::{
        io::{BufRead, BufReader, Write},
        process::{Command, Stdio},
    };

    use super::*;

    #[tokio::test]
    async fn a_child_of_the_runtime_has_not_begun_before_its_exec() {
        let mut runtime = Command::new("sh")
            .args(["-c", "exec 3<&0; (read line; exec cat) <&3 & echo $!; wait"])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut pid = String::new();
        BufReader::new(runtime.stdout.as_mut().unwrap())
            .read_line(&mut pid)
            .unwrap();
        let gate = std::env::current_exe().unwrap();
        let wait = has_begun(&gate, pid.trim().parse().unwrap());
        tokio::pin!(wait);
        assert!(tokio::time::timeout(PAUSE_MAX, &mut wait).await.is_err());
        writeln!(runtime.stdin.as_mut().unwrap()).unwrap();
        assert!(wait.await);
        runtime.wait().unwrap();
    }

    #[tokio::test]
    async fn the_gate_is_waited_for_behind_an_init_program() {
        use std::os::unix::process::CommandExt;
        let mut init = Command::new("sh")
            .arg0("/sbin/docker-init")
            .args(["-c", "/bin/cat; exit 127"])
            .stdin(Stdio::piped())
            .spawn()
            .unwrap();
        let wait = has_begun(Path::new("/bin/cat"), init.id().try_into().unwrap());
        tokio::pin!(wait);
        assert!(tokio::time::timeout(PAUSE_MAX, &mut wait).await.is_err());
        init.wait().unwrap();
        assert!(!wait.await);
    }

    #[tokio::test]
    async fn a_process_is_waited_for_until_it_runs_something_else_or_ends() {
        let sh = fs::canonicalize("/bin/sh").unwrap();
        let script = |script: &str| {
            let mut command = Command::new(&sh);
            command.args(["-c", script]).stdin(Stdio::piped());
            command.stdout(Stdio::piped()).spawn().unwrap()
        };
        for (end, expected) in [("exec sleep 60", true), ("exit 3", false)] {
            let mut process = script(&format!("echo; read line; {end}"));
            BufReader::new(process.stdout.as_mut().unwrap())
                .read_line(&mut String::new())
                .unwrap();
            let pid = i32::try_from(process.id()).unwrap();
            let wait = has_begun(&sh, pid);
            tokio::pin!(wait);
            let early = tokio::time::timeout(PAUSE_MAX, &mut wait).await;
            assert!(early.is_err(), "it still waits for its input");
            assert!(is_held(&sh, pid));
            drop(process.stdin.take());
            assert_eq!(wait.await, expected);
            assert!(!is_held(&sh, pid));
            process.kill().unwrap();
            process.wait().unwrap();
        }
    }
}
