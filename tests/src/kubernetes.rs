//! Runs Kubernetes' own clients against a cluster. `./dev` puts them into `target/clients`.

use std::{
    io::{Seek, Write},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use crate::Outcome;

/// The versions of kubectl that are tested: 1.24, 1.30 and 1.34.
pub const KUBECTLS: [&str; 3] = ["kubectl-oldest", "kubectl-between", "kubectl-newest"];

/// A client program with a kubeconfig.
#[derive(Clone, Debug)]
pub struct Tool {
    program: PathBuf,
    kubeconfig: PathBuf,
}

impl Tool {
    /// One of [`KUBECTLS`], `helm-3` or `helm-4`; `kubectl` and `helm` are the newest.
    ///
    /// # Panics
    /// If the program has not been downloaded.
    pub fn new(name: &str, kubeconfig: &Path) -> Self {
        let program = in_repository("target/clients/bin").join(name);
        assert!(program.exists(), "{name} is missing: run ./dev test");
        Self::at(program, kubeconfig)
    }

    /// Any other program that reads `KUBECONFIG`.
    pub fn at(program: impl Into<PathBuf>, kubeconfig: &Path) -> Self {
        Self {
            program: program.into(),
            kubeconfig: kubeconfig.to_owned(),
        }
    }

    /// The command, with its caches beside the kubeconfig and none of the user's settings.
    pub fn command(&self, args: &[&str]) -> Command {
        let name = self.program.file_name().unwrap_or_default();
        let mut command = Command::new(&self.program);
        command
            .args(args)
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap_or_default())
            .env("HOME", self.kubeconfig.with_extension(name))
            .env("KUBECONFIG", &self.kubeconfig)
            .stdin(Stdio::null());
        command
    }

    /// Runs the program to its end.
    pub fn run(&self, args: &[&str]) -> Outcome {
        self.run_with_input(args, "")
    }

    /// Runs the program with this standard input.
    pub fn run_with_input(&self, args: &[&str], input: &str) -> Outcome {
        let mut file = tempfile::tempfile().expect("a file for the input");
        file.write_all(input.as_bytes())
            .and_then(|()| file.rewind())
            .expect("room for the input");
        Outcome::from(
            self.command(args)
                .stdin(file)
                .output()
                .expect("the program starts: run ./dev test"),
        )
    }

    /// Runs the program and returns its output.
    ///
    /// # Panics
    /// If it fails.
    pub fn ok(&self, args: &[&str]) -> String {
        self.ok_with_input(args, "")
    }

    /// As [`Tool::ok`], with this standard input.
    pub fn ok_with_input(&self, args: &[&str], input: &str) -> String {
        let Outcome { code, stdout, stderr } = self.run_with_input(args, input);
        assert_eq!(code, 0, "{} {args:?}: {stdout}{stderr}", self.program.display());
        stdout
    }
}

/// A path relative to the root of the repository.
pub fn in_repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(path)
}
