//! The rules of a policy that need no I/O. Each error continues a sentence that begins with the image.

use std::{cmp::Reverse, time::Duration};

use skep_api::{
    ImagePolicySpec, ScanReportSpec, ScanRule, Time, Vulnerability, VulnerabilitySeverity, duration,
};
use skep_image_registry::Reference;

/// The most findings that a message names.
const FINDINGS_SHOWN: usize = 3;

pub(crate) fn check_name(policy: &ImagePolicySpec, image: &str) -> Result<Reference, String> {
    let reference: Reference = image
        .parse()
        .map_err(|error| format!("has an invalid name: {error}"))?;
    if is_image_id(image) {
        return Err("may be the ID of any local image: name its repository and tag".to_owned());
    }
    if !policy.allows_registry_of(&reference) {
        return Err(format!(
            "is not from an allowed registry: {}",
            policy.registries.join(", ")
        ));
    }
    if policy.deny_latest && reference.digest().is_none() && reference.tag() == Some("latest") {
        return Err("has the tag `latest` or none: name a version or a digest".to_owned());
    }
    Ok(reference)
}

/// Docker takes these names as prefixes of image IDs, although they parse as repositories of the default registry.
fn is_image_id(image: &str) -> bool {
    image
        .trim_start_matches("sha256:")
        .bytes()
        .all(|byte| byte.is_ascii_hexdigit())
}

pub(crate) fn check_scan(rule: &ScanRule, report: Option<&ScanReportSpec>, at: Time) -> Result<(), String> {
    let report = report.ok_or("has no scan report: upload a scanner's with `skep image report FILE`")?;
    check_findings(rule, report)?;
    let age = report
        .scanned_at
        .map_or(Duration::MAX, |scanned| at.since(scanned));
    if rule.age_limit().is_some_and(|limit| age > limit) {
        return Err(format!(
            "was scanned {} ago, and maxAge is {}: upload a new scan with `skep image report FILE`",
            duration::human(age),
            rule.max_age
        ));
    }
    Ok(())
}

fn check_findings(rule: &ScanRule, report: &ScanReportSpec) -> Result<(), String> {
    let limit = rule.max_severity;
    let mut blocking = Vec::from_iter(report.vulnerabilities.iter().filter(|one| blocks(rule, one)));
    blocking.sort_by_key(|one| Reverse(one.severity));
    if !blocking.is_empty() {
        let mut shown = Vec::from_iter(blocking.iter().copied().take(FINDINGS_SHOWN).map(finding));
        if blocking.len() > FINDINGS_SHOWN {
            shown.push(format!("and {} more", blocking.len() - FINDINGS_SHOWN));
        }
        return Err(format!("has vulnerabilities above {limit}: {}", shown.join(", ")));
    }
    let least_listed = report.vulnerabilities.iter().map(|one| one.severity).min();
    if report.omitted > 0 && least_listed.unwrap_or(VulnerabilitySeverity::Critical) > limit {
        return Err(format!(
            "has {} findings that its report omits, which may be above {limit}",
            report.omitted
        ));
    }
    Ok(())
}

fn blocks(rule: &ScanRule, one: &Vulnerability) -> bool {
    one.severity > rule.max_severity
        && !(rule.ignore_unfixed && one.fixed_version.is_empty())
        && !is_ignored(rule, one)
}

/// To tolerate one CVE must not hide the others of its advisory.
fn is_ignored(rule: &ScanRule, one: &Vulnerability) -> bool {
    let is_listed = |id: &String| rule.ignore.contains(id);
    is_listed(&one.id) || (!one.aliases.is_empty() && one.aliases.iter().all(is_listed))
}

pub(crate) fn finding(one: &Vulnerability) -> String {
    let fix = match one.fixed_version.as_str() {
        "" => "no fix".to_owned(),
        version => format!("fixed in {version}"),
    };
    let id = match one.aliases.as_slice() {
        [only] => only,
        _ => &one.id,
    };
    format!("{id} ({}, {}, {fix})", one.severity, one.package)
}
