//! Flags of writing commands: dry runs, validation, the cause of a change.

use std::fmt;

use clap::{Args, ValueEnum};
use serde_json::{Map, Value};
use skep_deploy::rollout::revisions::CHANGE_CAUSE;
use skep_proto::Validation;

/// `--dry-run`; to be flattened into a command's arguments.
#[derive(Args, Clone, Copy, Debug, Default)]
pub struct DryRunArgs {
    /// Write nothing: client only prints the object, server does everything except the write
    #[arg(long, value_enum, default_value_t, num_args = 0..=1, require_equals = true, default_missing_value = "client")]
    pub(crate) dry_run: DryRun,
}

impl DryRunArgs {
    /// True in either mode. A command that prints a plan does not distinguish them.
    pub fn is_on(self) -> bool {
        self.dry_run.into()
    }
}

/// The mode of `--dry-run`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum DryRun {
    /// Write normally.
    #[default]
    #[value(alias = "false")]
    None,
    /// Send no write.
    #[value(alias = "true")]
    Client,
    /// The server does everything except the write; a plan is the same as with client.
    Server,
}

impl From<DryRun> for bool {
    fn from(dry_run: DryRun) -> Self {
        dry_run != DryRun::None
    }
}

/// The suffix of messages.
impl fmt::Display for DryRun {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::None => "",
            Self::Client => " (dry run)",
            Self::Server => " (server dry run)",
        })
    }
}

/// `--record`; to be flattened into a command's arguments.
#[derive(Args, Clone, Copy, Debug, Default)]
pub(crate) struct RecordArgs {
    /// Record this command line as the cause of the change, for `skep rollout history`
    #[arg(long)]
    pub(crate) record: bool,
}

impl RecordArgs {
    /// Adds the command line to the object's annotations, if requested.
    pub(crate) fn note(self, document: &mut Value) {
        let metadata = document.get_mut("metadata").and_then(Value::as_object_mut);
        let Some(metadata) = metadata.filter(|_| self.record) else {
            return;
        };
        let words: Vec<String> = std::env::args().skip(1).collect();
        let annotations = metadata
            .entry("annotations")
            .or_insert_with(|| Value::Object(Map::new()));
        if let Some(annotations) = annotations.as_object_mut() {
            annotations.insert(
                CHANGE_CAUSE.to_owned(),
                format!("skep {}", words.join(" ")).into(),
            );
        }
    }
}

/// `--validate`; to be flattened into a command's arguments.
#[derive(Args, Clone, Copy, Debug, Default)]
pub(crate) struct ValidateArgs {
    /// How to treat fields that skep does not know or does not implement
    #[arg(long, value_enum, default_value_t, num_args = 0..=1, require_equals = true, default_missing_value = "strict")]
    pub(crate) validate: Validate,
}

/// How to treat fields that skep does not know or does not implement.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Validate {
    /// Refuse them.
    #[default]
    #[value(alias = "true")]
    Strict,
    /// Drop them with a warning.
    Warn,
    /// Drop them silently.
    #[value(alias = "false")]
    Ignore,
}

impl From<Validate> for Validation {
    fn from(validate: Validate) -> Self {
        match validate {
            Validate::Strict => Self::Strict,
            Validate::Warn => Self::Warn,
            Validate::Ignore => Self::Ignore,
        }
    }
}
