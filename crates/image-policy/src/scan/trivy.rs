//! The output of `trivy image --format json`, schema version 2. Empty lists are missing or `null`.

use serde::Deserialize;
use skep_api::ScanReportSpec;

use super::{ParseScanError, Scan, digests, package, vulnerability};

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
    /// With `--list-all-pkgs`.
    packages: Option<Vec<Package>>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Package {
    name: String,
    src_name: String,
    version: String,
    release: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Finding {
    #[serde(rename = "VulnerabilityID")]
    id: String,
    severity: String,
    pkg_name: String,
    installed_version: String,
    fixed_version: String,
}

pub(super) fn parse(text: &str) -> Result<Scan, ParseScanError> {
    let report: Report = serde_json::from_str(text)?;
    if report.artifact_type != "container_image" {
        return Err(ParseScanError::NoImageScan);
    }
    let targets = report.results.unwrap_or_default();
    let findings = targets
        .iter()
        .flat_map(|target| target.vulnerabilities.iter().flatten())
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
            packages: targets.iter().flat_map(packages).collect(),
            all_packages: targets.iter().any(|target| target.packages.is_some()),
            ..ScanReportSpec::default()
        },
    })
}

fn packages(target: &Target) -> Vec<String> {
    let Some(all) = &target.packages else {
        let findings = target.vulnerabilities.iter().flatten();
        return findings
            .map(|one| package("", &one.pkg_name, &one.installed_version))
            .collect();
    };
    let entry = |one: &Package| {
        let version = format!("{}-{}", one.version, one.release);
        package(&one.src_name, &one.name, version.trim_end_matches('-'))
    };
    all.iter().map(entry).collect()
}
