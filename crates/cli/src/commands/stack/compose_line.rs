//! Prepares a command line that was typed for `docker compose`, before it is parsed. Compose gives other meanings to skep's global
//! flags `-n`, `-s` and `-v`, and passes all words after a service to its container.

use std::{collections::VecDeque, ffi::OsString};

use clap::{Arg, Command, error::ErrorKind};

use super::{refusals, target::Locator};

/// The words for the parser of `root`. Those of other commands than `skep stack` stay as they are.
///
/// # Errors
/// For a verb or flag of Compose that skep lacks.
pub fn translate_compose_line(root: &Command, words: Vec<OsString>) -> Result<Vec<OsString>, clap::Error> {
    let texts: Option<VecDeque<String>> = words
        .iter()
        .map(|word| word.to_str().map(str::to_owned))
        .collect();
    let Some(mut rest) = texts else { return Ok(words) };
    let line = Line {
        commands: vec![root],
        done: Vec::from_iter(rest.pop_front()),
        rest,
        ..Line::default()
    };
    match line.translate() {
        Ok(Some(translated)) => Ok(translated.into_iter().map(OsString::from).collect()),
        Ok(None) => Ok(words),
        Err(message) => Err(clap::Error::raw(ErrorKind::UnknownArgument, message + "\n")),
    }
}

#[derive(Default)]
struct Line<'a> {
    /// The root, `stack` and the verb, as far as they have been read.
    commands: Vec<&'a Command>,
    done: Vec<String>,
    rest: VecDeque<String>,
    /// The words after the verb that are no flags.
    arguments: Vec<String>,
    locator: Locator,
    /// A `-v` has become `--volumes`.
    erases: bool,
    /// There is a `--timeout` without a unit.
    has_seconds: bool,
}

impl<'a> Line<'a> {
    /// `None` leaves the line to the parser.
    fn translate(mut self) -> Result<Option<Vec<String>>, String> {
        while let Some(word) = self.rest.pop_front() {
            if word.len() > 1 && word.starts_with('-') && word != "--" {
                self.flag(&word)?;
            } else if self.commands.len() < 3 {
                if !self.descend(word)? {
                    return Ok(None);
                }
            } else if word == "--" || matches!(self.verb(), "exec" | "run") {
                self.rest.push_front(word);
                self.protect_command();
                break;
            } else {
                self.arguments.push(word.clone());
                self.done.push(word);
            }
        }
        self.check()?;
        self.done.extend(self.rest);
        Ok(Some(self.done))
    }

