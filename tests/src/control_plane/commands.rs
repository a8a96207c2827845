//! Client commands of a [`ControlPlane`] for other threads, and a writer that remembers what was acknowledged.

use std::{
    collections::BTreeSet,
    ffi::OsString,
    path::PathBuf,
    process::{Command, Stdio},
    sync::atomic::{AtomicBool, Ordering},
};

use super::ControlPlane;
use crate::Outcome;

/// Runs client commands from another thread, while servers come and go.
#[derive(Clone)]
pub struct Commands {
    /// The program and its prefix.
    pub(super) words: Vec<OsString>,
    pub(super) config: PathBuf,
}

/// The results of a client's writes.
#[derive(Debug, Default)]
pub struct WriteResults {
    /// The config maps whose creation was acknowledged.
    pub acknowledged: Vec<String>,
    /// The errors of the others.
    pub failures: Vec<String>,
}

impl Commands {
    /// A `skep` command.
    pub fn command(&self, args: &[&str]) -> Command {
        let mut command = Command::new(&self.words[0]);
        command
            .args(&self.words[1..])
            .args(args)
            .env("SKEP_CONFIG", &self.config)
            .stdin(Stdio::null());
        command
    }

    /// Creates config maps one after the other until stopped.
    ///
    /// # Panics
    /// If `skep` cannot be started.
    pub fn write_until(&self, done: &AtomicBool) -> WriteResults {
        let mut written = WriteResults::default();
        for number in 0.. {
            if done.load(Ordering::Relaxed) {
                break;
            }
            let name = format!("note-{number}");
            let mut command = self.command(&["create", "configmap", &name, "--from-literal=a=b"]);
            let outcome = Outcome::from(command.output().expect("skep is built"));
            if outcome.code == 0 {
                written.acknowledged.push(name);
            } else {
                written.failures.push(outcome.stderr);
            }
        }
        written
    }
}

impl WriteResults {
    /// The acknowledged config maps that no longer exist.
    pub fn lost(&self, cluster: &ControlPlane) -> Vec<&str> {
        let there = cluster.ok(&["get", "configmaps", "-o", "name"]);
        let there: BTreeSet<&str> = there
            .lines()
            .map(|line| line.trim_start_matches("configmap/"))
            .collect();
        let names = self.acknowledged.iter().map(String::as_str);
        names.filter(|name| !there.contains(name)).collect()
    }
}
