//! [`Release`]: manifests or a bundle, read once for all clusters.

use std::{collections::BTreeSet, path::PathBuf};

use anyhow::{anyhow, bail, ensure};
use serde_json::Value;
use skep_api::{ApplicationObject, duration, rollout::KINDS, yaml};
use skep_client::{
    Context,
    documents::{self, Document},
    errors,
    text::read_text,
};
use skep_deploy_bundle::Bundle;
use skep_proto::WriteResult;
use tokio::time::{Instant, timeout_at};

use crate::{
    app::{self, Content, Origin, Record, entry},
    apply::apply_strictly,
    bundle::{self, SiteOptions},
    marks, plan,
    release::{self, InstallOptions, Request, Session, is_transient},
    rollout, sync_order,
};

/// For recording the end of a release, after the time for its workloads.
const RECORD_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(10);

/// For workloads to stay ready, besides one timeout for their relapses and one for the pruning.
const STEADY_MARGIN: std::time::Duration = std::time::Duration::from_secs(30);

/// The release that a fleet is brought to.
pub enum Release {
    /// Plain manifests.
    Manifests(Origin, Files),
    /// A verified bundle, and the name of its application.
    Bundle(Box<Bundle>, Option<String>),
}

/// The files of `-f` or `-k`.
pub struct Files {
    /// The name and the documents of each.
    pub read: Vec<(String, Vec<Value>)>,
    /// Files in the named directories that look like manifests, and are not read.
    pub skipped: Vec<PathBuf>,
}

/// Plain manifests for one cluster, with its patches.
struct Manifests<'a> {
    record: Record<'a>,
    content: Content,
    documents: Vec<Document>,
    /// The entries of the documents, and of the manifests whose kinds an earlier wave defines.
    wanted: Vec<ApplicationObject>,
    /// True if it has waves or hooks, or has or drops Applications.
    is_ordered: bool,
}

impl Release {
    /// The documents for one cluster, with its kinds, patches and namespace; and a line for each other change of an installation.
    pub async fn compare(&self, ctx: &Context) -> anyhow::Result<(Vec<Document>, String)> {
        match self {
            Self::Bundle(bundle, app) => bundle::compare(ctx, bundle, &site(app.as_ref())).await,
            Self::Manifests(origin, files) => {
                let Manifests {
                    record,
                    documents,
                    wanted,
                    ..
                } = Manifests::open(ctx, origin, files, false).await?;
                let dropped = app::preview_pruning(&record, (&wanted, &[]), app::Pruning::default()).await?;
                Ok((documents, dropped.deletions))
            }
        }
    }

    /// Brings one cluster to the release, and waits for its workloads; returns what has changed, for people.
    pub(super) async fn deploy(&self, ctx: &Context, options: &InstallOptions) -> anyhow::Result<String> {
        let (origin, files) = match self {
            Self::Manifests(origin, files) => (origin, files),
            Self::Bundle(bundle, app) => {
                let request = bundle::request(bundle, &site(app.as_ref()))?;
                let installed =
                    bundle::install(ctx, (bundle, request), (options, &[]), async { Ok(()) }).await;
                return installed.map(|()| "installed".to_owned());
            }
        };
        let deadline = Instant::now() + options.timeout;
        let opening = Manifests::open(ctx, origin, files, options.roll_back);
        let mut manifests = timeout_at(deadline, opening)
            .await
            .map_err(|_| silent(options))??;
        if manifests.is_ordered {
            let request = Request::new(origin.clone(), manifests.content);
            return Box::pin(release::install(ctx, request, options))
                .await
                .map(|()| "installed".to_owned());
        }
        let outcome = manifests.apply(ctx, options, deadline).await;
        if !outcome.as_ref().is_err_and(is_transient) {
            let ending = manifests.record.end(outcome.as_ref().err());
            // A cluster that is silent keeps the release pending.
            if let Ok(ended) = tokio::time::timeout(RECORD_TIMEOUT, ending).await {
                ended?;
            }
        }
        match outcome {
            Err(failure) if options.roll_back && !is_transient(&failure) => {
                Err(app::recover(&manifests.record, failure, options).await)
            }
            outcome => outcome,
        }
    }
}

impl<'a> Manifests<'a> {
    async fn open(
        ctx: &'a Context,
        origin: &Origin,
        Files { read: files, skipped }: &Files,
        is_required: bool,
    ) -> anyhow::Result<Self> {
        let mut content =
            Content::of_manifests(files.iter().flat_map(|(_, objects)| objects.clone()).collect());
        let record = Record::find(
            ctx,
            ctx.namespace(),
            origin,
            (&content.manifests, &[]),
            is_required,
        )
        .await?;
        let mut files = files.clone();
        if let Some(earlier) = record.site_values().await? {
            content.patches = earlier.patches;
            files = vec![(
                "the manifests with the site's patches".to_owned(),
                content.patched(ctx, |_| false)?,
            )];
        }
        files
            .iter_mut()
            .for_each(|(_, manifests)| marks::retain_released(ctx, manifests));
        let is_ordered = files
            .iter()
            .flat_map(|(_, manifests)| manifests)
            .any(sync_order::is_ordered);
        let mut late = Vec::new();
        for (_, manifests) in files.iter_mut().filter(|_| is_ordered) {
            late.extend(manifests.extract_if(.., |manifest| sync_order::skips_dry_run(manifest)));
        }
        let (documents, errors) = documents::resolve(ctx, files).await;
        errors.iter().for_each(|error| ctx.note(errors::describe(error)));
        ensure!(errors.is_empty(), "not all manifests fit this cluster");
        let mut wanted = release::entries(&late, ctx.namespace());
        wanted.extend(documents.iter().map(|document| entry(&document.id)));
        check_skipped(&record, &wanted, skipped)?;
        let app = record.app();
        let has_children = wanted
            .iter()
            .chain(&app.spec.objects)
            .any(|object| app.is_child(object));
        Ok(Self {
            is_ordered: is_ordered || has_children,
            wanted,
            record,
            content,
            documents,
        })
    }

