//! The order of the commands in completion scripts and in suggestions for a mistyped name.

use std::mem;

use clap::Command;

/// The commands of this crate, each with the command that it follows.
const PREDECESSORS: &[(&str, &str)] = &[
    ("agent", "advise"),
    ("backup", "attach"),
    ("completion", "cluster-info"),
    ("ingress", "get"),
    ("netd", "ingress"),
    ("install", "netd"),
    ("invite", "install"),
    ("reset", "resolve"),
    ("server", "autoscale"),
    ("snapshot", "sim"),
    ("up", "uncordon"),
];

/// Moves the commands of this crate from the end to their positions among the client commands.
pub(super) fn interleave(root: &mut Command) {
    let mut commands: Vec<Command> = root.get_subcommands_mut().map(mem::take).collect();
    for (name, predecessor) in PREDECESSORS {
        let command = commands.remove(position(&commands, name));
        commands.insert(position(&commands, predecessor) + 1, command);
    }
    for (slot, command) in root.get_subcommands_mut().zip(commands) {
        *slot = command;
    }
}

fn position(commands: &[Command], name: &str) -> usize {
    commands
        .iter()
        .position(|command| command.get_name() == name)
        .expect("the table names only existing commands")
}
