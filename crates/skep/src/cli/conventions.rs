//! Walks the command tree, and holds every command to the conventions that the manual's reference states.

use clap::{Arg, Command, CommandFactory};

use super::{Cli, flags};

/// Every command with its path, such as `skep stack rm`.
fn commands() -> Vec<(String, Command)> {
    let mut all = Vec::new();
    let mut pending = vec![("skep".to_owned(), Cli::command())];
    while let Some((path, command)) = pending.pop() {
        for sub in command.get_subcommands() {
            pending.push((format!("{path} {}", sub.get_name()), sub.clone()));
        }
        all.push((path, command));
    }
    all
}

fn is_called(command: &Command, name: &str) -> bool {
    command.get_name() == name || command.get_visible_aliases().any(|alias| alias == name)
}

fn flag<'a>(command: &'a Command, name: &str) -> Option<&'a Arg> {
    command.get_arguments().find(|arg| {
        arg.get_long_and_visible_aliases()
            .is_some_and(|names| names.contains(&name))
    })
}

fn accepts(arg: &Arg, value: &str) -> bool {
    let probe = Arg::new("value").value_parser(arg.get_value_parser().clone());
    Command::new("probe")
        .arg(probe)
        .try_get_matches_from(["probe", value])
        .is_ok()
}

#[test]
fn listing_and_removing_have_both_names() {
    let rules = [
        (&["ls", "list"][..], ["ls", "list"]),
        (&["rm", "remove", "revoke", "uninstall"][..], ["rm", "remove"]),
    ];
    for (path, command) in commands() {
        for (verbs, names) in rules {
            if verbs.iter().any(|verb| is_called(&command, verb)) {
                assert!(
                    names.iter().all(|name| is_called(&command, name)),
                    "{path} needs the names {names:?}"
                );
            }
        }
    }
}

#[test]
fn every_list_prints_json_and_yaml() {
    for (path, command) in commands() {
        let about = command.get_about().map_or_default(ToString::to_string);
        let is_list =
            is_called(&command, "ls") || about.starts_with("List ") || flag(&command, "no-headers").is_some();
        // Helm parses the `-o` of `skep chart`.
        if !is_list || command.has_subcommands() || path.starts_with("skep chart ") {
            continue;
        }
        let output = flag(&command, "output").unwrap_or_else(|| panic!("{path} needs ListOutput"));
        assert_eq!(output.get_short(), Some('o'), "{path}");
        assert!(accepts(output, "json") && accepts(output, "yaml"), "{path}");
    }
}

#[test]
fn shared_flags_come_from_the_shared_types() {
    for (path, command) in commands() {
        for (name, shared) in [
            ("dry-run", "DryRunArgs"),
            ("wait", "WaitArgs"),
            ("timeout", "TimeoutArgs"),
        ] {
            // As in kubectl, `wait --timeout=0` checks once.
            if flag(&command, name).is_some() && path != "skep wait" {
                // clap names a group after each flattened type.
                assert!(
                    command
                        .get_groups()
                        .any(|group| group.get_id().as_str() == shared),
                    "{path} --{name} must come from {shared}"
                );
            }
        }
    }
}

#[test]
fn shared_flags_take_the_same_values_everywhere() {
    let rules = [
        ("dry-run", &["none", "client", "server", "true", "false"][..]),
        ("wait", &["true", "false"][..]),
        ("timeout", &["0", "90", "1h30m"][..]),
    ];
    for (path, command) in commands() {
        for (name, values) in rules {
            let Some(arg) = flag(&command, name) else { continue };
            assert!(values.iter().all(|value| accepts(arg, value)), "{path} --{name}");
            assert!(!accepts(arg, "maybe"), "{path} --{name}");
            assert_eq!(arg.is_require_equals_set(), name != "timeout", "{path} --{name}");
        }
    }
}

#[test]
fn a_command_that_can_wait_has_wait_and_timeout() {
    for (path, command) in commands() {
        let has = |name| flag(&command, name).is_some();
        // These two wait for a command, and pass its flags to the container.
        if (has("wait") || has("detach") || has("wait-timeout"))
            && !["skep stack run", "skep stack exec"].contains(&path.as_str())
        {
            assert!(has("wait") && has("timeout"), "{path} needs WaitArgs");
        }
    }
}

#[test]
fn a_removal_that_can_erase_data_has_both_spellings_and_a_dry_run() {
    for (path, command) in commands() {
        let has = |name| flag(&command, name).is_some();
        if is_called(&command, "rm") && (has("volumes") || has("delete-claims")) {
            assert!(has("volumes") && has("delete-claims") && has("dry-run"), "{path}");
        }
    }
}

#[test]
fn released_spellings_are_accepted() {
    for line in [
        "skep stack deploy --detach=false --timeout 1m --dry-run shop",
        "skep stack stop -d --wait-timeout 1m shop",
        "skep stack rm --hand-back shop",
        "skep stack ls --format json",
        "skep stack stop --timeout 90 shop",
        "skep stack up -c a.yaml,b.yaml shop",
        "skep stack down --volumes shop blog",
        "skep stack exec shop -T web --index 2 -- ls -l",
        "skep stack logs -n shop shop",
        "skep app sync shop --dry-run=true --wait=false",
        "skep image prune --dry-run=false",
        "skep upgrade skep.bundle --paused --detach",
        "skep upgrade status",
        "skep upgrade status --wait=true",
    ] {
        let root = Cli::grouped();
        let words = skep_cli::translate_compose_line(&root, line.split(' ').map(Into::into).collect());
        let words = flags::plain(&root, words.unwrap());
        if let Err(error) = root.try_get_matches_from(words) {
            panic!("{line}: {error}");
        }
    }
}
