//! [`follow`]: types a page's commands on the machines of a site, and expects the output that the page shows.

use std::time::{Duration, Instant};

use skep_tests::{Outcome, Site, eventually};

use super::page::{Exchange, Step, steps};

const SETTLE_MAX: Duration = Duration::from_secs(90);

/// Each command has a shell of its own, which takes over the variables and the directory of the last one.
const SESSION: &str = r#"exec 2>&1; [ ! -e /run/session ] || { . /run/session; cd "$PWD"; }
set -a; trap 'export -p >/run/session' EXIT"#;
const REPOSITORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

struct Reader<'a> {
    site: &'a Site,
    machine: u8,
    printed: String,
}

pub(in crate::site) fn follow(site: &Site, text: &str) {
    assert!(text.contains("```console"), "there are no commands in: {text}");
    let mut reader = Reader {
        site,
        machine: 1,
        printed: String::new(),
    };
    for step in steps(text) {
        match step {
            Step::SwitchTo(machine) => reader.machine = machine,
            Step::Save { name, content } => reader.save(&name, &content),
            Step::Run(exchange) => reader.run(&exchange),
        }
    }
}

impl Reader<'_> {
    fn save(&self, name: &str, content: &str) {
        assert!(
            !name.starts_with("/etc/") && !name.starts_with("/usr/"),
            "the machines share {name} with the host"
        );
        let saved = self.shell(&format!(
            "mkdir -p $(dirname {name}); cat >{name} <<'END_OF_FILE'\n{content}END_OF_FILE"
        ));
        assert_eq!(saved.code, 0, "{saved:?}");
    }

    fn run(&mut self, exchange: &Exchange) {
        let command = self.complete(&exchange.command);
        eprintln!("m{} $ {command}", self.machine);
        let began = Instant::now();
        let is_as_shown = |outcome: &Outcome| {
            (outcome.code != 0) == exchange.must_fail() && exchange.missing_in(&outcome.stdout).is_none()
        };
        let outcome = eventually(&command, Duration::MAX, || {
            let outcome = self.attempt(&command);
            let is_last = !exchange.is_repeatable() || began.elapsed() > SETTLE_MAX;
            (is_last || is_as_shown(&outcome)).then_some(outcome)
        });
        eprintln!("{}({:.1?})", outcome.stdout, began.elapsed());
        assert!(
            is_as_shown(&outcome),
            "{command}: exit code {}, missing line: {:?}",
            outcome.code,
            exchange.missing_in(&outcome.stdout)
        );
        self.printed += &outcome.stdout;
    }

    /// A command with `...` stands for a line that an earlier step has printed.
    fn complete(&self, command: &str) -> String {
        let Some((start, _)) = command.split_once(" ...") else {
            return command.into();
        };
        let position = self
            .printed
            .rfind(start)
            .expect("an earlier step prints the line");
        self.printed[position..].lines().take(1).collect()
    }

    fn attempt(&self, command: &str) -> Outcome {
        if command.split(' ').take(2).eq(["skep", "up"]) {
            let is_up = self.site.up(self.machine, command.trim_end_matches('&'));
            self.shell(&format!("cat /srv/skep.log; {is_up}"))
        } else if command.ends_with('&') {
            self.shell(&format!("exec >>/srv/background.log 2>&1\n{command}"))
        } else {
            self.shell(command)
        }
    }

    fn shell(&self, command: &str) -> Outcome {
        self.site.query(
            self.machine,
            &format!("{SESSION}; REPOSITORY='{REPOSITORY}'\n{command}"),
        )
    }
}
