//! The output of `grype -o json`.

use serde::Deserialize;
use serde_json::Value;
use skep_api::{ScanReportSpec, Vulnerability};

use super::{ParseScanError, Scan, cve_numbers, digests, package, vulnerability};

#[derive(Deserialize)]
struct Report {
    matches: Vec<Match>,
    /// The shape of its `target` depends on its `type`.
    source: Value,
    descriptor: Value,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Target {
    user_input: String,
    #[serde(rename = "imageID")]
    image_id: String,
    repo_digests: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct Match {
    vulnerability: Advisory,
    #[serde(rename = "relatedVulnerabilities")]
    related: Option<Vec<Advisory>>,
    artifact: Package,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Advisory {
    id: String,
    severity: String,
    fix: Value,
}

#[derive(Deserialize)]
struct Package {
    name: String,
    #[serde(default)]
    version: String,
}

pub(super) fn parse(text: &str) -> Result<Scan, ParseScanError> {
    let report: Report = serde_json::from_str(text)?;
    if report.source["type"] != "image" {
        return Err(ParseScanError::NoImageScan);
    }
    let target = Target::deserialize(&report.source["target"])?;
    let time = report.descriptor["timestamp"].as_str().unwrap_or_default();
    Ok(Scan {
        digests: digests(target.repo_digests),
        image_id: target.image_id.parse().ok(),
        spec: ScanReportSpec {
            image: target.user_input,
            scanner: "Grype".to_owned(),
            scanned_at: Some(
                time.parse()
                    .map_err(|_| ParseScanError::NoTime("descriptor.timestamp"))?,
            ),
            vulnerabilities: report.matches.iter().map(finding).collect::<Result<_, _>>()?,
            packages: report
                .matches
                .iter()
                .map(|one| package("", &one.artifact.name, &one.artifact.version))
                .collect(),
            ..ScanReportSpec::default()
        },
    })
}

fn finding(one: &Match) -> Result<Vulnerability, ParseScanError> {
    let Advisory { id, severity, fix } = &one.vulnerability;
    let fix = fix["versions"][0].as_str().unwrap_or_default();
    Ok(Vulnerability {
        aliases: cve_numbers(id, one.related.iter().flatten().map(|related| &related.id)),
        ..vulnerability(id, severity, &one.artifact.name, fix)?
    })
}
