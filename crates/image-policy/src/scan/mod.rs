//! Converts the JSON of Trivy and Grype to [`ScanReport`]s.

mod grype;
mod search;
mod trivy;

use std::{cmp::Reverse, collections::BTreeSet};

use serde::{Deserialize, de::IgnoredAny};
use skep_api::{ObjectMeta, ScanReport, ScanReportSpec, Vulnerability, VulnerabilitySeverity};
use skep_image_registry::Digest;

pub use self::search::search;

/// With the longest list of findings, a report has to stay below the size limit of objects.
const TEXT_BYTES_MAX: usize = 40;

/// A scanner's output.
#[derive(Debug)]
pub struct Scan {
    /// The digests under which registries have the image; none if it was scanned before its push.
    pub digests: BTreeSet<Digest>,
    /// The image's ID, which is the digest of its config, or of its manifest in containerd's image store.
    pub image_id: Option<Digest>,
    /// Each vulnerability once, the most severe first.
    pub spec: ScanReportSpec,
}

/// Why a file is no usable report. The message continues a sentence that begins with the file.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum ParseScanError {
    #[error("is not the complete output of `trivy image --format json` or `grype -o json`")]
    Malformed(#[from] serde_json::Error),
    #[error("is not a scan of an image by `trivy image --format json` or `grype -o json`")]
    NoImageScan,
    #[error("has no valid time in `{0}`: scan with a current version")]
    NoTime(&'static str),
    #[error("has the severity {0:?}; known are Unknown, Negligible, Low, Medium, High and Critical")]
    Severity(String),
}

/// The fields that distinguish the formats.
#[derive(Deserialize)]
struct Format {
    #[serde(rename = "SchemaVersion")]
    trivy: Option<u32>,
    #[serde(rename = "matches")]
    grype: Option<IgnoredAny>,
}

impl Scan {
    /// Parses either format. Other JSON is an error, never a scan without findings.
    pub fn parse(text: &str) -> Result<Self, ParseScanError> {
        let mut scan = match serde_json::from_str(text)? {
            Format { trivy: Some(2), .. } => trivy::parse(text)?,
            Format { grype: Some(_), .. } => grype::parse(text)?,
            Format { .. } => return Err(ParseScanError::NoImageScan),
        };
        condense(&mut scan.spec);
        Ok(scan)
    }

    /// The object for one of the image's digests.
    pub fn report(&self, digest: Digest) -> ScanReport {
        ScanReport {
            metadata: ObjectMeta {
                name: ScanReport::key_of(digest).name,
                ..ObjectMeta::default()
            },
            spec: self.spec.clone(),
        }
    }
}

/// A finding with a fix is kept beside the same one without, since `ignoreUnfixed` distinguishes them.
fn condense(spec: &mut ScanReportSpec) {
    let list = &mut spec.vulnerabilities;
    list.sort_by(|a, b| (Reverse(a.severity), &a.id).cmp(&(Reverse(b.severity), &b.id)));
    let mut seen = BTreeSet::new();
    list.retain(|one| seen.insert((one.id.clone(), one.fixed_version.is_empty())));
    let omitted = list.len().saturating_sub(ScanReport::VULNERABILITIES_MAX);
    list.truncate(ScanReport::VULNERABILITIES_MAX);
    spec.omitted = i32::try_from(omitted).unwrap_or(i32::MAX);
}

fn vulnerability(
    id: &str,
    severity: &str,
    package: &str,
    fixed_version: &str,
) -> Result<Vulnerability, ParseScanError> {
    let severity = match severity.to_ascii_lowercase().as_str() {
        "" | "unknown" => VulnerabilitySeverity::Unknown,
        "negligible" | "low" => VulnerabilitySeverity::Low,
        "medium" => VulnerabilitySeverity::Medium,
        "high" => VulnerabilitySeverity::High,
        "critical" => VulnerabilitySeverity::Critical,
        _ => return Err(ParseScanError::Severity(printable(severity))),
    };
    Ok(Vulnerability {
        id: printable(id),
        aliases: Vec::new(),
        severity,
        package: printable(package),
        fixed_version: printable(fixed_version),
    })
}

fn printable(text: &str) -> String {
    text[..text.floor_char_boundary(TEXT_BYTES_MAX)].replace(char::is_control, "?")
}

/// The digests of `repository@digest` names.
fn digests(names: Option<Vec<String>>) -> BTreeSet<Digest> {
    names
        .into_iter()
        .flatten()
        .filter_map(|name| name.split_once('@')?.1.parse().ok())
        .collect()
}
