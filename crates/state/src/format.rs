//! The format that the servers have agreed on.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use skep_api::format;

/// A format of the state, and the program that introduced it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Format {
    /// Counts up from 1.
    pub number: u32,
    /// The version of the program that raised the format: this and later ones support it.
    pub program: Arc<str>,
}

impl Default for Format {
    fn default() -> Self {
        Self {
            number: 1,
            program: Arc::default(),
        }
    }
}

/// The cluster has moved on to a format that this program does not support.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the cluster is at format {number}, and this program knows formats up to {}: run skep {program} or newer here, as on the other servers",
    format::NEWEST
)]
pub struct TooNew {
    number: u32,
    program: Arc<str>,
}

impl Format {
    /// The newest format that this program, of this version, supports.
    pub fn newest(program: &str) -> Self {
        Self {
            number: format::NEWEST,
            program: program.into(),
        }
    }

    /// # Errors
    /// If this program does not support the format.
    pub(crate) fn check(&self) -> Result<(), TooNew> {
        if self.number <= format::NEWEST {
            return Ok(());
        }
        Err(TooNew {
            number: self.number,
            program: self.program.clone(),
        })
    }
}
