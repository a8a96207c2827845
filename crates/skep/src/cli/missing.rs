//! Explains which command to use instead of those that skep lacks: kubectl's, Compose's, and likely guesses.

use clap::error::{ContextKind, ContextValue, ErrorKind};
use skep_cli::StackHint;

const COMMANDS: &[(&str, &str)] = &[
    (
        "api-versions",
        "`skep api-resources` lists each kind with its version",
    ),
    (
        "certificate",
        "`skep user add` issues certificates, and `kubectl certificate` works with skep's config",
    ),
    (
        "kustomize",
        "`skep apply -k DIRECTORY` applies a kustomization; with `--dry-run=client -o yaml` it prints the result",
    ),
    (
        "proxy",
        "`kubectl proxy` works with skep's config, and `skep dashboard` opens the dashboard",
    ),
];

/// The verbs of `skep stack` that have a counterpart outside of stacks.
const COUNTERPARTS: &[(&str, &str)] = &[
    ("deploy", "skep apply"),
    ("history", "skep app history"),
    ("images", "skep image ls"),
    ("list", "skep get"),
    ("ls", "skep get"),
    ("ps", "skep get pods"),
    ("remove", "skep delete"),
    ("restart", "skep rollout restart"),
    ("restore", "skep backup restore"),
    ("rm", "skep delete"),
    ("rollback", "skep app rollback"),
    ("services", "skep get services"),
];

/// The explanation for a listed command; `None` for other errors. `first` is the first word on the command line.
pub(crate) fn explain(error: &clap::Error, first: Option<&str>) -> Option<String> {
    let Some(ContextValue::String(name)) = error.get(ContextKind::InvalidSubcommand) else {
        return None;
    };
    if error.kind() != ErrorKind::InvalidSubcommand {
        return None;
    }
    let typed = match first? {
        first if first == name => name.clone(),
        parent => format!("{parent} {name}"),
    };
    let (_, instead) = COMMANDS.iter().find(|(known, _)| *known == typed)?;
    Some(format!("skep has no command `{typed}`: {instead}"))
}

/// The explanation for a command that only `skep stack` or Compose has.
pub(crate) fn explain_stack_verb(hint: &StackHint) -> Option<String> {
    let typed = hint.missing_command()?;
    let counterpart = COUNTERPARTS.iter().find(|(verb, _)| *verb == typed);
    let otherwise = counterpart.map(|(_, command)| format!("; otherwise `{command}`"));
    Some(format!(
        "skep has no command `{typed}`: {hint}{}",
        otherwise.unwrap_or_default()
    ))
}

/// Takes `reset` out of the parser's suggestions: it resembles `restart` and `restore`, and removes skep from the machine.
pub(crate) fn withhold_reset(error: &mut clap::Error) {
    if let Some(ContextValue::Strings(mut similar)) = error.get(ContextKind::SuggestedSubcommand).cloned() {
        similar.retain(|name| name != "reset");
        error.remove(ContextKind::SuggestedSubcommand);
        if !similar.is_empty() {
            error.insert(ContextKind::SuggestedSubcommand, ContextValue::Strings(similar));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::Cli;

    #[test]
    fn missing_commands_are_answered_with_what_there_is() {
        let hint_for = |line: &str| {
            let error = Cli::grouped().try_get_matches_from(line.split(' ')).unwrap_err();
            explain(&error, line.split(' ').nth(1))
        };
        assert!(hint_for("skep proxy").unwrap().contains("kubectl proxy"));
        assert_eq!(hint_for("skep gte pods"), None);
        assert_eq!(hint_for("skep rollout proxy"), None);
    }

    #[test]
    fn existing_commands_are_not_reported_as_missing() {
        let command = Cli::grouped();
        for (name, _) in COMMANDS {
            let found = name
                .split(' ')
                .try_fold(&command, |parent, word| parent.find_subcommand(word));
            assert!(found.is_none(), "{name}");
        }
    }
}
