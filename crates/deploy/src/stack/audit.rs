//! Checks a stack's deployment against the rights of those who have written the stored release that it takes parts of.

use super::{
    deploy::Deploy,
    inventory::Item,
    plan::{self, Step},
};
use crate::{
    app::{self, Content, Origin, Record},
    authority::{Action, Audit, Intent, Verdict},
};

impl Deploy<'_> {
    /// Asks before the deployment goes beyond those rights, and marks `content` if it is not all the user's own.
    /// `recorded` has the `wanted` objects, and those that are carried over from the last release.
    pub(super) async fn check_authority(
        &self,
        origin: &Origin,
        record: &Record<'_>,
        content: &mut Content,
        (wanted, recorded, live): (&[Item], &[Item], &[Item]),
    ) -> anyhow::Result<()> {
        let Self {
            ctx, stack, options, ..
        } = *self;
        let takes_variables = options.remembers_variables && !content.variables.is_empty();
        let mut records = origin.records.clone();
        if takes_variables || recorded.len() > wanted.len() {
            records.extend(app::stack_content(ctx, stack).await?.unwrap_or_default().records);
        }
        content.records.clone_from(&origin.records);
        if Verdict::of(ctx, &records, &[]).await?.is_trusted() {
            return Ok(());
        }
        content.is_foreign = true;
        let shapes_objects = takes_variables || !origin.records.is_empty();
        let listed = &record.app().spec;
        let mut intents = Vec::new();
        for (index, item) in recorded.iter().enumerate() {
            let is_wanted = wanted.iter().any(|one| one.id == item.id);
            let step = is_wanted.then(|| plan::step(stack, item, live)).transpose()?;
            intents.extend(match step {
                Some(_) if !shapes_objects => None,
                Some(Step::Apply) => Some(Intent::write(item.object.clone(), stack, listed)),
                Some(Step::Replace(_)) => Some(Intent::new(Action::Apply, item.object.clone(), stack)),
                // The namespace comes first, and is never listed.
                Some(Step::Keep) | None => Intent::listing(&item.id, listed).filter(|_| index > 0),
            });
        }
        let mut audit = Audit::new(ctx, options.consent);
        audit.check(&records, &intents).await?;
        audit.conclude(options.dry_run).map(drop)
    }
}
