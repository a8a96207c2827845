//! Upgrades.

use skep_api::Upgrade;

use super::{labels, names, page::Page};

pub(super) fn upgrade(page: &mut Page, upgrade: &Upgrade) {
    let spec = &upgrade.spec;
    let status = &upgrade.status;
    names(page, &upgrade.metadata);
    labels(page, 0, &upgrade.metadata);
    page.field_if(0, "Version", &spec.version);
    page.field(0, "Image", &spec.image);
    page.list(0, "First Pools", &spec.pools);
    page.field(0, "Max Parallel", spec.max_parallel.to_string());
    page.field(
        0,
        "Trial",
        format!(
            "ready for {}s within {}s",
            spec.min_ready_seconds, spec.ready_timeout_seconds
        ),
    );
    page.field(0, "Phase", format!("{:?}", status.phase));
    page.field(
        0,
        "Upgraded",
        format!(
            "{} of {} (each machine: skep upgrade status)",
            status.upgraded, status.machines
        ),
    );
    page.field_if(0, "Message", &status.message);
    page.field_if(0, "Rollback Cause", &status.rollback_cause);
}
