//! The cluster's defaults and exemptions for the Pod Security Standards.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

use crate::{ObjectMeta, is_default};

/// The cluster's defaults and exemptions for the Pod Security Standards. There is one at most, named `default`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PodSecurityConfiguration {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: PodSecurityConfigurationSpec,
}

/// Defaults for namespaces that lack the label of the same name, and exemptions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PodSecurityConfigurationSpec {
    /// Pods that violate this level are refused; privileged where not stated.
    pub enforce: SecurityLevel,
    /// The version of that level, such as `v1.30`; `latest` where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub enforce_version: String,
    /// Violations of this level are warnings to the author; privileged where not stated.
    pub warn: SecurityLevel,
    /// The version of that level; `latest` where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub warn_version: String,
    /// Violations of this level are noted in the audit log; privileged where not stated.
    pub audit: SecurityLevel,
    /// The version of that level; `latest` where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub audit_version: String,
    /// True fills in the fields that `restricted` requires, as the label `skep.io/harden` does.
    #[serde(skip_serializing_if = "is_default")]
    pub harden: bool,
    /// Pods that are neither checked nor hardened, regardless of the labels.
    #[serde(skip_serializing_if = "is_default")]
    pub exemptions: PodSecurityExemptions,
}

/// Pods that are neither checked nor hardened.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PodSecurityExemptions {
    /// All pods of these namespaces.
    #[serde(skip_serializing_if = "is_default")]
    pub namespaces: Vec<String>,
    /// Pods that these users write themselves, but not those of their workloads.
    #[serde(skip_serializing_if = "is_default")]
    pub usernames: Vec<String>,
}

/// A level of the Pod Security Standards.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum SecurityLevel {
    /// Allows everything.
    #[default]
    Privileged,
    /// Forbids access to the node.
    Baseline,
    /// Also forbids root and capabilities.
    Restricted,
}

/// A version of the Pod Security Standards: a minor version of Kubernetes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SecurityVersion(pub u32);

impl PodSecurityConfiguration {
    /// The only valid name.
    pub const NAME: &str = "default";
}

impl SecurityVersion {
    /// Follows the standards as they change.
    pub const LATEST: Self = Self(u32::MAX);
}

impl FromStr for SecurityLevel {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "privileged" => Ok(Self::Privileged),
            "baseline" => Ok(Self::Baseline),
            "restricted" => Ok(Self::Restricted),
            _ => Err(format!(
                "`{text}` is not a level: write privileged, baseline, restricted"
            )),
        }
    }
}

impl fmt::Display for SecurityLevel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Privileged => "privileged",
            Self::Baseline => "baseline",
            Self::Restricted => "restricted",
        })
    }
}

impl FromStr for SecurityVersion {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if matches!(text, "" | "latest") {
            return Ok(Self::LATEST);
        }
        let minor = text.strip_prefix("v1.").and_then(|minor| minor.parse().ok());
        minor
            .map(Self)
            .ok_or_else(|| format!("`{text}` is not a version: write latest, or one such as v1.30"))
    }
}

impl fmt::Display for SecurityVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::LATEST => f.write_str("latest"),
            Self(minor) => write!(f, "v1.{minor}"),
        }
    }
}
