//! `--trust-record`, and the question that takes its place on a terminal.

use std::{
    collections::BTreeSet,
    io::{self, IsTerminal},
    sync::Mutex,
};

use clap::Args;
use skep_deploy::authority::Consent;

/// The lines that the user has agreed to: a command checks a record again before each step that reads it anew.
static ACCEPTED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

/// The flag of the commands that act on the records of releases; to be flattened into a command's arguments.
#[derive(Args, Debug)]
pub(crate) struct ConsentArgs {
    /// Do what a stored release asks for, also where its author may not do that
    #[arg(long)]
    pub trust_record: bool,
}

impl ConsentArgs {
    pub(crate) fn consent(&self) -> Consent {
        if self.trust_record {
            Consent::Given
        } else if io::stdin().is_terminal() && io::stderr().is_terminal() {
            Consent::Ask(ask)
        } else {
            Consent::Refused
        }
    }

    /// For a command that works on several clusters at once, and so cannot ask.
    pub(crate) fn unattended(&self) -> Consent {
        if self.trust_record {
            Consent::Given
        } else {
            Consent::Refused
        }
    }
}

fn ask(lines: &[String]) -> bool {
    let Ok(mut accepted) = ACCEPTED.lock() else {
        return false;
    };
    if lines.iter().all(|line| accepted.contains(line)) {
        return true;
    }
    eprint!("Warning: {}\nDo it with your rights? [y/N] ", lines.join("\n"));
    let answer = io::stdin()
        .lines()
        .next()
        .and_then(Result::ok)
        .unwrap_or_default();
    let is_yes = matches!(answer.trim().to_lowercase().as_str(), "y" | "yes");
    if is_yes {
        accepted.extend(lines.iter().cloned());
    }
    is_yes
}
