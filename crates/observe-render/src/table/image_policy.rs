//! Rows of image policies and scan reports.

use skep_api::{ImagePolicy, ScanReport, Time, VulnerabilitySeverity};

use super::{AGE, Column, NAME, shown};
use crate::{age::age, cells};

pub(super) const POLICY_COLUMNS: &[Column] = &[
    NAME,
    shown("MODE", "string", "Whether violations are refused."),
    shown("NAMESPACES", "string", "The selector of its namespaces."),
    shown("RULES", "string", "The rules that are set."),
    AGE,
];

pub(super) const REPORT_COLUMNS: &[Column] = &[
    NAME,
    shown("IMAGE", "string", "The scanned image."),
    shown("CRITICAL", "integer", "Findings of severity Critical."),
    shown("HIGH", "integer", "Findings of severity High."),
    shown("SCANNED", "string", "The time since the scan."),
];

pub(super) fn policy_row(policy: &ImagePolicy, now: Time) -> Vec<String> {
    let spec = &policy.spec;
    let rules = [
        (!spec.registries.is_empty()).then_some("registries"),
        spec.deny_latest.then_some("denyLatest"),
        spec.needs_digest().then_some("pinDigests"),
        spec.signatures.is_some().then_some("signatures"),
        spec.scan.is_some().then_some("scan"),
    ];
    let selector = Some(&spec.namespace_selector).filter(|selector| !selector.is_empty());
    vec![
        policy.metadata.name.clone(),
        format!("{:?}", spec.mode),
        selector.map_or("all".to_owned(), cells::selector),
        Vec::from_iter(rules.into_iter().flatten()).join(","),
        age(now, policy.metadata.creation_timestamp),
    ]
}

pub(super) fn report_row(report: &ScanReport, now: Time) -> Vec<String> {
    vec![
        report.metadata.name.clone(),
        cells::or_none(&report.spec.image),
        report.count(VulnerabilitySeverity::Critical).to_string(),
        report.count(VulnerabilitySeverity::High).to_string(),
        age(now, report.spec.scanned_at),
    ]
}