    fn verb(&self) -> &'a str {
        self.commands[self.commands.len() - 1].get_name()
    }

    /// False if the word leads to no verb of `skep stack`.
    fn descend(&mut self, word: String) -> Result<bool, String> {
        if self.commands.len() == 1 && word != "stack" {
            return Ok(false);
        }
        if let Some(advice) = refusals::of_verb(&word) {
            return Err(format!("Compose's `{word}` is not supported: {advice}"));
        }
        let found = self.commands[self.commands.len() - 1].find_subcommand(&word);
        self.commands.extend(found);
        self.done.push(word);
        Ok(found.is_some())
    }

    /// Reads one flag with its value. Of `-dT`, that is `-d`.
    fn flag(&mut self, word: &str) -> Result<(), String> {
        let end = if word.starts_with("--") {
            word.find('=')
        } else {
            word.char_indices().nth(2).map(|(index, _)| index)
        };
        let (typed, tail) = word.split_at(end.unwrap_or(word.len()));
        let value = match tail {
            "" => self.rest.front().cloned(),
            _ => Some(tail.strip_prefix('=').unwrap_or(tail).to_owned()),
        };
        let name = self.meaning(typed, tail, value.as_deref().unwrap_or_default())?;
        let argument = self.argument(name);
        let takes_value =
            argument.is_some_and(|arg| arg.get_action().takes_values() && !arg.is_require_equals_set());
        if let Some(value) = value.filter(|_| takes_value) {
            self.note(argument.and_then(Arg::get_long).unwrap_or_default(), &value);
            if tail.is_empty() {
                self.done.push(name.to_owned());
                self.done.extend(self.rest.pop_front());
            } else {
                self.done.push(format!("{name}={value}"));
            }
        } else if argument.is_some() && !tail.is_empty() && !tail.starts_with('=') {
            self.done.push(name.to_owned());
            self.rest.push_front(format!("-{tail}"));
        } else {
            self.done.push(format!("{name}{tail}"));
        }
        Ok(())
    }

    /// skep's name for a flag.
    fn meaning<'f>(&mut self, flag: &'f str, tail: &str, value: &str) -> Result<&'f str, String> {
        Ok(match (self.verb(), flag) {
            (_, "-s") if value.contains("://") => flag,
            (_, "-v") if tail.starts_with('=') && value.parse::<u8>().is_ok() => flag,
            (_, "--timeout") => {
                self.has_seconds = value.parse::<u64>().is_ok();
                flag
            }
            ("kill", "-s") => "--signal",
            ("logs", "-n") if value == "all" || value.parse::<u64>().is_ok() => "--tail",
            ("down" | "rm", "-v") => {
                self.erases = true;
                "--volumes"
            }
            ("config", "-o" | "--output") if !matches!(value, "json" | "yaml") => {
                return Err(self.refusal(flag, "redirect the output; here it chooses json or yaml"));
            }
            (verb, _) => match refusals::of_flag(verb, flag) {
                Some(advice) => return Err(self.refusal(flag, advice)),
                None => flag,
            },
        })
    }

    fn argument(&self, flag: &str) -> Option<&'a Arg> {
        let is_meant = |argument: &&Arg| match flag.strip_prefix("--") {
            Some(long) => argument
                .get_long_and_visible_aliases()
                .is_some_and(|names| names.contains(&long)),
            None => argument.get_short() == flag.chars().nth(1),
        };
        self.commands
            .iter()
            .rev()
            .copied()
            .flat_map(Command::get_arguments)
            .find(is_meant)
    }

    fn note(&mut self, long: &str, value: &str) {
        match long {
            "file" => self.locator.file.push(value.into()),
            "env-file" => self.locator.project.env_file.push(value.into()),
            "project-directory" => self.locator.project.project_directory = Some(value.into()),
            "project-name" => self.locator.project_name = Some(value.to_owned()),
            _ => {}
        }
    }

    /// After Compose's SERVICE, no word is a flag of skep. After STACK, flags may still follow.
    fn protect_command(&mut self) {
        self.arguments.extend(self.rest.iter().cloned());
        if self.rest[0] != "--" && self.is_composes(true) {
            if self.rest.get(1).is_some_and(|word| word == "--") {
                self.rest.remove(1);
            }
            self.rest.push_front("--".to_owned());
        }
    }

    /// True if no argument names a stack.
    fn is_composes(&self, needs_service: bool) -> bool {
        self.arguments.is_empty()
            || self.locator.project_name.is_some()
            || self
                .locator
                .peek()
                .is_ok_and(|local| local.begins_with_service(&self.arguments, needs_service))
    }

    fn check(&self) -> Result<(), String> {
        // With a stack's name, `-v` has meant `--verbose`: a script that has it must not begin to erase data.
        if self.erases && (self.verb() == "rm" || !self.arguments.is_empty()) {
            return Err(self.refusal(
                "-v",
                "only `down -v` without arguments is clear; write --volumes or --verbose",
            ));
        }
        if self.has_seconds
            && matches!(self.verb(), "up" | "down" | "stop" | "restart")
            && self.is_composes(false)
        {
            return Err(self.refusal("--timeout", refusals::GRACE));
        }
        Ok(())
    }

    fn refusal(&self, flag: &str, advice: &str) -> String {
        let typed = format!("{} {flag}", self.verb());
        format!(
            "Compose's `{}` is not supported: {advice}",
            typed.trim_start_matches("stack ")
        )
    }
}
