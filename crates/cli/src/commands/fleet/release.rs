//! [`Release`]: the manifests or the bundle of a command, read once for all clusters.

use std::{path::PathBuf, time::Duration};

use anyhow::{anyhow, ensure};
use clap::Args;
use serde_json::Value;
use skep_api::{duration, rollout::KINDS};
use skep_bundle::Bundle;
use skep_client::{
    Context,
    documents::{self, Document},
    errors,
};
use skep_proto::WriteResult;
use tokio::time::{Instant, timeout_at};

use crate::{
    commands::{
        apply::apply_strictly,
        bundle::{self, InstallOptions, TrustArgs},
        rollout,
    },
    failures::Failures,
    manifests::FileArgs,
    write_args::DryRun,
};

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

pub(super) enum Release {
    /// The origin and the documents of each file.
    Manifests(Vec<(String, Vec<Value>)>),
    Bundle(Box<Bundle>),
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

impl Release {
    /// The documents for one cluster, with its kinds and its context's namespace.
    pub(super) async fn documents(&self, ctx: &Context) -> anyhow::Result<Vec<Document>> {
        match self {
            Self::Bundle(bundle) => bundle::documents(ctx, bundle).await,
            Self::Manifests(files) => {
                let (documents, errors) = documents::resolve(ctx, files.clone()).await;
                errors.iter().for_each(|error| ctx.note(errors::describe(error)));
                ensure!(errors.is_empty(), "not all manifests fit this cluster");
                Ok(documents)
            }
        }
    }

    /// Brings one cluster to the release, and waits for its workloads; returns what has changed, for people.
    pub(super) async fn deploy(
        &self,
        ctx: &Context,
        timeout: Duration,
        delete_claims: bool,
    ) -> anyhow::Result<String> {
        if let Self::Bundle(bundle) = self {
            let options = InstallOptions {
                dry_run: false,
                wait: true,
                timeout,
                delete_claims,
                quiet: true,
            };
            return bundle::install(ctx, bundle, &options)
                .await
                .map(|()| "installed".to_owned());
        }
        let (deadline, limit) = (Instant::now() + timeout, duration::human(timeout));
        let silent = |_| anyhow!("no answer within {limit}");
        let documents = timeout_at(deadline, self.documents(ctx))
            .await
            .map_err(silent)??;
        let mut changed = 0;
        for document in &documents {
            let written = timeout_at(deadline, apply_strictly(ctx, document, DryRun::None))
                .await
                .map_err(silent)??;
            changed += usize::from(written.result != WriteResult::Unchanged);
        }
        for Document { id, .. } in documents
            .iter()
            .filter(|document| KINDS.contains(&document.id.kind))
        {
            let complete = timeout_at(deadline, rollout::until_complete(ctx, id)).await;
            complete
                .map_err(|_| anyhow!("{id} in namespace {} is not ready after {limit}", id.namespace))??;
        }
        Ok(format!("{changed} of {} objects changed", documents.len()))
    }
}
