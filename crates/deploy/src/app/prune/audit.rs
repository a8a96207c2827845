//! Checks the deletions of a pruning against the rights of those whose records call for them.
//!
//! Admission has checked who has listed an object in an application. It has not checked the objects of a listed child or Helm release.

use skep_deploy_plan::{
    Pruning,
    dropped::{Dropped, Entries, Fate, Listed},
};

use super::{children, survey::survey};
use crate::{
    app::{Record, entry},
    authority::{Action, Audit, HelmVerb, Intent, RecordRef, audit_helm},
};

/// Audits all that a pruning would delete, with the objects of the dropped children.
pub(crate) async fn audit_pruning(
    audit: &mut Audit<'_>,
    record: &Record<'_>,
    wanted: Entries<'_>,
    pruning: Pruning,
) -> anyhow::Result<()> {
    if audit.is_waived() || pruning.is_off || !record.exists() {
        return Ok(());
    }
    let surveyed = survey(record, wanted, pruning).await?;
    audit_deletions(audit, record, &surveyed).await?;
    for child in children::to_remove(&surveyed)? {
        let audited = async {
            let own = record.of_child(&child).await?;
            Box::pin(audit_pruning(
                audit,
                &own,
                (&[], &[]),
                record.pruning_of(&child, pruning),
            ))
            .await
        };
        skep_client::errors::if_permitted(audited.await)?;
    }
    Ok(())
}

/// Audits the deletions of one application.
pub(super) async fn audit_deletions<'a>(
    audit: &mut Audit<'_>,
    record: &Record<'_>,
    surveyed: impl IntoIterator<Item = &'a Dropped>,
) -> anyhow::Result<()> {
    if audit.is_waived() {
        return Ok(());
    }
    let spec = &record.app.spec;
    let mut all = Vec::new();
    let mut unlisted = Vec::new();
    for one in surveyed.into_iter().filter(|one| one.fate == Fate::Delete) {
        for id in one.objects.iter().map(|live| &live.id) {
            all.push(Intent::of_id(Action::Delete, id));
            if spec.position(entry(id).identity()).is_err() {
                unlisted.push(Intent::of_id(Action::Delete, id));
            }
        }
        if let Listed::Chart(chart) = &one.listed {
            let release = chart.split_once('/').unwrap_or_default();
            audit_helm(audit, release, HelmVerb::Uninstall, spec).await?;
        }
    }
    audit.check(&record.causes, &all).await?;
    audit
        .check(&[RecordRef::of_application(&record.app)], &unlisted)
        .await
}
