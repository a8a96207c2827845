//! The help of `skep` and `skep up`: one screen at first, and everything after the word `all`.

use std::{ffi::OsString, fmt::Write};

use clap::Command;

/// The commands of the first screen.
const FIRST_COMMANDS: [&str; 13] = [
    "up",
    "install",
    "invite",
    "stack",
    "apply",
    "app",
    "status",
    "get",
    "describe",
    "logs",
    "backup",
    "upgrade",
    "dashboard",
];

const AFTER_COMMANDS: &str = "
Example, in a Compose project while `skep up` runs:
  skep stack up --wait

`skep COMMAND --help` explains a command. `skep --help all` lists all of them.
";

const UP: &str = "\
Run a cluster on this machine, or join one

Usage: skep up [OPTIONS]

  --data-dir DIR       Data directory [default: /var/lib/skep]
  --node-name NAME     Name of the node [default: the host name]
  --advertise ADDRESS  The address at which other machines reach this server
  --label KEY=VALUE    Label of the node; can be repeated
  --pod-cidr CIDR      Addresses of pods [default: 10.244.0.0/16]
  --service-cidr CIDR  Addresses of Services; they cannot change later [default: 10.96.0.0/12]
  --no-ingress         Leave the ports 80 and 443 to another program

`sudo skep up` needs no option. It writes the client's config to ~/.skep/config.
Ctrl-C stops skep, and containers keep running.

  skep install up      Run it as a service, with the same options
  skep invite          Print the line with which another machine joins
  skep reset           Remove everything, once skep has stopped

`skep up --help all` lists all options.
";

/// Commands by heading of the help. A test compares it with the commands.
pub(super) const GROUPS: [(&str, &[&str]); 8] = [
    (
        "Daily commands",
        &[
            "up",
            "apply",
            "stack",
            "status",
            "get",
            "describe",
            "logs",
            "exec",
            "scale",
            "rollout",
            "delete",
            "dashboard",
        ],
    ),
    (
        "Set up machines",
        &["invite", "server", "agent", "install", "reset"],
    ),
    (
        "Cluster commands",
        &[
            "member",
            "api-address",
            "wireguard",
            "ipv6",
            "node",
            "zone",
            "upgrade",
            "volume",
            "backup",
            "token",
            "snapshot",
            "ca",
            "cert",
            "user",
            "auth",
            "sealing-key",
        ],
    ),
    (
        "Basic commands",
        &["plan", "create", "run", "expose", "tree", "explain", "edit"],
    ),
    (
        "Deploy commands",
        &[
            "autoscale",
            "set",
            "app",
            "image",
            "bundle",
            "chart",
            "seal",
            "fleet",
            "cordon",
            "uncordon",
            "drain",
            "taint",
        ],
    ),
    (
        "Look inside",
        &[
            "top",
            "advise",
            "audit",
            "attach",
            "cp",
            "port-forward",
            "debug",
            "events",
            "changes",
            "support-bundle",
            "resolve",
            "can-reach",
            "ping",
            "wait",
        ],
    ),
    (
        "Advanced commands",
        &[
            "diff", "patch", "replace", "label", "annotate", "convert", "sim", "what-if",
        ],
    ),
    (
        "Other commands",
        &["api-resources", "cluster-info", "completion", "config", "version"],
    ),
];

/// Gives `skep` and `skep up` their short help, unless the line asks for all.
pub(super) fn for_line(command: Command, words: &[OsString]) -> Command {
    let asks_for_all = |pair: &[OsString; 2]| is_help(&pair[0]) && pair[1] == "all";
    if words.array_windows().any(asks_for_all) {
        return command;
    }
    let about = command.get_about().map_or_default(ToString::to_string);
    let commands = lines(&command, &FIRST_COMMANDS);
    command
        .override_help(format!(
            "{about}\n\nUsage: skep COMMAND\n\n{commands}{AFTER_COMMANDS}"
        ))
        .mut_subcommand("up", |up| up.override_help(UP))
}

/// `skep install up --help` asks for the options of `up`, and likewise for the other daemons.
pub(super) fn without_install(mut words: Vec<OsString>) -> Vec<OsString> {
    let is_daemon = |word: &OsString| matches!(word.to_str(), Some("up" | "server" | "agent"));
    if words.get(1).is_some_and(|word| word == "install")
        && let Some(daemon) = words.iter().position(is_daemon)
        && words[daemon..].iter().any(is_help)
    {
        words.drain(1..daemon);
    }
    words
}

fn is_help(word: &OsString) -> bool {
    word == "--help" || word == "-h"
}

pub(super) fn by_group(command: &Command) -> String {
    let groups = GROUPS.map(|(title, names)| format!("{title}:\n{}", lines(command, names)));
    groups.join("\n").trim_end().to_owned()
}

fn lines(command: &Command, names: &[&str]) -> String {
    let mut text = String::new();
    for sub in names.iter().filter_map(|name| command.find_subcommand(name)) {
        let about = sub.get_about().map_or_default(ToString::to_string);
        writeln!(text, "  {:<14} {about}", sub.get_name()).expect("a string takes all text");
    }
    text
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;
    use expect_test::expect_file;

    use super::*;
    use crate::cli::Cli;

    fn help(line: &str) -> String {
        let words = without_install(line.split(' ').map(OsString::from).collect());
        let command = for_line(Cli::grouped().term_width(100), &words);
        command.try_get_matches_from(words).unwrap_err().to_string()
    }

    #[test]
    fn the_word_all_lists_the_commands_by_group() {
        expect_file![concat!(env!("CARGO_MANIFEST_DIR"), "/src/cli/help.txt")]
            .assert_eq(&help("skep --help all"));
        assert!(help("skep up -h all").contains("--oidc-issuer-url"));
    }

    #[test]
    fn the_first_help_fits_a_screen() {
        for line in [
            "skep",
            "skep -h",
            "skep --help",
            "skep up -h",
            "skep -n a up --help",
        ] {
            let text = help(line);
            assert!(
                text.lines().count() <= 24 && text.contains("--help all"),
                "{line}:\n{text}"
            );
            assert!(text.lines().all(|row| row.len() <= 100), "{line}:\n{text}");
        }
        let listed = lines(&Cli::command(), &FIRST_COMMANDS);
        assert_eq!(listed.lines().count(), FIRST_COMMANDS.len());
    }

    #[test]
    fn install_passes_a_request_for_help_on_to_the_daemon() {
        assert_eq!(help("skep install --tpm up --help"), help("skep up --help"));
        assert!(help("skep install --help up").contains("--tpm"));
    }

    #[test]
    fn the_short_help_of_up_has_real_flags_and_defaults() {
        let root = Cli::command();
        let up = root.find_subcommand("up").unwrap();
        for row in UP.lines().filter_map(|row| row.strip_prefix("  --")) {
            let name = row.split(' ').next();
            let flag = up
                .get_arguments()
                .find(|flag| flag.get_long() == name)
                .expect(row);
            let defaults = format!("{:?} {}", flag.get_default_values(), flag.get_help().unwrap());
            if let Some((_, default)) = row.split_once("[default: ") {
                assert!(
                    defaults.contains(default.trim_end_matches(']')),
                    "{row}: {defaults}"
                );
            }
        }
    }

    #[test]
    fn every_command_is_under_one_heading_of_help() {
        for sub in Cli::command().get_subcommands().filter(|sub| !sub.is_hide_set()) {
            let headings = GROUPS
                .iter()
                .filter(|(_, names)| names.contains(&sub.get_name()))
                .count();
            assert_eq!(headings, 1, "{} is under {headings} headings", sub.get_name());
        }
    }
}
