//! The vulnerability report of Clair 4, as `clairctl report --out json` prints it. It has no time and no name.

use std::collections::BTreeMap;

use serde::Deserialize;
use skep_api::{ScanReportSpec, Vulnerability};
use skep_image_registry::Digest;

use super::{ParseScanError, Scan, cve_numbers, package, vulnerability};

/// An index report lacks the last two fields, and must not pass for a scan without findings.
#[derive(Deserialize)]
struct Report {
    manifest_hash: Digest,
    packages: BTreeMap<String, Package>,
    vulnerabilities: BTreeMap<String, Advisory>,
    /// The keys of `vulnerabilities` by those of `packages`.
    package_vulnerabilities: BTreeMap<String, Vec<String>>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Package {
    name: String,
    version: String,
    source: Option<Box<Package>>,
}

#[derive(Deserialize)]
struct Advisory {
    /// The ID, which a title may follow.
    name: String,
    normalized_severity: String,
    #[serde(default)]
    links: String,
    #[serde(default)]
    fixed_in_version: String,
}

pub(super) fn parse(text: &str) -> Result<Scan, ParseScanError> {
    let report: Report = serde_json::from_str(text)?;
    let mut affected = BTreeMap::new();
    for (key, package) in &report.packages {
        let advisories = report.package_vulnerabilities.get(key).into_iter().flatten();
        affected.extend(advisories.map(|advisory| (advisory, package.name.as_str())));
    }
    let findings = report
        .vulnerabilities
        .iter()
        .map(|(key, advisory)| finding(advisory, affected.get(key).copied().unwrap_or_default()));
    let packages = report.packages.values().map(|one| {
        package(
            one.source.as_ref().map_or("", |source| &source.name),
            &one.name,
            &one.version,
        )
    });
    Ok(Scan {
        digests: [report.manifest_hash].into(),
        image_id: None,
        spec: ScanReportSpec {
            scanner: "Clair".to_owned(),
            vulnerabilities: findings.collect::<Result<_, _>>()?,
            packages: packages.collect(),
            all_packages: !report.packages.is_empty(),
            ..ScanReportSpec::default()
        },
    })
}

fn finding(advisory: &Advisory, package: &str) -> Result<Vulnerability, ParseScanError> {
    let id = advisory
        .name
        .split(' ')
        .next()
        .unwrap_or_default()
        .trim_end_matches(':');
    Ok(Vulnerability {
        aliases: cve_numbers(id, [&advisory.name, &advisory.links]),
        ..vulnerability(
            id,
            &advisory.normalized_severity,
            package,
            fix(&advisory.fixed_in_version),
        )?
    })
}

/// Debian's data has zero for "no fix", and that of OSV a range such as `fixed=2&introduced=1`.
fn fix(text: &str) -> &str {
    match text {
        "0" | "0:0" => "",
        _ if text.contains('=') => text
            .split('&')
            .find_map(|pair| pair.strip_prefix("fixed="))
            .unwrap_or_default(),
        _ => text,
    }
}
