//! `-o json` and `-o yaml` of the commands that list something other than API objects.

use clap::{Args, ValueEnum};
use serde_json::Value;

use super::{json::json, yaml::yaml};

/// `-o` of a list; to be flattened into a command's arguments.
#[derive(Args, Clone, Copy, Debug)]
pub struct ListOutput {
    /// Print an array for scripts instead of the table
    #[arg(
        id = "output",
        short = 'o',
        long = "output",
        value_name = "FORMAT",
        value_enum
    )]
    pub format: Option<ListFormat>,
}

/// A format of a list for scripts.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum ListFormat {
    /// Indented JSON.
    Json,
    /// One YAML document.
    Yaml,
}

impl ListFormat {
    /// For a command whose `-o` has further values, such as `wide`: `None` for those.
    pub(crate) fn of(output: Option<&str>) -> Option<Self> {
        Self::from_str(output?, false).ok()
    }

    pub(super) fn render(self, entries: Vec<Value>) -> anyhow::Result<String> {
        let array = Value::Array(entries);
        match self {
            Self::Json => json(&array),
            Self::Yaml => yaml(&array),
        }
    }
}

/// Makes an empty text `null` in an entry.
pub(crate) fn non_empty(text: &str) -> Option<&str> {
    (!text.is_empty()).then_some(text)
}
