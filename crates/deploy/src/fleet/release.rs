//! [`Release`]: manifests or a bundle, read once for all clusters.

use std::{collections::BTreeSet, path::PathBuf};

use anyhow::{anyhow, bail, ensure};
use serde_json::Value;
use skep_api::{ApplicationObject, duration, yaml};
use skep_client::{
    Context, Header,
    documents::{self, Document},
    errors, reads,
    text::read_text,
};
use skep_deploy_bundle::Bundle;
use skep_deploy_plan::{Action, Plan};

use crate::{
    app::{self, Content, Origin, Record, entry},
    bundle::{self, SiteOptions},
    release::{self, InstallOptions, Installation, Request, Session},
    released, sync_order,
};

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
                let dropped = app::deletions(&record, (&wanted, &[]), app::Pruning::default()).await?;
                Ok((documents, dropped))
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
        let session = Session { ctx, options };
        let planning = async {
            let Manifests { content, .. } = Manifests::open(ctx, origin, files, options.roll_back).await?;
            Box::pin(Installation::planned(
                &session,
                Request::new(origin.clone(), content),
            ))
            .await
        };
        let installation = tokio::time::timeout(options.timeout, planning)
            .await
            .map_err(|_| anyhow!("no answer within {}", duration::human(options.timeout)))??;
        let plan = installation.plan.clone();
        Box::pin(installation.execute()).await?;
        let mut deleted = 0;
        for step in plan.steps.iter().filter(|step| step.written().is_none()) {
            let mut action = step.action;
            // Pruning is planned again when its time has come, and may spare an object.
            if let (Action::Stop | Action::Delete, Some(old)) = (action, &step.old) {
                let live = reads::find(ctx, &old.id).await?;
                let is_there = |live: &Value| {
                    Header::of(live).uid() == old.header().uid() && !Header::of(live).is_deleting()
                };
                if live.as_ref().is_some_and(is_there) {
                    action = Action::Keep;
                }
            }
            deleted += usize::from(matches!(action, Action::Stop | Action::Delete));
            if let Some(line) = plan.vocabulary.done(step, action) {
                ctx.note(line);
            }
        }
        Ok(summary(&plan, deleted))
    }
}

fn summary(plan: &Plan, deleted: usize) -> String {
    let written = plan.steps.iter().filter(|step| step.written().is_some()).count();
    let changed = plan.changes().filter(|step| step.written().is_some()).count();
    match deleted {
        0 => format!("{changed} of {written} objects changed"),
        deleted => format!("{changed} of {written} objects changed, {deleted} deleted"),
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
            .for_each(|(_, manifests)| released::retain_released(ctx, manifests));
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
        Ok(Self {
            record,
            content,
            documents,
            wanted,
        })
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

fn site(app: Option<&String>) -> SiteOptions {
    SiteOptions {
        app: app.cloned(),
        ..SiteOptions::default()
    }
}
