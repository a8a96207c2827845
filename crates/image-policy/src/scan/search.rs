//! Looks for a vulnerability or a package in a scan report.

use skep_api::{ScanReportSpec, Vulnerability};

use crate::rules::finding;

/// The beginnings of the IDs of advisories. A term with one of them is not looked for among packages that a report leaves out.
const ADVISORIES: [&str; 10] = [
    "CVE-", "GHSA-", "SNYK-", "RHSA-", "DSA-", "DLA-", "USN-", "GO-2", "PYSEC-", "RUSTSEC-",
];

/// The findings with this ID, and the packages that `NAME` or `NAME@VERSION` names, for people.
///
/// # Errors
/// If nothing matches, but the report is too incomplete to prove an absence.
pub fn search(report: &ScanReportSpec, term: &str) -> Result<Vec<String>, &'static str> {
    let findings = report.vulnerabilities.iter();
    let mut matches = Vec::from_iter(findings.clone().filter(|one| has_id(one, term)).map(finding));
    matches.extend(
        report
            .packages
            .iter()
            .filter(|one| is_package(one, term))
            .cloned(),
    );
    if matches.is_empty() {
        // A report of an earlier release has packages only in its findings.
        matches.extend(
            findings
                .map(|one| &one.package)
                .find(|one| is_package(one, term))
                .cloned(),
        );
    }
    let upper = term.to_ascii_uppercase();
    let is_advisory = ADVISORIES.iter().any(|start| upper.starts_with(start));
    match (matches.is_empty(), is_advisory) {
        (true, true) if report.omitted > 0 => Err("its report omits findings"),
        (true, false) if !report.all_packages => Err("its report does not list all packages"),
        _ => Ok(matches),
    }
}

fn has_id(finding: &Vulnerability, id: &str) -> bool {
    finding
        .aliases
        .iter()
        .chain([&finding.id])
        .any(|one| one.eq_ignore_ascii_case(id))
}

/// Scanners qualify names in different ways, so `log4j-core` also finds `org.apache.logging.log4j:log4j-core`.
fn is_package(package: &str, term: &str) -> bool {
    let (name, version) = split(package);
    let (wanted_name, wanted_version) = split(term);
    let mut names = name.split(['/', ':']).chain([name]);
    names.any(|one| one.eq_ignore_ascii_case(wanted_name)) && is_version(version, wanted_version)
}

/// `3.0` finds `3.0.11`, `v3.0` and `1:3.0-2`, but not `3.01`.
fn is_version(version: &str, wanted: &str) -> bool {
    let plain = version
        .split_once(':')
        .map_or(version, |(_epoch, rest)| rest)
        .trim_start_matches('v');
    let mut rests = [version, plain]
        .into_iter()
        .filter_map(|one| one.strip_prefix(wanted));
    wanted.is_empty() || rests.any(|rest| !rest.starts_with(|c: char| c.is_ascii_digit()))
}

/// The names of npm may begin with `@`.
fn split(package: &str) -> (&str, &str) {
    package
        .rsplit_once('@')
        .filter(|(name, _)| !name.is_empty())
        .unwrap_or((package, ""))
}
