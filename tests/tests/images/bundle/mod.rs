//! Bundles and charts: from the machine that creates them to clusters without a route outside.

mod air_gap;
mod applications;
mod authors;
mod channels;
mod charts;
mod create;
mod definition;
mod engine_directory;
mod install;
mod kills;
mod later_releases;
mod office;
mod pruning;
mod pulls;
mod removals;
mod rollouts;
mod sources;
mod steadiness;

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::Duration,
};

use rand::{Rng, SeedableRng, rngs::SmallRng};
use skep_tests::{kubernetes::in_repository, skep_binary};
use tempfile::TempDir;

const WITHIN: Duration = Duration::from_secs(240);

/// A directory in which shell commands run, with `skep` and Helm on `PATH`, and the signing key beside the config.
struct Workstation {
    directory: TempDir,
    config: PathBuf,
}

impl Workstation {
    /// Without a cluster.
    fn new() -> Self {
        Self::with_config(Path::new("config"))
    }

    fn with_config(config: &Path) -> Self {
        let workstation = Self {
            directory: tempfile::tempdir().unwrap(),
            config: config.to_owned(),
        };
        fs::create_dir(workstation.path("bin")).unwrap();
        let helm = in_repository("target/clients/bin/helm");
        for (name, target) in [
            ("bin/skep", skep_binary()),
            ("bin/helm", helm),
            ("repository", in_repository("")),
        ] {
            std::os::unix::fs::symlink(target, workstation.path(name)).unwrap();
        }
        workstation
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        fs::write(self.path(name), content).unwrap();
    }

    /// Standard error goes to standard output.
    fn command(&self, script: &str) -> Command {
        let mut command = Command::new("sh");
        command.args(["-ec", &format!("exec 2>&1; PATH=$PWD/bin:$PATH; {script}")]);
        command
            .env("SKEP_CONFIG", &self.config)
            .env("HOME", self.directory.path());
        command.current_dir(&self.directory).stdin(Stdio::null());
        command
    }

    #[track_caller]
    fn ok(&self, script: &str) -> String {
        self.run(script, 0)
    }

    #[track_caller]
    fn prints(&self, script: &str, parts: &[&str]) {
        assert_has(&self.ok(script), parts);
    }

    #[track_caller]
    fn refuses(&self, script: &str, reason: &str) {
        assert_has(&self.run(script, 1), &[reason]);
    }

    #[track_caller]
    fn run(&self, script: &str, code: i32) -> String {
        let output = self.command(script).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        assert_eq!(output.status.code(), Some(code), "{script}\n{text}");
        text
    }
}

/// Ignores the width of columns.
#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
    for part in parts {
        assert!(words.contains(part), "{part:?} is not in:\n{text}");
    }
}

/// Incompressible.
fn noise(seed: u64, length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length];
    SmallRng::seed_from_u64(seed).fill_bytes(&mut bytes);
    bytes
}
