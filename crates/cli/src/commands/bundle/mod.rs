//! `skep bundle`: packs an application with its images into one file, and installs it without internet.

mod create;
mod inspect;
mod install;
mod keys;

use std::process::ExitCode;

use anyhow::bail;
use clap::{Args, Subcommand};

pub(crate) use self::{
    install::{InstallOptions, deferred_documents, documents, install, outdated_parts, upload_images},
    keys::TrustArgs,
};
use skep_client::Context;

/// Arguments of `skep bundle`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep bundle create -f app/ --chart charts/shop --values site.yaml -o shop.bundle
  skep bundle create -f app/ --since shop.bundle -o shop-2.bundle
  skep bundle verify shop.bundle --key bundle.pub
  skep bundle install shop.bundle --key bundle.pub --dry-run

On a machine without skep: tar xf shop.bundle install.sh && sh install.sh shop.bundle up")]
pub(crate) struct BundleArgs {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Pack manifests, charts, their images and skep itself into one signed file
    Create(Box<create::CreateArgs>),
    /// List the contents, without checking the signature
    Inspect(inspect::InspectArgs),
    /// Check the signature and every byte
    Verify(inspect::VerifyArgs),
    /// Show what would change, bring the images to the nodes, and apply manifests and charts
    Install(install::InstallArgs),
}

/// Runs a subcommand.
///
/// # Errors
/// The error that ended it.
pub(crate) async fn run(args: BundleArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    match args.action {
        Action::Create(args) => create::run(&args, ctx).await?,
        Action::Inspect(args) => inspect::inspect(&args)?,
        Action::Verify(args) => inspect::verify(&args, ctx).await?,
        Action::Install(args) => install::run(&args, ctx).await?,
    }
    Ok(ExitCode::SUCCESS)
}

/// Sorts arguments `[RELEASE:]TEXT` by release. The prefix is optional if there is only one.
fn by_release<'a>(
    flag: &str,
    arguments: &'a [String],
    releases: &[&str],
) -> anyhow::Result<Vec<Vec<&'a str>>> {
    let mut sorted = vec![Vec::new(); releases.len()];
    for argument in arguments {
        let position = |name| releases.iter().position(|release| *release == name);
        match (
            argument
                .split_once(':')
                .and_then(|(name, text)| Some((position(name)?, text))),
            releases,
        ) {
            (Some((index, text)), _) => sorted[index].push(text),
            (None, [_]) => sorted[0].push(argument),
            (None, []) => bail!("{flag} is for charts, and there is none"),
            (None, _) => bail!(
                "with several charts, {flag} must begin with the release and a colon: {}",
                releases.join(" or ")
            ),
        }
    }
    Ok(sorted)
}
