//! Falco's JSON output: <https://falco.org/docs/concepts/outputs/channels/>.

use std::str::FromStr;

use serde::Deserialize;
use serde_json::Value;
use skep_api::AlertRule;

use crate::Finding;

/// Falco shortens container ids to this length.
const SHORT_ID_CHARS: usize = 12;

/// An event in Falco's JSON output.
#[derive(Debug, Deserialize)]
pub struct FalcoAlert {
    rule: String,
    priority: String,
    #[serde(default)]
    output: String,
    #[serde(default)]
    output_fields: Value,
}

impl FalcoAlert {
    /// The beginning of the engine's id of the container; `None` for the node itself.
    pub fn container_id(&self) -> Option<&str> {
        self.field("container.id")
            .filter(|id| id.len() >= SHORT_ID_CHARS && id.chars().all(|c| c.is_ascii_hexdigit()))
    }

    /// The alert as a finding of the rule `Falco`.
    pub fn finding(&self) -> Finding {
        let Self {
            rule,
            priority,
            output,
            ..
        } = self;
        let program = self.field("proc.exepath").or_else(|| self.field("proc.name"));
        let message = format!("{rule} ({priority}): {output}");
        Finding::event(
            AlertRule::Falco,
            program.unwrap_or_default(),
            message.trim_end_matches([':', ' ']),
        )
    }

    fn field(&self, name: &str) -> Option<&str> {
        self.output_fields[name].as_str()
    }
}

impl FromStr for FalcoAlert {
    type Err = String;

    fn from_str(line: &str) -> Result<Self, String> {
        serde_json::from_str(line.trim_start_matches('\u{feff}')).map_err(|error| {
            format!("not an alert of Falco ({error}): set `json_output: true` in falco.yaml")
        })
    }
}
