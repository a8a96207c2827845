//! `skep stack rm`: removes the objects of stacks. Volumes stay unless asked, and so does whatever others have added.

use std::process::ExitCode;

use clap::Args;
use futures::future::try_join_all;
use skep_api::Kind;
use skep_client::{Context, discovery};

use super::{
    inventory::{self, CONTENT, Item, NETWORK, STORAGE, WORKLOADS},
    stack_name,
};
use crate::{failures::Failures, output};

/// Arguments of `skep stack rm`.
#[derive(Args, Debug)]
pub(super) struct RemoveArgs {
    /// Names of the stacks
    #[arg(value_name = "STACK", required = true, value_parser = stack_name)]
    stacks: Vec<String>,
    /// Also erase the data of the stacks' volumes, except external ones
    #[arg(long)]
    volumes: bool,
    /// Do not wait until the pods have ended
    #[arg(short, long)]
    detach: bool,
}

pub(super) async fn run(args: &RemoveArgs, ctx: &Context) -> ExitCode {
    let mut failures = Failures::default();
    for stack in &args.stacks {
        failures.keep(remove(args, ctx, stack).await);
    }
    failures.exit_code()
}

async fn remove(args: &RemoveArgs, ctx: &Context, stack: &str) -> anyhow::Result<()> {
    let kinds = [&[Kind::Namespace][..], &WORKLOADS, &NETWORK, &CONTENT, &STORAGE].concat();
    let mut own = inventory::of_stack(ctx, &kinds, stack).await?;
    own.retain(|item| item.id.kind != Kind::Namespace || item.id.name == stack);
    if own.is_empty() {
        return Err(inventory::no_such_stack(stack));
    }
    delete(args, ctx, &own, &WORKLOADS).await?;
    delete(args, ctx, &own, &[NETWORK, CONTENT].concat()).await?;
    if args.volumes {
        for kind in STORAGE {
            delete(args, ctx, &own, &[kind]).await?;
        }
    }
    let remaining = remaining(ctx, stack).await?;
    let (volumes, foreign): (Vec<&Item>, Vec<&Item>) = remaining.iter().partition(|item| item.is_in(stack));
    for volume in volumes {
        output::write(&format!(
            "{} kept: `skep stack rm --volumes {stack}` erases it\n",
            volume.id
        ))?;
    }
    match foreign.first() {
        Some(item) => output::write(&format!(
            "namespace/{stack} kept: {} is not part of the stack\n",
            item.id
        )),
        None if remaining.is_empty() => delete(args, ctx, &own, &[Kind::Namespace]).await,
        None => Ok(()),
    }
}

async fn delete(args: &RemoveArgs, ctx: &Context, own: &[Item], kinds: &[Kind]) -> anyhow::Result<()> {
    let items: Vec<&Item> = own.iter().filter(|item| item.is_any(kinds)).collect();
    try_join_all(items.iter().map(|item| item.delete(ctx))).await?;
    for item in items {
        if !args.detach {
            item.gone(ctx).await?;
        }
        output::write(&format!("{} deleted\n", item.id))?;
    }
    Ok(())
}

/// Objects that the cluster creates in each namespace.
const IN_EVERY_NAMESPACE: [(Kind, &str); 2] = [
    (Kind::ServiceAccount, "default"),
    (Kind::ConfigMap, "kube-root-ca.crt"),
];

/// The objects that deleting the namespace would take along, without those that controllers derive from others.
async fn remaining(ctx: &Context, stack: &str) -> anyhow::Result<Vec<Item>> {
    let kinds: Vec<Kind> = discovery::kinds(ctx)
        .await?
        .into_iter()
        .filter(|kind| kind.namespaced() && *kind != Kind::Event)
        .collect();
    let mut all = inventory::list(ctx, &kinds, stack, "").await?;
    let is_derived = |item: &Item| item.is_in(stack) || item.object["metadata"]["ownerReferences"].is_array();
    all.retain(|item| {
        !item.is_deleting()
            && !IN_EVERY_NAMESPACE.contains(&(item.id.kind, item.id.name.as_str()))
            && (item.is_any(&STORAGE) || !is_derived(item))
    });
    Ok(all)
}
