//! [`Release`]: manifests or a bundle, read once for all clusters.

use std::time::Duration;

use anyhow::{anyhow, ensure};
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
    apply::apply_strictly,
    bundle::{self, InstallOptions},
    rollout,
};

/// What a fleet is brought to.
pub enum Release {
    /// The origin and the documents of each file.
    Manifests(Vec<(String, Vec<Value>)>),
    /// A verified bundle.
    Bundle(Box<Bundle>),
}

impl Release {
    /// The documents for one cluster, with its kinds and its context's namespace.
    pub async fn documents(&self, ctx: &Context) -> anyhow::Result<Vec<Document>> {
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
                wait: true,
                timeout,
                delete_claims,
                quiet: true,
                ..InstallOptions::default()
            };
            return bundle::install(ctx, bundle, &options, async { Ok(()) })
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
            let written = timeout_at(deadline, apply_strictly(ctx, document, false))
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
