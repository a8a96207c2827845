//! Runs transcripts: shell commands, each followed by its expected output.
//!
//! `$ ` begins a command, `~ ` one that is repeated until its output fits, `# ` a comment. The output includes standard
//! error, and ends with `[exit N]` after a failure. `[..]` matches any text within a line, a line `...` any lines. Empty
//! lines and the amount of white space do not count. Commands have the functions of `prelude.sh`.

use std::{
    fs,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use skep_tests::{
    eventually,
    kubernetes::{Tool, in_repository},
};
use tempfile::TempDir;

/// How long a command is repeated; shorter once an earlier one has failed.
const TIMEOUT: Duration = Duration::from_secs(90);
const TIMEOUT_AFTER_FAILURE: Duration = Duration::from_secs(15);

pub(crate) struct Shell {
    bash: Tool,
    kubectl: PathBuf,
    files: PathBuf,
    directory: TempDir,
}

struct Step<'a> {
    command: &'a str,
    repeated: bool,
    expected: Vec<String>,
}

impl Shell {
    pub(crate) fn new(kubectl: &str, kubeconfig: &Path) -> Self {
        Self {
            bash: Tool::at("bash", kubeconfig),
            kubectl: in_repository("target/clients/bin").join(kubectl),
            files: in_repository("tests/tests/kubernetes_api"),
            directory: tempfile::tempdir().expect("a directory"),
        }
    }

    /// Runs all commands, and prints each one whose output differs.
    pub(crate) fn check(&self, name: &str) {
        let text = fs::read_to_string(self.files.join(name)).expect("the transcript");
        let mut failures = 0;
        for step in parse(&text) {
            let deadline = Instant::now()
                + if failures == 0 {
                    TIMEOUT
                } else {
                    TIMEOUT_AFTER_FAILURE
                };
            let output = eventually(step.command, Duration::MAX, || {
                let output = self.run(step.command);
                (!step.repeated || fits(&step.expected, &output) || Instant::now() > deadline)
                    .then_some(output)
            });
            if !fits(&step.expected, &output) {
                failures += 1;
                println!(
                    "$ {}\n{}\n-- expected:\n{}\n",
                    step.command,
                    output.join("\n"),
                    step.expected.join("\n")
                );
            }
        }
        assert_eq!(failures, 0, "commands of {name} gave other output");
    }

    fn run(&self, command: &str) -> Vec<String> {
        let script = format!("exec 2>&1; . \"$FILES/prelude.sh\"; ({command}) || printf '\\n[exit %d]' $?");
        let mut bash = self.bash.command(&["-c", &script]);
        bash.current_dir(&self.directory)
            .env("FILES", &self.files)
            .env("KUBECTL", &self.kubectl);
        let output = bash.output().expect("bash starts");
        String::from_utf8_lossy(&output.stdout)
            .lines()
            .filter_map(squeeze)
            .collect()
    }
}

fn parse(text: &str) -> Vec<Step<'_>> {
    let mut steps: Vec<Step<'_>> = Vec::new();
    for line in text
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with("# "))
    {
        match line.split_once(' ') {
            Some((prompt @ ("$" | "~"), command)) => steps.push(Step {
                command,
                repeated: prompt == "~",
                expected: Vec::new(),
            }),
            _ => steps
                .last_mut()
                .expect("output follows a command")
                .expected
                .extend(squeeze(line)),
        }
    }
    steps
}

fn squeeze(line: &str) -> Option<String> {
    let words: Vec<_> = line.split_whitespace().collect();
    (!words.is_empty()).then(|| words.join(" "))
}

/// No wildcard matches an exit code.
fn fits(expected: &[String], output: &[String]) -> bool {
    let is_exit = |line: &str| line.starts_with("[exit ");
    match (expected, output) {
        ([pattern, rest @ ..], _) if pattern == "..." => {
            let most = output.iter().take_while(|line| !is_exit(line)).count();
            (0..=most).any(|skipped| fits(rest, &output[skipped..]))
        }
        ([pattern, expected @ ..], [line, output @ ..]) => {
            is_exit(pattern) == is_exit(line) && line_fits(pattern, line) && fits(expected, output)
        }
        _ => expected.is_empty() && output.is_empty(),
    }
}

fn line_fits(pattern: &str, line: &str) -> bool {
    let Some((literal, pattern)) = pattern.split_once("[..]") else {
        return pattern == line;
    };
    line.strip_prefix(literal).is_some_and(|rest| {
        (0..=rest.len())
            .filter_map(|skipped| rest.get(skipped..))
            .any(|rest| line_fits(pattern, rest))
    })
}

#[test]
fn wildcards_hide_neither_missing_lines_nor_failures() {
    let lines = |text: &str| text.lines().filter_map(squeeze).collect::<Vec<_>>();
    let expected = lines("...\nweb [..] Running\n...");
    assert!(fits(&expected, &lines("NAME\nweb   1/1   Running")));
    assert!(!fits(&expected, &lines("NAME\nweb 0/1 Pending")));
    assert!(!fits(&expected, &lines("web 1/1 Running\n[exit 1]")));
}
