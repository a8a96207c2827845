//! `skep rollout undo`: returns to an earlier revision.

use std::process::ExitCode;

use anyhow::{anyhow, bail};
use clap::Args;
use serde_json::{Value, json};
use skep_client::{Context, ResourceId, live, writes};
use skep_deploy::rollout::{
    Workload,
    revisions::{self, CHANGE_CAUSE, Revision},
};
use skep_proto::patch_request;

use super::workloads;
use crate::{
    args::{
        Selection,
        write::{DryRun, DryRunArgs},
    },
    failures::Failures,
    output,
};

/// Arguments of `skep rollout undo`.
#[derive(Args, Debug)]
pub(super) struct UndoArgs {
    #[command(flatten)]
    selection: Selection,
    /// Revision to return to; 0 for the previous one
    #[arg(long, value_name = "NUMBER", default_value_t = 0)]
    to_revision: i64,
    #[command(flatten)]
    dry_run: DryRunArgs,
}

pub(super) async fn run(args: &UndoArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let mut failures = Failures::default();
    for id in workloads(&args.selection, ctx).await? {
        if let Some(done) = failures.keep(undo(ctx, &id, args.to_revision, args.dry_run.dry_run).await) {
            output::write(&format!("{id} {done}\n"))?;
        }
    }
    Ok(failures.exit_code())
}

async fn undo(ctx: &Context, id: &ResourceId, number: i64, dry_run: DryRun) -> anyhow::Result<String> {
    let workload = Workload::get(ctx, id).await?;
    if workload.is_paused() {
        bail!(
            "you cannot rollback a paused deployment; resume it first with `skep rollout resume deployment/{}` \
             and try again",
            id.name
        );
    }
    let revisions = revisions::list(ctx, &workload).await?;
    let present = revisions::current(workload.meta(), &revisions);
    let target = target(id, present, &revisions, number)?;
    if target.template.is_equivalent(&workload.template) {
        return Ok(format!(
            "skipped rollback (current template already matches revision {})",
            target.number
        ));
    }
    if dry_run == DryRun::None {
        live::edit(ctx, id, |document| go_back(document, target)).await?;
        return Ok("rolled back".to_owned());
    }
    if dry_run == DryRun::Server {
        let template = json!([{ "op": "replace", "path": "/spec/template", "value": target.template }]);
        writes::patch(ctx, id, patch_request::Type::Json, template, dry_run).await?;
    }
    Ok(format!("rolled back to revision {}{dry_run}", target.number))
}

/// The revision with this number; for 0, the newest one before the current one.
fn target<'a>(
    id: &ResourceId,
    present: i64,
    revisions: &'a [Revision],
    number: i64,
) -> anyhow::Result<&'a Revision> {
    if number != 0 {
        let found = revisions.iter().find(|revision| revision.number == number);
        return found.ok_or_else(|| anyhow!("unable to find specified revision {number} in history"));
    }
    let present = present.max(revisions.last().map_or(0, |newest| newest.number));
    let earlier = revisions.iter().rev().find(|revision| revision.number < present);
    earlier.ok_or_else(|| {
        anyhow!(
            "no rollout history found for {} \"{}\": it has one revision only",
            id.kind.singular(),
            id.name
        )
    })
}

fn go_back(document: &mut Value, target: &Revision) -> anyhow::Result<()> {
    document["spec"]["template"] = serde_json::to_value(&target.template)?;
    match &target.change_cause {
        Some(cause) => document["metadata"]["annotations"][CHANGE_CAUSE] = cause.as_str().into(),
        None => {
            if let Some(annotations) = document["metadata"]["annotations"].as_object_mut() {
                annotations.remove(CHANGE_CAUSE);
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use skep_api::Kind;
    use skep_test_kit::deployment;

    use super::*;

    fn revision(number: i64) -> Revision {
        let template = deployment("web", 1)
            .image(&format!("web:v{number}"))
            .build()
            .spec
            .template;
        Revision {
            number,
            name: format!("web-{number}"),
            change_cause: (number == 1).then(|| "first".to_owned()),
            template,
        }
    }

    fn target_number(numbers: &[i64], wanted: i64) -> Result<i64, String> {
        let web = ResourceId::new(Kind::Deployment, "default", "web");
        let revisions: Vec<_> = numbers.iter().copied().map(revision).collect();
        target(&web, 3, &revisions, wanted)
            .map(|revision| revision.number)
            .map_err(|error| error.to_string())
    }

    #[test]
    fn undo_goes_to_the_revision_before_or_to_the_one_named() {
        assert_eq!(target_number(&[1, 2, 3], 0), Ok(2));
        assert_eq!(target_number(&[1, 2, 3], 1), Ok(1));
        assert_eq!(
            target_number(&[1, 3], 2),
            Err("unable to find specified revision 2 in history".to_owned())
        );
        assert!(
            target_number(&[3], 0)
                .unwrap_err()
                .starts_with("no rollout history found for deployment \"web\"")
        );
    }

    #[test]
    fn going_back_takes_template_and_cause() {
        let mut document =
            json!({ "metadata": { "annotations": { CHANGE_CAUSE: "third" } }, "spec": { "replicas": 2 } });
        go_back(&mut document, &revision(1)).unwrap();
        assert_eq!(
            document["spec"]["template"]["spec"]["containers"][0]["image"],
            "web:v1"
        );
        assert_eq!(document["spec"]["replicas"], 2);
        assert_eq!(document["metadata"]["annotations"][CHANGE_CAUSE], "first");
        go_back(&mut document, &revision(2)).unwrap();
        assert!(document["metadata"]["annotations"].get(CHANGE_CAUSE).is_none());
    }
}
