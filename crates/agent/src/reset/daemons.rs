//! Detects running daemons by the locks that they hold in their data directory.

use std::{
    fs::{self, File, TryLockError},
    io,
    os::unix::net::UnixStream,
    path::{Path, PathBuf},
};

use super::ResetError;

const AGENT_LOCK: &str = "agent.lock";

/// The lock of a server's store.
const STORE_LOCK: &str = "LOCK";

/// The locks of a data directory: no daemon can start in it while they are held.
pub(super) struct Locks {
    _files: Vec<File>,
}

/// Acquires the existing locks.
pub(super) fn lock(data_dir: &Path) -> Result<Locks, ResetError> {
    let in_use = |who: String| ResetError::InUse {
        directory: data_dir.to_owned(),
        who,
    };
    let paths = [
        data_dir.join("agent").join(AGENT_LOCK),
        data_dir.join(AGENT_LOCK),
        data_dir.join("server").join(STORE_LOCK),
    ];
    // A daemon whose directory was deleted keeps running, and would recreate its containers.
    if let Some((pid, _)) = holders(|path| paths.iter().any(|lock| lock == path)).first() {
        return Err(in_use(format!("a skep that runs (process {pid})")));
    }
    let mut files = Vec::new();
    for path in paths {
        let unusable = |source| ResetError::Files {
            path: path.clone(),
            source,
        };
        let file = match File::options().write(true).open(&path) {
            Ok(file) => file,
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            Err(error) => return Err(unusable(error)),
        };
        match file.try_lock() {
            Ok(()) => files.push(file),
            Err(TryLockError::WouldBlock) => return Err(in_use("a skep that runs".to_owned())),
            Err(TryLockError::Error(error)) => return Err(unusable(error)),
        }
    }
    // A server that waits for its passphrase has not opened its store yet.
    if UnixStream::connect(data_dir.join("skep.sock")).is_ok() {
        return Err(in_use("a skep server that runs".to_owned()));
    }
    Ok(Locks { _files: files })
}

/// True if an agent runs on this machine, in any directory.
pub(super) fn any_agent() -> bool {
    let is_lock = |path: &Path| path.file_name().is_some_and(|name| name == AGENT_LOCK);
    !holders(is_lock).is_empty()
}

/// Other processes that have a matching file open, including deleted ones, as far as this user may see.
fn holders(is_meant: impl Fn(&Path) -> bool) -> Vec<(u32, PathBuf)> {
    let entries = |path: PathBuf| fs::read_dir(path).into_iter().flatten().flatten();
    let mut found = Vec::new();
    for process in entries("/proc".into()) {
        let Some(pid) = process.file_name().to_str().and_then(|name| name.parse().ok()) else {
            continue;
        };
        if pid == std::process::id() {
            continue;
        }
        let open = entries(process.path().join("fd")).filter_map(|file| fs::read_link(file.path()).ok());
        let open = open.map(
            |path| match path.to_str().and_then(|path| path.strip_suffix(" (deleted)")) {
                Some(path) => PathBuf::from(path),
                None => path,
            },
        );
        found.extend(open.filter(|path| is_meant(path)).map(|path| (pid, path)));
    }
    found
}

#[cfg(test)]
mod tests {
    use std::process::{Child, Command, Stdio};

    use super::*;

    /// A process that has the agent's lock open, as an agent does.
    fn holder(lock: &Path) -> Child {
        let file = File::create(lock).unwrap();
        Command::new("sleep")
            .arg("60")
            .stdin(Stdio::from(file))
            .spawn()
            .unwrap()
    }

    #[test]
    fn a_directory_in_use_is_refused_also_once_it_was_deleted() {
        let directory = tempfile::tempdir().unwrap();
        let data_dir = directory.path().canonicalize().unwrap();
        fs::create_dir(data_dir.join("agent")).unwrap();
        let mut holder = holder(&data_dir.join("agent/agent.lock"));
        let refused = |data_dir: &Path| match lock(data_dir) {
            Err(error @ ResetError::InUse { .. }) => error.to_string(),
            _ => panic!("the directory is in use"),
        };
        assert!(refused(&data_dir).contains(&holder.id().to_string()));
        fs::remove_dir_all(data_dir.join("agent")).unwrap();
        assert!(refused(&data_dir).contains(&holder.id().to_string()));
        holder.kill().unwrap();
        holder.wait().unwrap();
        assert!(lock(&data_dir).is_ok());
    }

    #[test]
    fn while_the_directory_is_reset_no_agent_starts() {
        let directory = tempfile::tempdir().unwrap();
        drop(crate::lock::Lock::take(directory.path()).unwrap());
        let locks = lock(directory.path()).unwrap();
        assert!(crate::lock::Lock::take(directory.path()).is_err());
        drop(locks);
        assert!(crate::lock::Lock::take(directory.path()).is_ok());
    }
}
