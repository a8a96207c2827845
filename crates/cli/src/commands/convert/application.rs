//! `skep convert --to application`: for the objects of Flux, Argo CD, Fleet and k3s.

use std::{
    path::{Path, PathBuf},
    process::ExitCode,
};

use anyhow::{anyhow, ensure};
use clap::Args;
use serde_json::Value;
use skep_client::Context;
use skep_deploy_convert::{Notes, Options, Repository};

use crate::{failures::Failures, manifests::FileArgs, output, shell::quoted};

/// Without `--namespace`. An account of an administrator does not belong into `default`.
const NAMESPACE: &str = "gitops";

/// The flags of `--to application`.
#[derive(Args, Debug, Default, PartialEq, Eq)]
pub(super) struct ApplicationArgs {
    /// With --to application: rewrite the whole repository; each -f is the directory at which a cluster starts
    #[arg(long, conflicts_with = "output")]
    pub(super) in_place: bool,
    /// With --to application: URL from which the cluster pulls this repository [default: as in the files, or the remote origin]
    #[arg(long, value_name = "URL")]
    git: Option<String>,
    /// With --to application: branch of this repository [default: as in the files]
    #[arg(long, value_name = "NAME")]
    branch: Option<String>,
    /// With --to application: Secret with the login for this repository [default: as in the files]
    #[arg(long, value_name = "NAME")]
    secret: Option<String>,
    /// With --to application: the entry of Fleet's targetCustomizations to apply
    #[arg(long, value_name = "NAME")]
    target: Option<String>,
}

impl ApplicationArgs {
    /// The Applications for the files, with their accounts.
    pub(super) async fn convert(&self, paths: &[PathBuf], ctx: &Context) -> anyhow::Result<Vec<Value>> {
        let arguments = FileArgs {
            files: paths.iter().map(|path| path.display().to_string()).collect(),
            ..FileArgs::default()
        };
        let mut failures = Failures::default();
        let mut files = arguments.read(&mut failures);
        ensure!(!failures.any(), "nothing is converted, as the files have errors");
        // Most objects convert without one, and the others say so.
        let first = Path::new(files.first().map_or("", |(origin, _)| origin));
        let repository = Repository::open(first).await.unwrap_or_default();
        for (origin, _) in &mut files {
            if let Ok(relative) = repository.relative(Path::new(origin)) {
                *origin = relative;
            }
        }
        let mut notes = Notes::default();
        let objects = skep_deploy_convert::applications(&files, &repository, &self.options(ctx), &mut notes)?;
        notes.lines().iter().for_each(|note| ctx.warn(note));
        Ok(objects)
    }

    /// `paths` is not empty.
    pub(super) async fn rewrite(&self, paths: &[PathBuf], ctx: &Context) -> anyhow::Result<ExitCode> {
        let repository = Repository::open(&paths[0]).await?;
        let entries: anyhow::Result<Vec<_>> = paths.iter().map(|path| repository.relative(path)).collect();
        let outcome = Box::pin(skep_deploy_convert::rewrite(
            &repository,
            &entries?,
            &self.options(ctx),
        ))
        .await?;
        outcome.notes.lines().iter().for_each(|note| ctx.warn(note));
        let mut text = format!(
            "files changed: {}. Review them, commit them with the directory .skep, and push.\n",
            outcome.files
        );
        for root in &outcome.roots {
            let flags = root
                .flags
                .iter()
                .map(|(flag, value)| format!("{flag} {}", quoted(value)));
            text += &format!(
                "applications: {}. To pull them:\n  skep app add root {} --cluster-admin\n",
                root.applications,
                Vec::from_iter(flags).join(" ")
            );
        }
        output::write(&text)?;
        let mut failures = Failures::default();
        outcome
            .errors
            .lines()
            .into_iter()
            .for_each(|error| failures.add(&anyhow!(error)));
        ensure!(
            !failures.any(),
            "the files are rewritten, but correct these errors before a cluster pulls them"
        );
        Ok(ExitCode::SUCCESS)
    }

    fn options(&self, ctx: &Context) -> Options {
        Options {
            url: self.git.clone(),
            branch: self.branch.clone(),
            secret: self.secret.clone(),
            target: self.target.clone(),
            namespace: ctx.options().namespace.as_deref().unwrap_or(NAMESPACE).to_owned(),
        }
    }
}
