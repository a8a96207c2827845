//! [`StackHint`]: leads from a command of Compose that was typed without the word `stack` to the one that skep has.

use std::{ffi::OsString, fmt};

use clap::{Arg, ArgMatches, Command};
use skep_api::stack::member_name;

use crate::{
    commands::stack::translate_compose_line,
    shell::{skep_line, typed_arguments},
};

/// Words that are typed out of habit in the place of `stack`.
const PROGRAMS: [&str; 3] = ["docker", "compose", "docker-compose"];

/// The command line of this process, read as one of `skep stack`. It is displayed as advice.
#[derive(Debug)]
pub struct StackHint {
    /// The first word that is no flag.
    typed: String,
    /// True if skep has a command of its own by that name.
    is_command: bool,
    /// Begin with `stack`.
    arguments: Vec<String>,
    verb: String,
    reading: Reading,
}

/// What `skep stack` makes of the line.
#[derive(Debug)]
enum Reading {
    /// With the arguments that are no flags.
    Accepted(Vec<String>),
    /// A verb or flag of Compose that skep lacks, with the advice.
    Refused(clap::Error),
    Invalid,
}

impl StackHint {
    /// `None` if the line is not Compose's.
    pub fn of_process(root: &Command) -> Option<Self> {
        let stack = root.find_subcommand("stack")?;
        let mut arguments = typed_arguments();
        let typed = arguments[verb_index(root, stack, &arguments)?].clone();
        // `skep backup ls` is not about a stack called `ls`.
        let own = root.find_subcommand(&typed);
        if own.is_some_and(|own| arguments.iter().any(|word| own.find_subcommand(word).is_some())) {
            return None;
        }
        let verb = loop {
            match verb_index(root, stack, &arguments) {
                Some(index) if PROGRAMS.contains(&arguments[index].as_str()) => arguments.remove(index),
                index => break index.map_or_default(|index| arguments[index].clone()),
            };
        };
        arguments.insert(0, "stack".to_owned());
        let is_command = own.is_some();
        let is_verb = stack.find_subcommand(&verb).is_some();
        let reading = Reading::of(root, &arguments);
        let is_composes = match reading {
            _ if PROGRAMS.contains(&typed.as_str()) => true,
            Reading::Accepted(_) => true,
            Reading::Refused(_) => is_verb || !is_command && Reading::refuses_verb(root, &verb),
            Reading::Invalid => is_verb && !is_command,
        };
        is_composes.then_some(Self {
            typed,
            is_command,
            arguments,
            verb,
            reading,
        })
    }

    /// The typed command, if skep has none by that name.
    pub fn missing_command(&self) -> Option<&str> {
        (!self.is_command).then_some(&self.typed)
    }

    /// True if the current directory has a Compose project, and the line names one of its services, or nothing at all.
    pub fn fits_local_project(&self) -> bool {
        let (Reading::Accepted(words), Some(services)) = (&self.reading, local_services()) else {
            return false;
        };
        // Also `SERVICE:PATH` and `SERVICE=REPLICAS`.
        let mut names = words.iter().filter_map(|word| word.split([':', '=']).next());
        words.is_empty() || names.any(|name| services.contains(&member_name(name)))
    }
}

impl fmt::Display for StackHint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("for a Compose project, use ")?;
        match &self.reading {
            Reading::Refused(advice) => {
                let advice = advice.to_string();
                write!(
                    f,
                    "`skep stack`. {}",
                    advice.trim_start_matches("error: ").trim_end()
                )
            }
            // Compose's `rm` only removes stopped containers.
            _ if matches!(self.verb.as_str(), "rm" | "remove") => {
                f.write_str("`skep stack stop SERVICE`; `skep stack down STACK` removes a whole stack")
            }
            _ => write!(f, "`{}`", skep_line(&self.arguments)),
        }
    }
}

impl Reading {
    fn of(root: &Command, arguments: &[String]) -> Self {
        let words = std::iter::once("skep").chain(arguments.iter().map(String::as_str));
        match translate_compose_line(root, words.map(OsString::from).collect()) {
            Err(advice) => Self::Refused(advice),
            Ok(words) => match root.clone().try_get_matches_from(words) {
                Ok(matches) => Self::Accepted(positionals(root, &matches)),
                Err(_) => Self::Invalid,
            },
        }
    }

    fn refuses_verb(root: &Command, verb: &str) -> bool {
        matches!(
            Self::of(root, &["stack", verb].map(str::to_owned)),
            Self::Refused(_)
        )
    }
}

/// The place of the first word that is neither a flag of `skep` or `skep stack`, nor the value of one.
fn verb_index(root: &Command, stack: &Command, arguments: &[String]) -> Option<usize> {
    let takes_value = |word: &str| {
        let is_meant = |flag: &&Arg| {
            flag.get_long().is_some_and(|long| word == format!("--{long}"))
                || flag.get_short().is_some_and(|short| word == format!("-{short}"))
        };
        let flag = root.get_arguments().chain(stack.get_arguments()).find(is_meant);
        flag.is_some_and(|flag| flag.get_action().takes_values() && !flag.is_require_equals_set())
    };
    let mut index = 0;
    while arguments.get(index)?.starts_with('-') {
        index += 1 + usize::from(takes_value(&arguments[index]));
    }
    Some(index)
}

/// The arguments of the innermost subcommand that are no flags.
fn positionals(command: &Command, matches: &ArgMatches) -> Vec<String> {
    if let Some((name, inner)) = matches.subcommand()
        && let Some(subcommand) = command.find_subcommand(name)
    {
        return positionals(subcommand, inner);
    }
    let values = command
        .get_positionals()
        .filter_map(|arg| matches.get_raw(arg.get_id().as_str()));
    values
        .flatten()
        .map(|value| value.to_string_lossy().into_owned())
        .collect()
}

/// The services of the project in the current directory, by the names of their objects.
fn local_services() -> Option<Vec<String>> {
    let loader = skep_deploy::stack::project::Loader {
        env_files: &[],
        profiles: &[],
        directory: None,
        diagnostics: |_| {},
    };
    let outline = loader.read(&[], None).ok()?.outline("").unwrap_or_default();
    Some(outline.services().map(member_name).collect())
}
