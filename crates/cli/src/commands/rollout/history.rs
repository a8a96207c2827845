//! `skep rollout history`: lists the revisions of a workload.

use std::{fmt::Write, process::ExitCode};

use anyhow::anyhow;
use clap::Args;
use serde_json::{Value, json};
use skep_client::{Context, ResourceId, reads};
use skep_deploy::rollout::{
    Workload,
    revisions::{self, Revision},
};

use super::workloads;
use crate::{
    args::Selection,
    failures::Failures,
    output::{self, ListOutput},
};

/// The heading of a template in a description.
const TEMPLATE: &str = "Pod Template:";

/// Arguments of `skep rollout history`.
#[derive(Args, Debug)]
pub(super) struct HistoryArgs {
    #[command(flatten)]
    selection: Selection,
    /// Show the template of this revision
    #[arg(
        long,
        value_name = "NUMBER",
        default_value_t = 0,
        hide_default_value = true,
        conflicts_with = "output"
    )]
    revision: i64,
    #[command(flatten)]
    output: ListOutput,
}

pub(super) async fn run(args: &HistoryArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let mut failures = Failures::default();
    let ids = workloads(&args.selection, ctx).await?;
    if let Some(format) = args.output.format {
        let mut all = Vec::new();
        for id in &ids {
            all.extend(failures.keep(entries(ctx, id).await).unwrap_or_default());
        }
        output::write_list(format, all)?;
        return Ok(failures.exit_code());
    }
    for id in ids {
        if let Some(text) = failures.keep(history(ctx, &id, args.revision).await) {
            output::write(&text)?;
        }
    }
    Ok(failures.exit_code())
}

async fn entries(ctx: &Context, id: &ResourceId) -> anyhow::Result<Vec<Value>> {
    let revisions = revisions::list(ctx, &Workload::get(ctx, id).await?).await?;
    let entry = |revision: &Revision| {
        json!({
            "workload": id.to_string(),
            "revision": revision.number,
            "changeCause": revision.change_cause,
        })
    };
    Ok(revisions.iter().map(entry).collect())
}

async fn history(ctx: &Context, id: &ResourceId, number: i64) -> anyhow::Result<String> {
    let revisions = revisions::list(ctx, &Workload::get(ctx, id).await?).await?;
    if number == 0 {
        return Ok(table(id, &revisions));
    }
    let revision = revisions.iter().find(|revision| revision.number == number);
    let revision =
        revision.ok_or_else(|| anyhow!("unable to find the specified revision {number} of {id}"))?;
    let stored = ResourceId::new(revisions::stored_as(id.kind), &id.namespace, &revision.name);
    let page = reads::describe(ctx, &stored).await?;
    Ok(format!("{id} with revision #{number}\n{}", template(&page)))
}

fn table(id: &ResourceId, revisions: &[Revision]) -> String {
    if revisions.is_empty() {
        return format!("No rollout history found for {id}.\n");
    }
    let mut text = format!("{id}\n{:<10}CHANGE-CAUSE\n", "REVISION");
    for revision in revisions {
        let cause = revision.change_cause.as_deref().unwrap_or("<none>");
        writeln!(text, "{:<10}{cause}", revision.number).expect("a string takes all text");
    }
    text.push('\n');
    text
}

/// Extracts the template from the description of the object that stores it.
fn template(page: &str) -> String {
    let mut lines = page.lines().skip_while(|line| *line != TEMPLATE);
    let heading = lines.next().into_iter();
    let indented = lines.take_while(|line| line.starts_with(' '));
    heading.chain(indented).map(|line| format!("{line}\n")).collect()
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use skep_api::Kind;
    use skep_test_kit::deployment;

    use super::*;

    fn revision(number: i64, cause: Option<&str>) -> Revision {
        let template = deployment("web", 1).image("web:v2").build().spec.template;
        Revision {
            number,
            change_cause: cause.map(str::to_owned),
            name: format!("web-{number}"),
            template,
        }
    }

    #[test]
    fn revisions_are_listed_with_their_cause() {
        let id = ResourceId::new(Kind::Deployment, "default", "web");
        expect![[r"
            deployment.apps/web
            REVISION  CHANGE-CAUSE
            1         <none>
            2         new logo

        "]]
        .assert_eq(&table(&id, &[revision(1, None), revision(2, Some("new logo"))]));
        assert_eq!(
            table(&id, &[]),
            "No rollout history found for deployment.apps/web.\n"
        );
    }

    #[test]
    fn a_template_is_cut_out_of_a_description() {
        let page =
            "Name:  web-1\nPod Template:\n  Labels:  app=web\n  Containers:\n   main:\nEvents:  <none>\n";
        assert_eq!(
            template(page),
            "Pod Template:\n  Labels:  app=web\n  Containers:\n   main:\n"
        );
        assert_eq!(template("Name:  web-1\n"), "");
    }
}
