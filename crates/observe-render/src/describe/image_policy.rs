//! Image policies and scan reports.

use skep_admission::image_policies::selected_pods;
use skep_api::{ImagePolicy, ScanReport, ScanRule, Time};
use skep_image_policy::violating_pods;
use skep_state::State;

use super::{labels, names, page::Page};
use crate::cells;

pub(super) fn policy(page: &mut Page, state: &State, policy: &ImagePolicy, now: Time) {
    let spec = &policy.spec;
    names(page, &policy.metadata);
    labels(page, 0, &policy.metadata);
    page.field(0, "Mode", format!("{:?}", spec.mode));
    let selector = Some(&spec.namespace_selector).filter(|selector| !selector.is_empty());
    page.field(
        0,
        "Namespaces",
        selector.map_or("all".to_owned(), cells::selector),
    );
    page.list(0, "Exempt", &spec.exempt);
    page.field_if(0, "Registries", spec.registries.join(", "));
    page.field(0, "Deny Latest", spec.deny_latest.to_string());
    page.field(0, "Pin Digests", spec.needs_digest().to_string());
    if let Some(rule) = &spec.signatures {
        page.field(0, "Public Keys", rule.public_keys.len().to_string());
        if let Some(trust) = &rule.notation {
            page.list(0, "Notation Identities", &trust.trusted_identities);
        }
    }
    if let Some(rule) = &spec.scan {
        scan_rule(page, rule);
    }
    let violations = violating_pods(
        policy,
        &selected_pods(state, policy),
        &|key| state.get::<ScanReport>(key),
        now,
    );
    page.list(0, "Violations", violations);
}

fn scan_rule(page: &mut Page, rule: &ScanRule) {
    page.heading(0, "Scan");
    page.field(1, "Max Severity", rule.max_severity.to_string());
    page.field_if(1, "Max Age", &rule.max_age);
    page.field(1, "Ignore Unfixed", rule.ignore_unfixed.to_string());
    page.list(1, "Ignore", &rule.ignore);
}

pub(super) fn report(page: &mut Page, report: &ScanReport) {
    let spec = &report.spec;
    names(page, &report.metadata);
    labels(page, 0, &report.metadata);
    page.field(0, "Image", &spec.image);
    page.field(0, "Scanner", &spec.scanner);
    page.field(0, "Scanned At", spec.scanned_at.unwrap_or_default().to_string());
    if spec.omitted > 0 {
        page.field(0, "Omitted Findings", spec.omitted.to_string());
    }
    page.heading(0, "Vulnerabilities");
    let rows = spec.vulnerabilities.iter().map(|one| {
        vec![
            one.id.clone(),
            one.severity.to_string(),
            one.package.clone(),
            cells::or_none(&one.fixed_version),
        ]
    });
    page.table(1, &["ID", "Severity", "Package", "Fixed In"], rows);
}
