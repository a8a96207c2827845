//! Scan reports: the vulnerabilities that a scanner has found in an image.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{ObjectKey, ObjectMeta, Time, image::Digest, is_default};

/// The latest scan of an image, named after its digest: `sha256-HEX`. `skep image report` makes it from the JSON of Trivy, Grype, Clair or Snyk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ScanReport {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// The result of the scan.
    pub spec: ScanReportSpec,
}

/// The result of a scan.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ScanReportSpec {
    /// The name under which the image was scanned; for display only.
    pub image: String,
    /// The program that has scanned it.
    pub scanner: String,
    /// The time of the scan.
    #[serde(skip_serializing_if = "is_default")]
    pub scanned_at: Option<Time>,
    /// At most 5000 findings.
    #[serde(skip_serializing_if = "is_default")]
    pub vulnerabilities: Vec<Vulnerability>,
    /// The number of further findings, none more severe than any that is listed.
    #[serde(skip_serializing_if = "is_default")]
    pub omitted: i32,
    /// Other digests by which engines know the image, such as that of its config. Only `skep image find` reads them.
    #[serde(skip_serializing_if = "is_default", rename = "imageIDs")]
    pub image_ids: Vec<String>,
    /// Packages in the image, as `NAME@VERSION`.
    #[serde(skip_serializing_if = "is_default")]
    pub packages: Vec<String>,
    /// True if `packages` has all that the scanner found, not only vulnerable ones.
    #[serde(skip_serializing_if = "is_default")]
    pub all_packages: bool,
}

/// A finding of a scanner.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Vulnerability {
    /// A CVE number, or the ID of another advisory.
    pub id: String,
    /// The CVE numbers that another advisory covers.
    #[serde(skip_serializing_if = "is_default")]
    pub aliases: Vec<String>,
    /// The scanner's rating.
    pub severity: VulnerabilitySeverity,
    /// An affected package.
    #[serde(skip_serializing_if = "is_default")]
    pub package: String,
    /// The version of the package that fixes it; empty if there is none.
    #[serde(skip_serializing_if = "is_default")]
    pub fixed_version: String,
}

/// Ratings of vulnerabilities, in ascending order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum VulnerabilitySeverity {
    /// Not rated yet.
    #[default]
    Unknown,
    /// Includes Grype's Negligible.
    Low,
    /// CVSS 4.0 to 6.9.
    Medium,
    /// CVSS 7.0 to 8.9.
    High,
    /// CVSS 9.0 and above.
    Critical,
}

impl ScanReport {
    /// The first format with packages, aliases and image IDs.
    pub const INVENTORY_SINCE: u32 = 22;

    /// The most findings that a report lists.
    pub const VULNERABILITIES_MAX: usize = 5000;

    /// The key of the report for a digest.
    pub fn key_of(digest: Digest) -> ObjectKey {
        ObjectKey::cluster(format!("sha256-{}", digest.hex()))
    }

    /// The key of the report for a container's image; `None` unless that is pinned.
    pub fn key_for(image: &str) -> Option<ObjectKey> {
        image.rsplit('@').next()?.parse().ok().map(Self::key_of)
    }

    /// The number of listed findings of this severity.
    pub fn count(&self, severity: VulnerabilitySeverity) -> usize {
        let listed = self.spec.vulnerabilities.iter();
        listed.filter(|one| one.severity == severity).count()
    }
}

impl fmt::Display for VulnerabilitySeverity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}
