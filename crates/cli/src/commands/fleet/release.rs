//! The flags that name the manifests or the bundle of a command.

use std::path::PathBuf;

use anyhow::ensure;
use clap::Args;
use skep_client::Context;
use skep_deploy::fleet::Release;

use crate::{commands::bundle::TrustArgs, failures::Failures, manifests::FileArgs};

#[derive(Args, Debug)]
pub(super) struct ReleaseArgs {
    #[command(flatten)]
    files: FileArgs,
    /// A bundle, instead of manifests
    #[arg(long, value_name = "FILE", conflicts_with = "FileArgs")]
    bundle: Option<PathBuf>,
    #[command(flatten)]
    trust: TrustArgs,
}

impl ReleaseArgs {
    pub(super) fn read(&self, ctx: &Context) -> anyhow::Result<Release> {
        if let Some(path) = &self.bundle {
            return Ok(Release::Bundle(Box::new(self.trust.open(ctx, path)?)));
        }
        ensure!(
            !self.files.is_empty(),
            "must specify -f, -k or --bundle, such as -f app.yaml"
        );
        let mut failures = Failures::default();
        let files = self.files.read(&mut failures);
        ensure!(!failures.any(), "not all files could be read");
        ensure!(
            files.iter().any(|(_, documents)| !documents.is_empty()),
            "the files contain no objects"
        );
        Ok(Release::Manifests(files))
    }
}
