//! A pod's process, identified so that a reused pid is not mistaken for it.

use std::{fs, os::unix::fs::MetadataExt};

use serde::{Deserialize, Serialize};
use skep_net_kernel::{Error, Namespace};

/// The process that owns a pod's network namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Process {
    pid: u32,
    /// The inode of the namespace.
    pub(crate) namespace: u64,
}

impl Process {
    /// `None` if it has ended, or is simulated.
    pub fn of(pid: u32) -> Option<Self> {
        let namespace = fs::metadata(format!("/proc/{pid}/ns/net")).ok()?.ino();
        Some(Self { pid, namespace })
    }

    pub(crate) fn is_running(self) -> bool {
        Self::of(self.pid) == Some(self)
    }

    /// Its network namespace; `None` if it has ended.
    pub(crate) fn open(self) -> Result<Option<Namespace>, Error> {
        match Namespace::of_process(self.pid) {
            Err(Error::Gone(_)) => Ok(None),
            Err(_) if !self.is_running() => Ok(None),
            opened => Ok(self.is_running().then_some(opened?)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pid_in_another_namespace_is_another_process() {
        let own = Process::of(std::process::id()).unwrap();
        assert!(own.is_running());
        assert!(!Process { namespace: 1, ..own }.is_running());
        assert_eq!(Process::of(0), None);
    }
}
