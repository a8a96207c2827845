//! Image policies: the conditions that images have to meet before they run.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::{
    LabelSelector, NotationTrust, ObjectMeta, VulnerabilitySeverity, duration, image::Reference, is_default,
};

/// Restricts the images of pods. An image has to pass every policy that applies to it: on admission, and on its node before
/// each start.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ImagePolicy {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: ImagePolicySpec,
}

/// The scope and the rules of an image policy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ImagePolicySpec {
    /// The consequence of a violation; Enforce by default.
    pub mode: ImagePolicyMode,
    /// The namespaces that the policy applies to; all if empty.
    #[serde(skip_serializing_if = "is_default")]
    pub namespace_selector: LabelSelector,
    /// Repositories that the policy does not apply to, written like `registries`.
    #[serde(skip_serializing_if = "is_default")]
    pub exempt: Vec<String>,
    /// The allowed registries, such as `registry.internal:5000`, or paths in them, such as `registry.internal/shop`; any if empty.
    #[serde(skip_serializing_if = "is_default")]
    pub registries: Vec<String>,
    /// Refuses the tag `latest`, and images with neither tag nor digest.
    #[serde(skip_serializing_if = "is_default")]
    pub deny_latest: bool,
    /// Resolves a tag on admission and appends its digest to the image. Implied by `signatures` and `scan`.
    #[serde(skip_serializing_if = "is_default")]
    pub pin_digests: bool,
    /// Requires a signature of cosign or Notation.
    #[serde(skip_serializing_if = "is_default")]
    pub signatures: Option<SignatureRule>,
    /// Requires a ScanReport, which `skep image report` uploads.
    #[serde(skip_serializing_if = "is_default")]
    pub scan: Option<ScanRule>,
}

/// The consequence of violating an image policy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum ImagePolicyMode {
    /// The image is refused.
    #[default]
    Enforce,
    /// The client gets a warning, and the object stays as written.
    Warn,
}

/// The accepted signers. One signature of either program is enough.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct SignatureRule {
    /// Public keys in PEM, as in `cosign.pub`: ECDSA P-256 or RSA. A signature by one of them is enough.
    #[serde(skip_serializing_if = "is_default")]
    pub public_keys: Vec<String>,
    /// The signers of `notation sign`.
    #[serde(skip_serializing_if = "is_default")]
    pub notation: Option<NotationTrust>,
}

/// Limits for an image's scan report.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ScanRule {
    /// The highest severity that is tolerated; High by default.
    pub max_severity: VulnerabilitySeverity,
    /// The greatest age of the report when a pod is created, such as `30d` or `12h`; any if empty.
    #[serde(skip_serializing_if = "is_default")]
    pub max_age: String,
    /// Tolerates vulnerabilities that have no fix.
    #[serde(skip_serializing_if = "is_default")]
    pub ignore_unfixed: bool,
    /// IDs of tolerated vulnerabilities. An advisory is also tolerated if all its CVE numbers are listed.
    #[serde(skip_serializing_if = "is_default")]
    pub ignore: Vec<String>,
}

impl ImagePolicySpec {
    /// False if the policy exempts the image.
    pub fn applies_to(&self, image: &str) -> bool {
        !image
            .parse()
            .is_ok_and(|image| is_below_any(&self.exempt, &image))
    }

    /// True if the image is from one of the policy's registries, or the policy names none.
    pub fn allows_registry_of(&self, image: &Reference) -> bool {
        self.registries.is_empty() || is_below_any(&self.registries, image)
    }

    /// True if violations are refused.
    pub fn is_enforced(&self) -> bool {
        self.mode == ImagePolicyMode::Enforce
    }

    /// True if a rule is about the image's content, not only its name.
    pub fn needs_digest(&self) -> bool {
        self.pin_digests || self.signatures.is_some() || self.scan.is_some()
    }
}

impl Default for ScanRule {
    fn default() -> Self {
        Self {
            max_severity: VulnerabilitySeverity::High,
            max_age: String::new(),
            ignore_unfixed: false,
            ignore: Vec::new(),
        }
    }
}

impl ScanRule {
    /// `maxAge` as a duration; `None` if it is empty, invalid, or has no unit.
    pub fn age_limit(&self) -> Option<Duration> {
        duration::parse_age(&self.max_age)
    }
}

/// Prefixes match whole path components, after the normalization that images get.
fn is_below_any(prefixes: &[String], image: &Reference) -> bool {
    let repository = format!("{}/", image.repository());
    // Two components, since a single one would gain `library/` in the default registry.
    let mut samples = prefixes
        .iter()
        .filter_map(|prefix| format!("{prefix}/a/b").parse::<Reference>().ok());
    samples.any(|sample| {
        sample
            .repository()
            .strip_suffix("a/b")
            .is_some_and(|prefix| repository.starts_with(prefix))
    })
}
