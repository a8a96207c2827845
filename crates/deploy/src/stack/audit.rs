//! Checks a stack's deployment against the rights of those who have written the stored release that it takes parts of.

use skep_deploy_plan::Plan;

use super::{deploy::Deploy, inventory::Item};
use crate::{
    app::{self, Content, Origin, Record},
    authority::{Action, Audit, Intent, Verdict},
};

impl Deploy<'_> {
    /// Asks before the deployment goes beyond those rights, and marks `content` if it is not all the user's own.
    /// `recorded` has the objects of the plan, and those that are carried over from the last release.
    pub(super) async fn check_authority(
        &self,
        origin: &Origin,
        record: &Record<'_>,
        content: &mut Content,
        (plan, recorded): (&Plan, &[Item]),
    ) -> anyhow::Result<()> {
        let Self {
            ctx, stack, options, ..
        } = *self;
        let takes_variables = options.remembers_variables && !content.variables.is_empty();
        let mut records = origin.records.clone();
        let step_of = |item: &Item| {
            plan.steps
                .iter()
                .find(|step| step.new.as_ref().is_some_and(|new| new.id == item.id))
        };
        if takes_variables || recorded.iter().any(|item| step_of(item).is_none()) {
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
            intents.extend(match step_of(item) {
                Some(_) if !shapes_objects => None,
                Some(step) if step.replaced().is_some() => {
                    Some(Intent::new(Action::Apply, item.object.clone(), stack))
                }
                Some(step) if step.written().is_some() => {
                    Some(Intent::write(item.object.clone(), stack, listed))
                }
                // The namespace comes first, and is never listed.
                _ => Intent::listing(&item.id, listed).filter(|_| index > 0),
            });
        }
        let mut audit = Audit::new(ctx, options.consent);
        audit.check(&records, &intents).await?;
        audit.conclude(options.dry_run).map(drop)
    }
}
