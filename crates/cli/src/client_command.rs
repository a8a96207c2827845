//! [`ClientCommand`]: all client commands as one set of subcommands, whose arguments stay private.

use std::{pin::Pin, process::ExitCode};

use clap::{ArgMatches, FromArgMatches, Subcommand};
use skep_client::Context;

use crate::{
    commands::{self, Command, app::AppArgs},
    output,
};

/// A client command with its arguments. The program flattens it into its own subcommands.
#[derive(Debug)]
pub struct ClientCommand(Box<Command>);

impl ClientCommand {
    /// `skep app pull`, without the work of a parser.
    pub fn app_pull() -> Self {
        Self(Box::new(Command::App(AppArgs::pull())))
    }

    /// Runs the command. The future is boxed here because an `async fn` is compiled in the crate that awaits it.
    ///
    /// # Errors
    /// The error that ended it; [`exit_code`](crate::exit_code) prints it.
    #[inline(never)]
    pub fn run(self, ctx: &Context) -> Pin<Box<dyn Future<Output = anyhow::Result<ExitCode>> + '_>> {
        if matches!(*self.0, Command::Events(_) | Command::Get(_)) {
            output::end_with_reader();
        }
        Box::pin(commands::run(*self.0, ctx))
    }
}

impl FromArgMatches for ClientCommand {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Self::from_arg_matches_mut(&mut matches.clone())
    }

    fn from_arg_matches_mut(matches: &mut ArgMatches) -> Result<Self, clap::Error> {
        Command::from_arg_matches_mut(matches).map(|command| Self(Box::new(command)))
    }

    /// Replaces the command. Nothing updates one, and clap's code for that would be compiled for every flag.
    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Subcommand for ClientCommand {
    fn augment_subcommands(root: clap::Command) -> clap::Command {
        Command::augment_subcommands(root)
    }

    fn augment_subcommands_for_update(root: clap::Command) -> clap::Command {
        Command::augment_subcommands(root)
    }

    fn has_subcommand(name: &str) -> bool {
        Command::has_subcommand(name)
    }
}
