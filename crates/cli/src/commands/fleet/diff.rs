//! `skep fleet diff`: what differs where. Clusters with the same differences are shown together.

use std::{collections::BTreeMap, process::ExitCode, time::Duration};

use clap::Args;
use skep_client::{Context, errors::one_line};
use skep_deploy::{
    app::drift,
    fleet::{Member, Release},
};

use super::{
    members::{MemberArgs, within},
    release::ReleaseArgs,
};
use crate::{
    commands::diff::{EXIT_ERROR, drift_text},
    failures, output,
};

/// For one object in one cluster.
const TIMEOUT: Duration = Duration::from_secs(60);
/// For a bundle's images and charts in one cluster.
const BUNDLE_TIMEOUT: Duration = Duration::from_mins(5);

#[derive(Args, Debug)]
pub(super) struct DiffArgs {
    #[command(flatten)]
    release: ReleaseArgs,
    #[command(flatten)]
    members: MemberArgs,
}

/// From best to worst.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Finding {
    Same,
    Different(String),
    Unknown(String),
}

pub(super) async fn run(args: &DiffArgs, ctx: &Context) -> ExitCode {
    report(args, ctx)
        .await
        .inspect_err(failures::report)
        .unwrap_or(EXIT_ERROR)
        .into()
}

/// Returns the exit code of the worst finding.
async fn report(args: &DiffArgs, ctx: &Context) -> anyhow::Result<u8> {
    let members = args.members.select(ctx)?;
    let release = args.release.read(ctx)?;
    let tasks = members
        .iter()
        .map(|member| inspect(&args.members, &release, member));
    let mut groups = BTreeMap::<_, Vec<&str>>::new();
    for (member, finding) in members.iter().zip(args.members.join(tasks).await) {
        let finding = finding.unwrap_or_else(|error| Finding::Unknown(one_line(&error)));
        groups.entry(finding).or_default().push(&member.name);
    }
    let mut worst = 0;
    for (finding, names) in groups {
        let (code, text) = match finding {
            Finding::Same => (0, "up to date\n".to_owned()),
            Finding::Different(diff) => (1, format!("different\n{diff}")),
            Finding::Unknown(why) => (EXIT_ERROR, format!("not compared: {why}\n")),
        };
        output::write(&format!("=== {}: {text}", names.join(", ")))?;
        worst = code;
    }
    Ok(worst)
}

async fn inspect(args: &MemberArgs, release: &Release, member: &Member) -> anyhow::Result<Finding> {
    args.reach(member).await?;
    let ctx = &member.ctx;
    let limit = if matches!(release, Release::Bundle(..)) {
        BUNDLE_TIMEOUT
    } else {
        TIMEOUT
    };
    let (documents, mut text) = within(limit, Box::pin(release.compare(ctx))).await?;
    for document in &documents {
        if let Some(drift) = within(TIMEOUT, drift(ctx, document)).await? {
            text += &drift_text(&document.id, drift)?;
        }
    }
    Ok(if text.is_empty() {
        Finding::Same
    } else {
        Finding::Different(text)
    })
}
