//! A real kube-apiserver for the length of a test.

use std::{
    io::{BufRead, BufReader},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

use skep_tests::kubernetes::in_repository;

pub(crate) struct Apiserver {
    /// `tests/apiserver`, whose command ends with its standard input.
    script: Child,
    kubeconfig: PathBuf,
}

impl Apiserver {
    pub(crate) fn start() -> Self {
        Self::with_ranges("")
    }

    /// With these ranges of cluster IPs; empty for the usual one.
    pub(crate) fn with_ranges(ranges: &str) -> Self {
        let mut command = Command::new(in_repository("tests/apiserver"));
        command
            .env("SERVICE_RANGES", ranges)
            .arg(in_repository("target/kubernetes"))
            .args(["sh", "-c", "echo $APISERVER_KUBECONFIG; cat"]);
        let mut script = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("the script starts");
        let line = BufReader::new(script.stdout.take().expect("a pipe"))
            .lines()
            .next();
        let kubeconfig = line.and_then(Result::ok).unwrap_or_default().into();
        let this = Self { script, kubeconfig };
        assert!(
            this.kubeconfig.exists(),
            "kube-apiserver has not started: `./dev test` installs it"
        );
        this
    }

    pub(crate) fn kubeconfig(&self) -> &Path {
        &self.kubeconfig
    }
}

impl Drop for Apiserver {
    fn drop(&mut self) {
        // Waiting closes the standard input first.
        let _ = self.script.wait();
    }
}
