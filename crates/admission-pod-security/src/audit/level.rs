//! [`Level`]: the requirements of an audit.

use std::{fmt, str::FromStr};

use skep_api::PodSpec;

use crate::{Standard, strict};

/// A standard, or `strict`: `restricted` with a read-only root file system and limits.
#[derive(Clone, Copy, Debug)]
pub struct Level {
    pub(super) standard: Standard,
    is_strict: bool,
}

impl Level {
    /// The violations beyond those of the standard.
    pub(super) fn strict_violations(self, spec: &PodSpec) -> Vec<String> {
        if self.is_strict {
            strict::violations(spec)
        } else {
            Vec::new()
        }
    }

    pub(super) fn fix(self, spec: &mut PodSpec) {
        self.standard.fix(spec);
        if self.is_strict {
            strict::fix(spec);
        }
    }
}

impl From<Standard> for Level {
    fn from(standard: Standard) -> Self {
        Self {
            standard,
            is_strict: false,
        }
    }
}

impl FromStr for Level {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.split_once(':').unwrap_or((text, "latest")) {
            (strict::NAME, version) => Ok(Self {
                standard: format!("restricted:{version}").parse()?,
                is_strict: true,
            }),
            _ => text.parse::<Standard>().map(Self::from),
        }
    }
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_strict {
            write!(f, "{}:{}", strict::NAME, self.standard.version)
        } else {
            write!(f, "{}", self.standard)
        }
    }
}
