//! Converts the JSON of Trivy, Grype, Clair and Snyk to [`ScanReport`]s, and searches these.

mod clair;
mod grype;
mod search;
mod snyk;
mod trivy;

use std::{cmp::Reverse, collections::BTreeSet};

use serde::{Deserialize, Serialize, de::IgnoredAny};
use skep_api::{ObjectMeta, ScanReport, ScanReportSpec, Vulnerability, VulnerabilitySeverity};
use skep_image_registry::Digest;

pub use self::search::search;

/// The longest name or version in a finding.
const TEXT_BYTES_MAX: usize = 40;
/// The longest ID, and the longest name in the list of packages. Users search for these.
const NAME_BYTES_MAX: usize = 100;
/// The JSON of findings and packages together, which keeps a report below the size limit of objects.
const LISTS_BYTES_MAX: usize = 1300 << 10;

const COMMANDS: &str = "`trivy image --format json`, `grype -o json`, `clairctl report --out json` or `snyk container test --json`";

/// A scanner's output.
#[derive(Debug)]
pub struct Scan {
    /// The digests under which registries have the image; none if it was scanned before its push.
    pub digests: BTreeSet<Digest>,
    /// The image's ID, which is the digest of its config, or of its manifest in containerd's image store.
    pub image_id: Option<Digest>,
    /// Each vulnerability once, the most severe first. Clair and Snyk leave `scannedAt` to the caller.
    pub spec: ScanReportSpec,
}

/// Why a file is no usable report. The message continues a sentence that begins with the file.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum ParseScanError {
    #[error("is not the complete output of {COMMANDS}")]
    Malformed(#[from] serde_json::Error),
    #[error("is not a scan of an image by {COMMANDS}")]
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
    #[serde(rename = "manifest_hash")]
    clair: Option<IgnoredAny>,
    #[serde(rename = "ok")]
    snyk: Option<IgnoredAny>,
}

impl Scan {
    /// Parses any of the formats. Other JSON is an error, never a scan without findings.
    pub fn parse(text: &str) -> Result<Self, ParseScanError> {
        let mut scan = match serde_json::from_str(text)? {
            Format { trivy: Some(2), .. } => trivy::parse(text)?,
            Format { grype: Some(_), .. } => grype::parse(text)?,
            Format { clair: Some(_), .. } => clair::parse(text)?,
            Format { snyk: Some(_), .. } => snyk::parse(text)?,
            Format { .. } => return Err(ParseScanError::NoImageScan),
        };
        scan.spec.image_ids.extend(scan.image_id.map(|id| id.to_string()));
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
    let found = list.len();
    let mut bytes_left = LISTS_BYTES_MAX;
    list.truncate(ScanReport::VULNERABILITIES_MAX);
    list.truncate(fitting(list, &mut bytes_left));
    spec.omitted = i32::try_from(found - list.len()).unwrap_or(i32::MAX);
    spec.packages.sort();
    spec.packages.dedup();
    let kept = fitting(&spec.packages, &mut bytes_left);
    spec.all_packages &= kept == spec.packages.len();
    spec.packages.truncate(kept);
}

/// The number of leading items whose JSON fits into the budget, which they then reduce.
fn fitting(items: &[impl Serialize], bytes_left: &mut usize) -> usize {
    let sizes = items
        .iter()
        .map(|item| serde_json::to_vec(item).map_or(usize::MAX, |json| json.len() + 1));
    sizes
        .map_while(|size| bytes_left.checked_sub(size).map(|left| *bytes_left = left))
        .count()
}

/// `NAME@VERSION`, after `SOURCE/` if the package is built from one of another name.
fn package(source: &str, name: &str, version: &str) -> String {
    let name = if source.is_empty() || source == name {
        name.to_owned()
    } else {
        format!("{source}/{name}")
    };
    format!("{}@{}", shortened(&name, NAME_BYTES_MAX), printable(version))
}

/// The CVE numbers in texts about an advisory; none if it has one itself, as others are then only related.
fn cve_numbers<'a>(id: &str, texts: impl IntoIterator<Item = &'a String>) -> Vec<String> {
    let is_number = |word: &str| {
        let parts = word.strip_prefix("CVE-").and_then(|rest| rest.split_once('-'));
        parts.is_some_and(|(year, serial)| year.parse::<u16>().is_ok() && serial.parse::<u32>().is_ok())
    };
    let words = texts
        .into_iter()
        .flat_map(|text| text.split(|c: char| !c.is_ascii_alphanumeric() && c != '-'));
    let numbers = BTreeSet::from_iter(words.filter(|word| is_number(word) && !is_number(id)));
    numbers.into_iter().map(printable).collect()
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
        id: shortened(id, NAME_BYTES_MAX),
        aliases: Vec::new(),
        severity,
        package: printable(package),
        fixed_version: printable(fixed_version),
    })
}

fn printable(text: &str) -> String {
    shortened(text, TEXT_BYTES_MAX)
}

fn shortened(text: &str, bytes_max: usize) -> String {
    text[..text.floor_char_boundary(bytes_max)].replace(char::is_control, "?")
}

/// The digests of `repository@digest` names.
fn digests(names: Option<Vec<String>>) -> BTreeSet<Digest> {
    names
        .into_iter()
        .flatten()
        .filter_map(|name| name.split_once('@')?.1.parse().ok())
        .collect()
}