    async fn apply(
        &mut self,
        ctx: &Context,
        options: &InstallOptions,
        deadline: Instant,
    ) -> anyhow::Result<String> {
        let Self {
            record,
            content,
            documents,
            ..
        } = self;
        let wanted = self.wanted.clone();
        let (namespaces, others) = documents
            .split_at(documents.partition_point(|document| document.id.kind <= skep_api::Kind::Namespace));
        let print_line = |line: &str| {
            ctx.note(line);
            Ok(())
        };
        let applying = async {
            // The record may belong into one of them.
            let mut changed = apply_all(ctx, namespaces).await?;
            record.begin(content, &content.manifests, &[]).await?;
            record.claim(&wanted).await?;
            let stopped = app::stop_predecessors(
                record,
                (&wanted, &[]),
                &content.manifests,
                check_all(ctx, others),
                options.pruning,
                print_line,
            )
            .await?;
            changed += apply_all(ctx, others).await?;
            let pruned = app::prune_conflicting(
                record,
                (&wanted, &[]),
                &content.manifests,
                options.pruning,
                print_line,
            )
            .await?;
            anyhow::Ok((changed, stopped + pruned.deleted, pruned.is_pending))
        };
        let (changed, mut deleted, is_pending) = timeout_at(deadline, applying)
            .await
            .map_err(|_| silent(options))??;
        for Document { id, .. } in documents
            .iter()
            .filter(|document| KINDS.contains(&document.id.kind))
        {
            let complete = timeout_at(deadline, rollout::until_complete(ctx, id)).await;
            let limit = duration::human(options.timeout);
            complete
                .map_err(|_| anyhow!("{id} in namespace {} is not ready after {limit}", id.namespace))??;
        }
        let session = Session { ctx, options };
        let ending = session.prune_when_steady(
            record,
            (&wanted, &[]),
            &wanted,
            is_pending.then_some(options.pruning),
            print_line,
        );
        deleted += tokio::time::timeout(
            options.timeout.saturating_mul(2).saturating_add(STEADY_MARGIN),
            ending,
        )
        .await
        .map_err(|_| silent(options))??
        .deleted;
        let pruned = if deleted > 0 {
            format!(", {deleted} deleted")
        } else {
            String::new()
        };
        Ok(format!(
            "{changed} of {} objects changed{pruned}",
            documents.len()
        ))
    }
}

/// An object whose file has moved out of sight is not dropped.
fn check_skipped(
    record: &Record<'_>,
    wanted: &[ApplicationObject],
    skipped: &[PathBuf],
) -> anyhow::Result<()> {
    let app = record.app();
    let listed = BTreeSet::from_iter(app.spec.objects.iter().map(ApplicationObject::identity));
    let dropped = &listed - &wanted.iter().map(ApplicationObject::identity).collect();
    for path in skipped.iter().filter(|_| !dropped.is_empty()) {
        let manifests = read_text(path).ok().and_then(|text| yaml::manifests(&text).ok());
        let entries = release::entries(manifests.iter().flatten(), &app.metadata.namespace);
        if let Some(object) = entries.iter().find(|object| dropped.contains(&object.identity())) {
            bail!(
                "nothing was changed, as {object} is now in {}, which is not read: pass `--app {}` with -R or a further -f; to delete the object, remove that file",
                path.display(),
                app.metadata.name
            );
        }
    }
    Ok(())
}

/// Fails if the server would refuse one of them.
async fn check_all(ctx: &Context, documents: &[Document]) -> anyhow::Result<()> {
    let documents = marks::updatable(ctx, documents.to_vec()).await?;
    for batch in documents.chunks(plan::OBJECTS_MAX) {
        let manifests = batch.iter().map(|document| document.value.clone()).collect();
        plan::check(&plan::request(ctx, manifests).await?)?;
    }
    Ok(())
}

/// Returns how many have changed.
async fn apply_all(ctx: &Context, documents: &[Document]) -> anyhow::Result<usize> {
    let mut changed = 0;
    for document in &marks::updatable(ctx, documents.to_vec()).await? {
        changed += usize::from(apply_strictly(ctx, document, false).await?.result != WriteResult::Unchanged);
    }
    Ok(changed)
}

fn silent(options: &InstallOptions) -> anyhow::Error {
    anyhow!("no answer within {}", duration::human(options.timeout))
}

fn site(app: Option<&String>) -> SiteOptions {
    SiteOptions {
        app: app.cloned(),
        ..SiteOptions::default()
    }
}
