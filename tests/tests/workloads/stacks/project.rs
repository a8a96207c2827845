//! A project's directory, and the same commands for it with Docker Compose and with skep.

use std::{
    fs,
    process::{Command, Stdio},
};

use skep_tests::{Cluster, Outcome, eventually, words};

use super::SOON;

pub(super) const COMPOSE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../target/compose/bin/docker-compose"
);

/// A directory with the project, and the program that runs it.
#[derive(Clone, Copy)]
pub(super) struct Project<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) name: &'a str,
    pub(super) is_skeps: bool,
}

impl Project<'_> {
    /// The program, on the node's machine and in the directory.
    fn command(self) -> Command {
        let engine = &self.cluster.engine;
        let skep = self.cluster.command(&[]);
        let mut command = engine.command(if self.is_skeps {
            skep.get_program()
        } else {
            COMPOSE.as_ref()
        });
        command
            .args(self.is_skeps.then_some("stack"))
            .env("SKEP_CONFIG", self.cluster.path("config"))
            .env("DOCKER_HOST", engine.host())
            .current_dir(self.cluster.path(self.name))
            .stdin(Stdio::null());
        command
    }

    pub(super) fn run(self, line: &str, version: &str) -> Outcome {
        Outcome::from(
            self.command()
                .args(words(line))
                .env("VERSION", version)
                .output()
                .unwrap(),
        )
    }

    pub(super) fn ok(self, line: &str) -> Outcome {
        let outcome = self.run(line, "2");
        assert_eq!(outcome.code, 0, "{line}: {outcome:?}");
        outcome
    }

    /// Runs a verb with its flags, then skep's name of the stack, then the arguments.
    pub(super) fn verb(self, verb: &str, arguments: &[&str]) -> Outcome {
        let mut command = self.command();
        command.args(words(verb)).args(self.is_skeps.then_some(self.name));
        Outcome::from(command.args(arguments).output().unwrap())
    }

    pub(super) fn try_shell(self, service: &str, line: &str) -> Option<String> {
        let outcome = self.verb("exec -T", &[service, "sh", "-c", line]);
        (outcome.code == 0).then_some(outcome.stdout)
    }

    pub(super) fn shell(self, service: &str, line: &str) -> String {
        eventually(&format!("{service} runs {line}"), SOON, || {
            self.try_shell(service, line)
        })
    }

    pub(super) fn read(self, name: &str) -> String {
        fs::read_to_string(self.cluster.path(self.name).join("out").join(name)).unwrap_or_default()
    }
}
