//! `skep fleet diff`: what differs where. Clusters with the same differences are shown together.

use std::{collections::BTreeMap, process::ExitCode, time::Duration};

use clap::Args;
use serde_json::Value;
use skep_client::{Context, discovery, documents::Document, reads};
use skep_deploy::{
    apply::apply_strictly,
    bundle,
    fleet::{Member, Release, one_line},
    recreate,
};
use skep_proto::WriteResult;

use super::{
    members::{MemberArgs, within},
    release::ReleaseArgs,
};
use crate::{
    commands::diff::{TROUBLE, compare},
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
        .unwrap_or(TROUBLE)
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
            Finding::Unknown(why) => (TROUBLE, format!("not compared: {why}\n")),
        };
        output::write(&format!("=== {}: {text}", names.join(", ")))?;
        worst = code;
    }
    Ok(worst)
}

async fn inspect(args: &MemberArgs, release: &Release, member: &Member) -> anyhow::Result<Finding> {
    args.reach(member).await?;
    let ctx = &member.ctx;
    let (mut documents, mut text) = (within(TIMEOUT, release.documents(ctx)).await?, String::new());
    if let Release::Bundle(bundle) = release {
        text = within(BUNDLE_TIMEOUT, bundle::outdated_parts(ctx, bundle)).await?;
        if text.is_empty() {
            documents.extend(within(TIMEOUT, bundle::deferred_documents(ctx, bundle)).await?);
        }
    }
    for document in &documents {
        text += &within(TIMEOUT, difference(ctx, document)).await?;
    }
    Ok(if text.is_empty() {
        Finding::Same
    } else {
        Finding::Different(text)
    })
}

/// A missing object gets no dry run, which would fail while its namespace or its definition is missing too.
async fn difference(ctx: &Context, document: &Document) -> anyhow::Result<String> {
    let id = &document.id;
    let is_served = !id.kind.is_custom() || discovery::kinds(ctx).await?.contains(&id.kind);
    let live = if is_served {
        reads::find(ctx, id).await?
    } else {
        None
    };
    let Some(live) = live else {
        let place = if id.namespace.is_empty() {
            ""
        } else {
            " in namespace "
        };
        return Ok(format!("missing: {id}{place}{}\n", id.namespace));
    };
    let written = match apply_strictly(ctx, document, true).await {
        Err(error) if recreate::is_needed(&error) => {
            return Ok(format!("differs in an immutable field: {id}\n"));
        }
        written => written?,
    };
    if written.result == WriteResult::Unchanged {
        return Ok(String::new());
    }
    compare(
        id,
        Some(comparable(live)),
        comparable(written.object),
        output::color(),
    )
}

/// Without the fields in which any two clusters differ.
fn comparable(mut object: Value) -> Value {
    let own: [(&str, &[&str]); 4] = [
        ("", &["status"]),
        ("/metadata", &["uid", "generation", "creationTimestamp"]),
        ("/metadata/annotations", &["deployment.kubernetes.io/revision"]),
        ("/spec", &["clusterIP", "clusterIPs"]),
    ];
    for (pointer, names) in own {
        if let Some(Value::Object(fields)) = object.pointer_mut(pointer) {
            fields.retain(|name, _| !names.contains(&name.as_str()));
        }
    }
    object
}
