//! The output of `trivy image --format json`, schema version 2. Empty lists are missing or `null`.

use serde::Deserialize;
use skep_api::ScanReportSpec;

use super::{ParseScanError, Scan, digests, vulnerability};

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Report {
    created_at: String,
    artifact_name: String,
    artifact_type: String,
    metadata: Metadata,
    results: Option<Vec<Target>>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Metadata {
    #[serde(rename = "ImageID")]
    image_id: String,
    repo_digests: Option<Vec<String>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Target {
    vulnerabilities: Option<Vec<Finding>>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Finding {
    #[serde(rename = "VulnerabilityID")]
    id: String,
    severity: String,
    pkg_name: String,
    fixed_version: String,
}

pub(super) fn parse(text: &str) -> Result<Scan, ParseScanError> {
    let report: Report = serde_json::from_str(text)?;
    if report.artifact_type != "container_image" {
        return Err(ParseScanError::NoImageScan);
    }
    let targets = report.results.into_iter().flatten();
    let findings = targets
        .flat_map(|target| target.vulnerabilities.unwrap_or_default())
        .map(|one| vulnerability(&one.id, &one.severity, &one.pkg_name, &one.fixed_version));
    Ok(Scan {
        digests: digests(report.metadata.repo_digests),
        image_id: report.metadata.image_id.parse().ok(),
        spec: ScanReportSpec {
            image: report.artifact_name,
            scanner: "Trivy".to_owned(),
            scanned_at: Some(
                report
                    .created_at
                    .parse()
                    .map_err(|_| ParseScanError::NoTime("CreatedAt"))?,
            ),
            vulnerabilities: findings.collect::<Result<_, _>>()?,
            ..ScanReportSpec::default()
        },
    })
}
