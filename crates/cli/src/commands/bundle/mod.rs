//! `skep bundle`: packs an application with its images into one file, and installs it without internet.

mod create;
mod inspect;
mod install;
mod keys;
mod sbom;

use std::process::ExitCode;

use clap::{Args, Subcommand};
use skep_client::Context;

pub(crate) use self::keys::{TrustArgs, existing_signing_key};

/// Arguments of `skep bundle`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep bundle create -f app/ --chart charts/shop --values site.yaml -o shop.bundle
  skep bundle create -f app/ --since shop.bundle -o shop-2.bundle
  skep bundle create --definition bundle.yaml --split fat32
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
    /// Print the bill of materials, in CycloneDX
    Sbom(sbom::SbomArgs),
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
        Action::Create(args) => create::run(*args, ctx).await?,
        Action::Inspect(args) => inspect::inspect(&args)?,
        Action::Sbom(args) => sbom::run(&args)?,
        Action::Verify(args) => inspect::verify(&args, ctx).await?,
        Action::Install(args) => install::run(args, ctx).await?,
    }
    Ok(ExitCode::SUCCESS)
}
