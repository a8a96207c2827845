//! Reads the processes of containers and their shims from `/proc`, which answers also while the engine hangs. All calls block.

use std::{fs, io::ErrorKind, path::PathBuf};

use skep_agent_runtime::Process;

/// The name of a shim's program, as far as the kernel keeps it.
const SHIM: &str = "containerd-shim";

/// Fields of proc_pid_stat(5).
#[derive(Debug, PartialEq, Eq)]
struct Stat {
    name: String,
    state: char,
    parent: i32,
    threads: u32,
}

/// True if the process is of this container, which shows that the engine's process ids are the agent's.
pub(super) fn belongs_to(pid: i32, id: &str) -> bool {
    fs::read_to_string(format!("/proc/{pid}/cgroup")).is_ok_and(|cgroups| cgroups.contains(id))
}

pub(super) fn process(pid: i32) -> Option<Process> {
    let own = match fs::read(format!("/proc/{pid}/stat")) {
        Ok(text) => parse(&text)?,
        Err(error) if error.kind() == ErrorKind::NotFound => {
            return Some(Process {
                is_dead: true,
                ..Process::default()
            });
        }
        Err(_) => return None,
    };
    let parent = fs::read(format!("/proc/{}/stat", own.parent)).ok();
    Some(describe(&own, parent.and_then(|text| parse(&text))))
}

/// The upper directory of the overlay that is the process's root.
pub(super) fn upper_directory(pid: i32) -> Option<PathBuf> {
    let mounts = fs::read_to_string(format!("/proc/{pid}/mountinfo")).ok()?;
    let root = mounts.lines().find(|line| line.split(' ').nth(4) == Some("/"))?;
    let mut options = root.rsplit(' ').next()?.split(',');
    let upper = options.find_map(|option| option.strip_prefix("upperdir="))?;
    Some(PathBuf::from(upper)).filter(|path| path.is_absolute())
}

fn describe(own: &Stat, parent: Option<Stat>) -> Process {
    let shim = parent.filter(|parent| parent.name == SHIM);
    Process {
        // A process whose first thread has exited shows as a zombie, while its other threads work.
        is_dead: matches!(own.state, 'Z' | 'X') && own.threads <= 1,
        shim: shim.as_ref().map(|_| own.parent),
        is_shim_halted: shim.is_some_and(|shim| matches!(shim.state, 'T' | 't' | 'D')),
    }
}

/// A process chooses its name, which may have spaces and parentheses.
fn parse(text: &[u8]) -> Option<Stat> {
    let text = String::from_utf8_lossy(text);
    let (head, rest) = text.rsplit_once(") ")?;
    let mut fields = rest.split(' ');
    Some(Stat {
        name: head.split_once('(')?.1.to_owned(),
        state: fields.next()?.chars().next()?,
        parent: fields.next()?.parse().ok()?,
        threads: fields.nth(15)?.parse().ok()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stat(name: &str, state: char, threads: u32) -> Option<Stat> {
        let line = format!("9 ({name}) {state} 7 9 9 0 -1 4194560 5 0 0 0 1 2 0 0 20 0 {threads} 0 4242");
        parse(line.as_bytes())
    }

    #[test]
    fn a_zombie_without_threads_is_dead_and_only_a_shim_counts_as_one() {
        for (own, parent, expected) in [
            (stat("httpd", 'S', 1), stat(SHIM, 'S', 9), (false, Some(7), false)),
            (stat("httpd", 'Z', 1), stat(SHIM, 'T', 9), (true, Some(7), true)),
            (stat("java", 'Z', 30), stat(SHIM, 'D', 9), (false, Some(7), true)),
            (
                stat("a) Z 1 (b", 'R', 1),
                stat("init", 'D', 1),
                (false, None, false),
            ),
        ] {
            let found = describe(&own.unwrap(), parent);
            assert_eq!((found.is_dead, found.shim, found.is_shim_halted), expected);
        }
    }

    #[test]
    fn this_process_lives_and_one_that_is_gone_is_dead() {
        assert!(!process(std::process::id().cast_signed()).unwrap().is_dead);
        assert!(process(i32::MAX).unwrap().is_dead);
    }
}
