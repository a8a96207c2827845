//! The output of `snyk container test --json`. It has no time, only vulnerable packages, and a digest only if the command had one.

use serde::Deserialize;
use skep_api::{ScanReportSpec, Vulnerability};

use super::{ParseScanError, Scan, cve_numbers, package, vulnerability};

/// The result for the system's packages, or for one application. The output of a failed scan has no `vulnerabilities`.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Project {
    vulnerabilities: Vec<Issue>,
    #[serde(default)]
    applications: Vec<Project>,
    /// The image as the command named it, which a part of its repository may follow.
    #[serde(default)]
    path: String,
    /// Present for an image.
    docker: Option<serde::de::IgnoredAny>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Issue {
    id: String,
    r#type: Option<String>,
    severity: String,
    severity_with_critical: Option<String>,
    identifiers: Option<Identifiers>,
    /// A list with `--group-issues`.
    name: serde_json::Value,
    package_name: String,
    version: String,
    nearest_fixed_in_version: Option<String>,
    fixed_in: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct Identifiers {
    #[serde(rename = "CVE")]
    cve: Option<Vec<String>>,
}

pub(super) fn parse(text: &str) -> Result<Scan, ParseScanError> {
    let image: Project = serde_json::from_str(text)?;
    if image.docker.is_none() {
        return Err(ParseScanError::NoImageScan);
    }
    let issues = image
        .applications
        .iter()
        .chain([&image])
        .flat_map(|project| &project.vulnerabilities)
        .filter(|issue| issue.r#type.as_deref() != Some("license"));
    let (name, rest) = image.path.split_once('@').unwrap_or((&image.path, ""));
    Ok(Scan {
        digests: rest
            .split('/')
            .take(1)
            .filter_map(|digest| digest.parse().ok())
            .collect(),
        image_id: None,
        spec: ScanReportSpec {
            image: name.to_owned(),
            scanner: "Snyk".to_owned(),
            packages: issues
                .clone()
                .map(|issue| {
                    package(
                        "",
                        issue.name.as_str().unwrap_or(&issue.package_name),
                        &issue.version,
                    )
                })
                .collect(),
            vulnerabilities: issues.map(finding).collect::<Result<_, _>>()?,
            ..ScanReportSpec::default()
        },
    })
}

fn finding(issue: &Issue) -> Result<Vulnerability, ParseScanError> {
    let mut fixes = issue
        .nearest_fixed_in_version
        .iter()
        .chain(issue.fixed_in.iter().flatten());
    let fix = fixes
        .find(|version| !version.is_empty())
        .map_or("", String::as_str);
    let severity = issue.severity_with_critical.as_ref().unwrap_or(&issue.severity);
    let numbers = issue
        .identifiers
        .iter()
        .flat_map(|identifiers| &identifiers.cve)
        .flatten();
    Ok(Vulnerability {
        aliases: cve_numbers(&issue.id, numbers),
        ..vulnerability(&issue.id, severity, &issue.package_name, fix)?
    })
}
