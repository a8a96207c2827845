//! Builds command lines. A word is a literal, a checked name, a number, or a flag with its value: no text of a user becomes a flag.

use skep_deploy_operation::{AppName, Name};

/// What is left to do of an operation.
pub enum Next {
    /// Nothing.
    Done,
    /// To run this command line, which begins with the program's name.
    Command(Vec<String>),
}

pub(super) struct Words(Vec<String>);

impl Words {
    pub(super) fn new(command: &'static str) -> Self {
        Self(
            ["skep"]
                .into_iter()
                .chain(command.split(' '))
                .map(str::to_owned)
                .collect(),
        )
    }

    pub(super) fn name(self, name: &Name) -> Self {
        self.with(name.to_string())
    }

    pub(super) fn app(self, app: &AppName) -> Self {
        self.option("--namespace", &app.namespace).name(&app.name)
    }

    pub(super) fn number(self, number: u32) -> Self {
        self.with(number.to_string())
    }

    /// Left out if the value is empty.
    pub(super) fn option(self, flag: &'static str, value: &str) -> Self {
        if value.is_empty() {
            self
        } else {
            self.with(format!("{flag}={value}"))
        }
    }

    pub(super) fn flag(self, flag: &'static str, is_on: bool) -> Self {
        if is_on { self.with(flag.to_owned()) } else { self }
    }

    fn with(mut self, word: String) -> Self {
        self.0.push(word);
        self
    }
}

impl From<Words> for Next {
    fn from(words: Words) -> Self {
        Self::Command(words.0)
    }
}
