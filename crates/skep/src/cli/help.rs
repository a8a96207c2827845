//! The list of commands in the help, grouped like kubectl's.

use std::fmt::Write;

/// The first heading; the example follows its commands.
const DAILY: &str = "Daily commands";

const EXAMPLE: &str = "\
Example, while `skep up` runs:
  skep stack deploy -c compose.yaml --wait shop
  skep get pods -n shop
  skep stack logs shop web

";

/// Commands by heading of the help. A test compares it with the commands.
pub(super) const GROUPS: [(&str, &[&str]); 8] = [
    (
        DAILY,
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
            "site",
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

pub(super) fn by_group(command: &clap::Command) -> String {
    let mut text = String::new();
    for (title, names) in GROUPS {
        let present: Vec<_> = names
            .iter()
            .filter_map(|name| command.get_subcommands().find(|sub| sub.get_name() == *name))
            .collect();
        if present.is_empty() {
            continue;
        }
        writeln!(text, "{title}:").expect("a string takes all text");
        for sub in present {
            let about = sub.get_about().map_or_default(ToString::to_string);
            writeln!(text, "  {:<14} {about}", sub.get_name()).expect("a string takes all text");
        }
        text.push('\n');
        if title == DAILY {
            text.push_str(EXAMPLE);
        }
    }
    text.truncate(text.trim_end().len());
    text
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;
    use expect_test::expect_file;

    use super::*;
    use crate::cli::Cli;

    #[test]
    fn help_lists_the_commands_by_group() {
        let help = Cli::grouped().term_width(100).render_help().to_string();
        expect_file![concat!(env!("CARGO_MANIFEST_DIR"), "/src/cli/help.txt")].assert_eq(&help);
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
