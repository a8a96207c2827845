//! Checks a planned release against the rights of those who have written its record, or the values that it remembers.

use std::collections::HashSet;

use skep_client::Header;
use skep_deploy_plan::sync_order::Hook;

use super::Installation;
use crate::{
    app,
    authority::{Action, Audit, Intent, Verdict},
};

impl Installation<'_> {
    /// Asks before the release goes beyond those rights. The steps that read a record again later check again.
    pub(crate) async fn check_authority(&mut self) -> anyhow::Result<()> {
        let session = self.session;
        let options = session.options;
        let audit = session.retry(async || self.audit().await).await?;
        if audit.conclude(options.dry_run)? {
            self.charts.iter_mut().for_each(super::ChartRelease::run_as_user);
        }
        Ok(())
    }

    async fn audit(&self) -> anyhow::Result<Audit<'_>> {
        let session = self.session;
        let ctx = session.ctx;
        let mut audit = Audit::new(ctx, session.options.consent());
        if audit.is_waived() {
            return Ok(audit);
        }
        let listed = &self.record.app().spec;
        let intents = || self.intents();
        if self.content.is_foreign {
            audit.check(&self.content.records, &intents()).await?;
        }
        if !Verdict::of(ctx, &self.patch_records, &[]).await?.is_trusted() {
            let mut patched: Vec<Intent> = intents();
            patched.retain(|intent| self.content.patches.iter().any(|patch| is_target(patch, intent)));
            audit.check(&self.patch_records, &patched).await?;
        }
        for chart in &self.charts {
            chart.audit(session, &mut audit, &self.content, listed).await?;
        }
        let wanted = (&self.wanted.entries[..], &self.chart_names()[..]);
        app::audit_pruning(&mut audit, &self.record, wanted, self.pruning).await?;
        Ok(audit)
    }

    /// The changes of the planned manifests, and the entries that the others add to the application's list.
    fn intents(&self) -> Vec<Intent> {
        let namespace = self.session.ctx.namespace();
        let listed = &self.record.app().spec;
        // A hook runs again, and may be deleted, although its manifest is unchanged.
        let write = |manifest: &serde_json::Value, is_replaced: bool| {
            if is_replaced || Hook::of(manifest).is_some() {
                Intent::new(Action::Apply, manifest.clone(), namespace)
            } else {
                Intent::write(manifest.clone(), namespace, listed)
            }
        };
        let mut planned = HashSet::new();
        let mut intents = Vec::new();
        for step in &self.plan.steps {
            let new = step.written().filter(|new| planned.insert(&new.id));
            intents.extend(new.map(|new| write(&new.object, step.replaced().is_some())));
        }
        let unresolved = self
            .objects
            .unresolved()
            .filter(|manifest| self.objects.is_applied(manifest));
        intents.extend(unresolved.map(|manifest| write(manifest, false)));
        let others = self.objects.listed().filter(|one| !planned.contains(&one.id));
        intents.extend(others.filter_map(|one| Intent::listing(&one.id, listed)));
        intents
    }
}

/// True if the patch may have gone into the object.
fn is_target(patch: &serde_json::Value, intent: &Intent) -> bool {
    let (patch, object) = (Header::of(patch), Header::of(intent.object()));
    (patch.kind(), patch.name()) == (object.kind(), object.name())
}
