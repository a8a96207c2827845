//! Checks a planned release against the rights of those who have written its record, or the values that it remembers.

use skep_client::Header;

use super::Installation;
use crate::{
    app,
    authority::{Audit, Intent, Verdict},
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
        let intents = || self.objects.intents(ctx.namespace(), listed);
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
        let wanted = (&self.planned[..], &self.chart_names()[..]);
        app::audit_pruning(&mut audit, &self.record, wanted, self.pruning).await?;
        Ok(audit)
    }
}

/// True if the patch may have gone into the object.
fn is_target(patch: &serde_json::Value, intent: &Intent) -> bool {
    let (patch, object) = (Header::of(patch), Header::of(intent.object()));
    (patch.kind(), patch.name()) == (object.kind(), object.name())
}
