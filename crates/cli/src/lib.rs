//! The client commands of `skep`: their arguments, prompts and output. [`ClientCommand`] is the entry point.
//!
//! Nothing here depends on a daemon, so an edit of one does not rebuild these commands.

// First, as its macros replace those of the standard library in all other modules.
#[macro_use]
mod stderr;

mod args;
mod client_command;
mod commands;
mod failures;
mod manifests;
pub mod operation;
pub mod output;
mod past;
pub mod secret_input;
mod shell;
mod stack_hint;

pub use args::{taint::parse_taint, write::DryRunArgs};
pub use client_command::ClientCommand;
pub use commands::stack::translate_compose_line;
pub use failures::exit_code;
pub use past::parse_age;
use skep_api::duration;
pub use stack_hint::StackHint;
