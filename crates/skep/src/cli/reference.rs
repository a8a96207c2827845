//! Generates the manual's reference of commands from the definition of the command line.

use clap::{Arg, Command, CommandFactory};
use expect_test::expect_file;

use super::{Cli, help::GROUPS};

const INTRODUCTION: &str = "\
# Commands and flags

These pages are generated from the program. `skep COMMAND --help` and `man skep-COMMAND` also show examples. Where several commands do one job, [one is recommended](other-ways.md).

";

const CONVENTIONS: &str = "
## Conventions

- `ls` and `list` are the same command. So are `rm` and `remove`, which also stand for `revoke` and `uninstall`.
- With `-o json` or `-o yaml`, a list is one array, `[]` if it is empty. Keys are camelCase, sizes are bytes, times are RFC 3339, and
  an absent value is `null`. `get` and `events` print API objects as kubectl does, and `skep status` prints one document.
- `--dry-run` changes nothing. With `--dry-run=server`, the server also checks each write of an object; a command that prints a plan,
  such as `stack rm`, prints the same plan in both modes.
- `--wait` waits for the outcome, and `--wait=false` does not; either overrides `--detach`. Waiting is the default, except for
  `stack deploy`, `stack up` and `upgrade status`.
- `--timeout 5m` ends the wait with exit code 1; it does not imply `--wait`. `0` means no limit, except that `skep wait --timeout 0` checks once, as kubectl does.
- `stack rm` and `app rm` erase volumes only with `--volumes` or its synonym `--delete-claims`. So does `stack down -v`. They do not ask: try `--dry-run` first.
- A stack is in the namespace of its name, and accepts no other `-n`. Without `-n`, `app status`, `history`, `diff`, `sync` and `rollback`
  look in the current namespace, and then in that of the application's name. `app rm` stays in the current one. If the application is
  elsewhere, the error has the command for that namespace.
- `skep chart` passes `-o`, `--dry-run`, `--wait` and `--timeout` to Helm, and `stack run` passes them to the container.

## Global flags
";

#[test]
fn the_reference_has_every_command_and_flag() {
    // Not built, so that the subcommands inherit neither the global flags nor `--help`.
    let root = Cli::command();
    let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/commands");
    let mut index = INTRODUCTION.to_owned();
    for (title, names) in GROUPS {
        let file = title
            .trim_end_matches(" commands")
            .to_lowercase()
            .replace(' ', "-")
            + ".md";
        let mut page = format!("# {title}\n");
        let mut links = Vec::new();
        for name in names {
            page += &section("skep", root.find_subcommand(name).unwrap());
            links.push(format!("[{name}](commands/{file}#skep-{name})"));
        }
        expect_file![format!("{directory}/{file}")].assert_eq(&page);
        index += &format!("- **{title}:** {}\n", links.join(", "));
    }
    expect_file![format!("{directory}.md")].assert_eq(&(index + CONVENTIONS + &table(&root)));
}

/// A command, followed by its subcommands.
fn section(parent: &str, command: &Command) -> String {
    let name = format!("{parent} {}", command.get_name());
    let about = prose(command.get_about()) + &list("Alias", command.get_visible_aliases());
    let own = format!("\n## {name}\n\n{about}\n{}", table(command));
    let subcommands = command.get_subcommands().filter(|sub| !sub.is_hide_set());
    subcommands.fold(own, |text, sub| text + &section(&name, sub))
}

fn table(command: &Command) -> String {
    let mut arguments: Vec<&Arg> = command.get_arguments().filter(|arg| !arg.is_hide_set()).collect();
    if arguments.is_empty() {
        return String::new();
    }
    arguments.sort_by_key(|arg| !arg.is_positional());
    let cell = |text: String| text.trim().replace('|', "\\|");
    let row = |arg| format!("| `{}` | {} |\n", cell(syntax(arg)), cell(meaning(arg)));
    let rows: String = arguments.into_iter().map(row).collect();
    format!("\n| argument | meaning |\n|---|---|\n{rows}")
}

/// Such as `-n, --namespace NAME`, `--wait[=WAIT]` or `NODE...`.
fn syntax(arg: &Arg) -> String {
    let names = arg.get_value_names().map(|names| names.join(" "));
    let value = names.unwrap_or_else(|| arg.get_id().as_str().to_uppercase());
    let short = arg.get_short();
    let long = arg.get_long();
    let flags = [
        short.map(|short| format!("-{short}")),
        long.map(|long| format!("--{long}")),
    ];
    let flags = flags.into_iter().flatten().collect::<Vec<_>>().join(", ");
    if arg.is_positional() {
        let dashes = if arg.is_last_set() { "-- " } else { "" };
        let repeats = matches!(arg.get_action(), clap::ArgAction::Append);
        format!("{dashes}{value}{}", if repeats { "..." } else { "" })
    } else if !arg.get_action().takes_values() {
        flags
    } else if arg.get_num_args().is_some_and(|count| count.min_values() == 0) {
        format!("{flags}[={value}]")
    } else {
        format!("{flags} {value}")
    }
}

/// Names the environment variable, but not its value.
fn meaning(arg: &Arg) -> String {
    let takes_values = arg.get_action().takes_values();
    let values = arg.get_possible_values();
    let values = values.iter().filter(|value| takes_values && !value.is_hide_set());
    let defaults = arg.get_default_values().iter().filter_map(|value| value.to_str());
    let defaults = defaults.filter(|value| !value.is_empty() && !arg.is_hide_default_value_set());
    let aliases = arg.get_visible_aliases().unwrap_or_default();
    let aliases: Vec<String> = aliases.iter().map(|alias| format!("--{alias}")).collect();
    [
        prose(arg.get_help()),
        if arg.is_required_set() { " Required." } else { "" }.to_owned(),
        list("Values", values.map(clap::builder::PossibleValue::get_name)),
        list("Default", defaults),
        list("Alias", aliases.iter().map(String::as_str)),
        list(
            "Environment",
            arg.get_env().and_then(|name| name.to_str()).into_iter(),
        ),
    ]
    .concat()
}

/// A help text as a sentence on one line, with Markdown's marks escaped outside code spans.
fn prose(help: Option<&clap::builder::StyledStr>) -> String {
    let Some(help) = help else { return String::new() };
    let mut text = String::new();
    let mut is_code = false;
    for character in help.to_string().trim_end_matches('.').chars() {
        is_code ^= character == '`';
        if !is_code && matches!(character, '<' | '*' | '\\') {
            text.push('\\');
        }
        text.push(if character == '\n' { ' ' } else { character });
    }
    text + "."
}

/// Such as `` Default: `5`.``; empty without items.
fn list<'a>(label: &str, items: impl Iterator<Item = &'a str>) -> String {
    let items: Vec<String> = items.map(|item| format!("`{item}`")).collect();
    if items.is_empty() {
        return String::new();
    }
    format!(" {label}: {}.", items.join(", "))
}
