//! `skep stack history` and `rollback`: the releases of the stack's application.

use anyhow::Context as _;
use clap::Args;
use skep_api::{Application, ReleaseMethod};
use skep_client::{Context, live};

use super::target::Locator;
use crate::{
    commands::app::{RollbackOptions, print_history},
    output::ListOutput,
};

#[derive(Args, Debug)]
pub(super) struct HistoryArgs {
    /// The stack [default: that of -p or of this directory]
    stack: Option<String>,
    #[command(flatten)]
    output: ListOutput,
}

#[derive(Args, Debug)]
pub(super) struct RollbackArgs {
    /// The stack, unless it is that of -p or of this directory; then the number of the release [default: the one before the present one]
    #[arg(value_name = "[STACK] RELEASE", num_args = 0..=2)]
    words: Vec<String>,
    #[command(flatten)]
    how: RollbackOptions,
}

pub(super) async fn history(args: &HistoryArgs, at: &Locator, ctx: &Context) -> anyhow::Result<()> {
    let stack = at.find_stack(ctx, args.stack.as_deref()).await?;
    let ctx = &ctx.with_default_namespace(&stack);
    print_history(ctx, &application(ctx, &stack).await?, args.output).await
}

pub(super) async fn roll_back(args: &RollbackArgs, at: &Locator, ctx: &Context) -> anyhow::Result<()> {
    let number = |word: &String| word.parse::<i32>();
    let (stack, release) = match &args.words[..] {
        [word] if number(word).is_ok() => (None, Some(word)),
        words => (words.first(), words.get(1)),
    };
    let release = release.map(number).transpose();
    let release = release.context("the release is a number of `skep stack history`")?;
    let stack = at.find_stack(ctx, stack.map(String::as_str)).await?;
    let ctx = &ctx.with_default_namespace(&stack);
    Box::pin(args.how.run(ctx, &application(ctx, &stack).await?, release)).await
}

/// A stack that is pulled has an application of any name.
pub(super) async fn application(ctx: &Context, stack: &str) -> anyhow::Result<String> {
    let is_stack = |app: &Application| {
        app.spec
            .releases
            .last()
            .is_some_and(|last| last.method == ReleaseMethod::Stack)
    };
    let app = live::list_as::<Application>(ctx, stack, "")
        .await?
        .into_iter()
        .find(is_stack);
    let app = app.with_context(|| {
        format!("stack {stack} has no recorded release: `skep stack ls` lists the stacks")
    })?;
    Ok(app.metadata.name)
}
