//! Names that are checked when they are parsed.

use std::{fmt, ops::Deref};

use serde::{Deserialize, Serialize};
use skep_api::names;

/// A DNS subdomain. It cannot pass for a flag, a path or a part of a selector.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct Name(String);

/// Identifies an application.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AppName {
    /// For a stack, also the stack's name.
    pub namespace: Name,
    /// The name of the Application.
    pub name: Name,
}

impl TryFrom<String> for Name {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        match names::dns_subdomain(&text) {
            Some(problem) => Err(format!("the name `{text:.80}` {problem}")),
            None => Ok(Self(text)),
        }
    }
}

impl Deref for Name {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
