//! The operating system and CPU that an image is built for.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

use crate::Error;

/// Written `linux/arm64` or `linux/arm/v7`, with Go's names.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct Platform {
    /// Such as `amd64`.
    pub architecture: String,
    /// Such as `linux`; `unknown` for attestations.
    pub os: String,
    /// Such as `v7`; usually empty.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub variant: String,
}

impl Platform {
    /// Linux on this architecture, in Go's or the kernel's spelling.
    pub fn linux(architecture: &str) -> Self {
        let architecture = match architecture {
            "x86_64" | "x86-64" => "amd64",
            "aarch64" => "arm64",
            other => other,
        };
        Self {
            architecture: architecture.to_owned(),
            os: "linux".to_owned(),
            variant: String::new(),
        }
    }

    /// The platform of this machine.
    pub fn host() -> Self {
        Self::linux(std::env::consts::ARCH)
    }

    /// True if `offered` is this platform. A missing variant matches any.
    pub fn accepts(&self, offered: &Self) -> bool {
        let variants =
            self.variant.is_empty() || offered.variant.is_empty() || self.variant == offered.variant;
        self.os == offered.os && self.architecture == offered.architecture && variants
    }
}

impl FromStr for Platform {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let parts: Vec<&str> = text.split('/').collect();
        if !(2..=3).contains(&parts.len()) || parts.contains(&"") {
            return Err(Error::Invalid(
                "a platform is OS/ARCHITECTURE[/VARIANT], such as linux/arm64".to_owned(),
            ));
        }
        Ok(Self {
            os: parts[0].to_owned(),
            variant: parts.get(2).copied().unwrap_or_default().to_owned(),
            ..Self::linux(parts[1])
        })
    }
}

impl fmt::Display for Platform {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let slash = if self.variant.is_empty() { "" } else { "/" };
        write!(f, "{}/{}{slash}{}", self.os, self.architecture, self.variant)
    }
}
