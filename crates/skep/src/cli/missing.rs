//! Explains which command to use instead of kubectl commands that skep lacks.

use clap::error::{ContextKind, ContextValue, ErrorKind};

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

/// The explanation for an unknown command or flag of kubectl; `None` for other errors. `first` is the first word on the
/// command line.
pub(crate) fn explain(error: &clap::Error, first: Option<&str>) -> Option<String> {
    let Some(ContextValue::String(name)) = error.get(ContextKind::InvalidSubcommand) else {
        return None;
    };
    if error.kind() != ErrorKind::InvalidSubcommand || first != Some(name.as_str()) {
        return None;
    }
    let (name, instead) = COMMANDS.iter().find(|(known, _)| known == name)?;
    Some(format!("skep has no command `{name}`: {instead}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::Cli;

    #[test]
    fn commands_of_kubectl_are_answered_with_what_there_is() {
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
            assert!(command.find_subcommand(name).is_none(), "{name}");
        }
    }
}
