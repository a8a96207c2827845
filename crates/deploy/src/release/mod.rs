//! Installs one release of an application: plan, manifests, charts, pruning. Every step is idempotent, so running it again resumes.

mod audit;
mod charts;
mod conclusion;
mod definitions;
mod delays;
mod documents;
mod failed_hooks;
mod handover;
mod helm_record;
mod hooks;
mod namespaces;
mod objects;
mod planning;
mod readiness;
mod session;
mod snapshot;
mod steps;
mod values;
mod waves;

use std::time::Duration;

use serde_json::Value;
use skep_api::ObjectKey;
use skep_client::{Context, documents::Document};
use skep_deploy_bundle::Bundle;
pub use skep_deploy_plan::Reuse;
use skep_deploy_plan::{Action, Live, Plan, Wanted};

use self::{
    charts::{ChartRelease, Operator},
    objects::Objects,
    waves::is_unfinished,
};
pub use self::{handover::Siblings, hooks::is_permanent, session::is_transient, waves::WaveNotReady};
pub(crate) use self::{handover::entries, hooks::Permanent, session::Session, values::SiteValues};
use crate::{
    app::{self, Content, Origin, Pruning, Record, entry},
    authority::{Consent, RecordRef, Verdict},
    released, sync_order,
};

/// How a release is installed.
#[derive(Clone, Debug, Default)]
pub struct InstallOptions {
    /// Only reports the plan.
    pub dry_run: bool,
    /// Waits until workloads are ready and jobs complete.
    pub wait: bool,
    /// For each workload, and for a lost connection; zero for no limit.
    pub timeout: Duration,
    /// The pruning of the objects that the release drops.
    pub pruning: Pruning,
    /// True if a server comes back to the release: it resumes a wave that is not ready, and calls [`app::finish_pruning`].
    pub is_pull: bool,
    /// Applies nothing if the content is that of the deployed release, and refuses that of a rejected one.
    pub skips_unchanged: bool,
    /// Goes back to the deployed release if this one fails.
    pub roll_back: bool,
    /// True if the caller reverts the data after this rollback.
    pub restores_data: bool,
    /// Reports only progress and warnings.
    pub quiet: bool,
    /// For changes that the author of a stored release, or of remembered values, could not make.
    pub consent: Consent,
}

/// A release that is to be installed.
pub struct Request<'a> {
    /// Decides on its application.
    pub origin: Origin,
    /// With the site's values that the user gives now.
    pub content: Content,
    /// False to take the remembered values where the content has none.
    pub forgets_values: bool,
    /// A release that is applied again leaves existing claims and definitions as they are.
    pub reuse: Reuse,
    /// True if a parent chooses its content. A return to an earlier release is then a part of the parent's rollback.
    pub follows_parent: bool,
    /// True to refuse objects that another application has; else they are shared, with a warning.
    pub is_exclusive: bool,
    /// The other applications of its source.
    pub siblings: Option<&'a dyn Siblings>,
    /// Brings Helm.
    pub bundle: Option<&'a Bundle>,
}

/// A release with the site's values and its application.
pub(crate) struct Installation<'a> {
    session: &'a Session<'a>,
    pub(crate) record: Record<'a>,
    content: Content,
    /// The records that the remembered patches were read from.
    patch_records: Vec<RecordRef>,
    charts: Vec<ChartRelease>,
    objects: Objects,
    /// The inputs of the plan. A chart may yet render otherwise.
    wanted: Wanted,
    live: Live,
    pub(crate) plan: Plan,
    siblings: Option<&'a dyn Siblings>,
    pruning: Pruning,
    is_exclusive: bool,
    reuse: Reuse,
    /// True for a new release with waves or hooks.
    is_ordered: bool,
    /// The applications that the release drops, with their descendants.
    dropped_children: Vec<ObjectKey>,
}

impl InstallOptions {
    /// A pull needs none: whoever edits its namespace can use its account.
    pub(crate) fn consent(&self) -> Consent {
        if self.is_pull {
            Consent::Given
        } else {
            self.consent
        }
    }
}

impl Request<'_> {
    /// A release with the remembered values of the site.
    pub fn new(origin: Origin, content: Content) -> Self {
        Self {
            origin,
            content,
            forgets_values: false,
            reuse: Reuse::None,
            follows_parent: false,
            is_exclusive: false,
            siblings: None,
            bundle: None,
        }
    }

    /// A release of the history, with the site's values of its time.
    pub(crate) fn stored(origin: Origin, content: Content) -> Self {
        Self {
            forgets_values: true,
            reuse: Reuse::Restore,
            ..Self::new(origin, content)
        }
    }
}

/// Reports the plan, and installs a release whose images the nodes can get.
///
/// # Errors
/// If the cluster would refuse an object, or a step fails.
pub async fn install(ctx: &Context, request: Request<'_>, options: &InstallOptions) -> anyhow::Result<()> {
    let session = Session { ctx, options };
    let installation = Installation::planned(&session, request).await?;
    if options.dry_run {
        return session.print_line("Nothing was changed (dry run)");
    }
    installation.execute().await
}

impl<'a> Installation<'a> {
    /// Makes, reports and checks the plan. Changes nothing.
    pub(crate) async fn planned(session: &'a Session<'a>, request: Request<'a>) -> anyhow::Result<Self> {
        let mut installation = Self::prepare(session, request).await?;
        installation.plan().await?;
        installation.print_plan()?;
        installation.check_claims().await?;
        installation.check_objects()?;
        Box::pin(installation.check_authority()).await?;
        Ok(installation)
    }

    /// Changes nothing.
    pub(crate) async fn prepare(session: &'a Session<'a>, request: Request<'a>) -> anyhow::Result<Self> {
        let ctx = session.ctx;
        let mut content = request.content;
        // A release of the history has to stay usable for a rollback.
        if request.reuse == Reuse::None {
            content.refuse_bare_ciphertext()?;
        }
        let records = if session.options.is_pull {
            &[][..]
        } else {
            &content.records[..]
        };
        let verdict = session
            .retry(async || Verdict::of(ctx, records, &[]).await)
            .await?;
        content.is_foreign = !verdict.is_trusted();
        let how = (request.forgets_values, request.reuse, &verdict);
        let mut charts = charts_of(session, &content, request.bundle, how).await?;
        content.values = charts.iter().filter_map(ChartRelease::site_values).collect();
        let names = Vec::from_iter(charts.iter().map(ChartRelease::name));
        let has_patches = !content.patches.is_empty();
        let is_required = has_patches || session.options.roll_back;
        let find = async || {
            Record::find(
                ctx,
                ctx.namespace(),
                &request.origin,
                (&content.manifests, &names),
                is_required,
            )
            .await
        };
        let mut record = session.retry(find).await?;
        record.consent = session.options.consent();
        record
            .causes
            .extend(content.records.iter().filter(|_| content.is_foreign).cloned());
        let mut patch_records = Vec::new();
        let remembered = async || {
            let earlier = session.retry(async || record.site_values().await).await?;
            anyhow::Ok(earlier.unwrap_or_default())
        };
        let known = if has_patches {
            // Passing the patches again is the remedy where the remembered ones cannot be read.
            remembered().await.unwrap_or_default().patches
        } else if request.forgets_values {
            Vec::new()
        } else {
            let earlier = remembered().await?;
            (content.patches, patch_records) = (earlier.patches, earlier.records);
            content.patches.clone()
        };
        let mut manifests = content.patched(ctx, |patch| {
            request.reuse == Reuse::None && !known.contains(patch)
        })?;
        released::retain_released(ctx, &mut manifests);
        content.forbids_additions |= session.options.is_pull && request.reuse == Reuse::None;
        let digest = content.digest(&fingerprints(&charts));
        if session.options.skips_unchanged {
            record.check_is_not_rejected(&digest).map_err(Permanent)?;
        }
        let is_new = request.reuse != Reuse::Repeat && !record.is_deployed(&digest);
        let goes_back = request.follows_parent && is_new && record.has_deployed(&digest);
        let reuse = if goes_back { Reuse::RollBack } else { request.reuse };
        if reuse == Reuse::RollBack {
            manifests.retain(|manifest| !sync_order::is_applied_once(manifest));
            charts.iter_mut().for_each(ChartRelease::roll_back);
        }
        Ok(Self {
            session,
            record,
            is_ordered: is_new && manifests.iter().any(sync_order::is_ordered),
            dropped_children: Vec::new(),
            objects: Objects::new(manifests, &charts, is_new),
            content,
            patch_records,
            charts,
            wanted: Wanted::default(),
            live: Live::default(),
            plan: Plan::default(),
            siblings: request.siblings,
            pruning: session.options.pruning,
            is_exclusive: request.is_exclusive,
            reuse,
        })
    }

    fn is_skipped(&self) -> bool {
        self.session.options.skips_unchanged && !self.objects.is_new
    }

    /// As `NAMESPACE/NAME`.
    fn chart_names(&self) -> Vec<String> {
        self.charts.iter().map(ChartRelease::name).collect()
    }

    /// The manifests and the objects of the charts, once they are planned.
    pub(crate) fn all_objects(&self) -> &[Value] {
        &self.wanted.manifests
    }

    /// Fails if the server would refuse a manifest.
    pub(crate) fn check_objects(&self) -> anyhow::Result<()> {
        Ok(self.plan.check()?)
    }

    /// Fails if Helm would delete a claim.
    pub(crate) async fn check_claims(&self) -> anyhow::Result<()> {
        for chart in &self.charts {
            self.session
                .retry(async || chart.check_claims(self.session).await)
                .await?;
        }
        Ok(())
    }

    /// A line for each chart that would change.
    pub(crate) async fn outdated_charts(&self) -> anyhow::Result<String> {
        let mut text = String::new();
        for chart in &self.charts {
            let change = chart.changes(self.session).await?;
            text.extend((change.action != Action::Unchanged).then(|| change.text()));
        }
        Ok(text)
    }

    /// The manifests, with those of the charts' kinds if the charts `are_installed`; and a line for each that would be pruned.
    pub(crate) async fn manifests(&self, are_installed: bool) -> anyhow::Result<(Vec<Document>, String)> {
        let documents = self.objects.documents(self.session.ctx, are_installed).await?;
        let mut wanted = self.objects.deferred_entries(self.session.ctx.namespace());
        wanted.extend(documents.iter().map(|document| entry(&document.id)));
        let deletions = app::deletions(&self.record, (&wanted, &self.chart_names()), self.pruning).await?;
        Ok((documents, deletions))
    }

    /// As [`Self::manifests`], with the objects of the charts, and the records that all of them come from.
    pub(crate) async fn documents(&self) -> anyhow::Result<(Vec<Document>, Vec<RecordRef>, String)> {
        let (mut documents, dropped) = self.manifests(true).await?;
        let mut records = self.content.records.clone();
        for chart in &self.charts {
            let (objects, revision) = chart.documents(self.session).await?;
            documents.extend(objects);
            records.extend(revision);
        }
        Ok((documents, records, dropped))
    }

    /// Records the release, and carries out the plan.
    pub(crate) async fn execute(mut self) -> anyhow::Result<()> {
        let session = self.session;
        let charts = fingerprints(&self.charts);
        if self.objects.is_new && self.reuse != Reuse::RollBack {
            session.retry(async || self.record.back_up_data().await).await?;
        }
        self.apply_namespaces().await?;
        let record = &mut self.record;
        let content = &self.content;
        let all = &self.wanted.manifests;
        session
            .retry(async || record.begin(content, all, &charts).await)
            .await?;
        let outcome = if self.is_skipped() {
            Box::pin(self.conclude_unchanged()).await
        } else {
            self.apply().await
        };
        let record = &mut self.record;
        if !outcome.as_ref().is_err_and(is_unfinished) {
            session
                .retry(async || record.end(outcome.as_ref().err()).await)
                .await?;
        }
        match outcome {
            Err(failure) if session.options.roll_back && !is_unfinished(&failure) => {
                Err(app::recover(record, failure, session.options).await)
            }
            Err(failure) => Err(failure),
            Ok(()) => {
                if let Some(number) = record.number() {
                    session.print_line(&format!(
                        "application {} is at release {number}",
                        record.app().metadata.name
                    ))?;
                }
                Ok(())
            }
        }
    }
}

async fn charts_of(
    session: &Session<'_>,
    content: &Content,
    bundle: Option<&Bundle>,
    (forgets_values, reuse, verdict): (bool, Reuse, &Verdict),
) -> anyhow::Result<Vec<ChartRelease>> {
    let mut charts = Vec::new();
    for chart in &content.charts {
        let new = async || {
            ChartRelease::new(
                session,
                (content, chart),
                bundle,
                forgets_values,
                (reuse, Operator::of(verdict)),
            )
            .await
        };
        charts.push(session.retry(new).await?);
    }
    Ok(charts)
}

/// The name and the fingerprint of each chart.
fn fingerprints(charts: &[ChartRelease]) -> Vec<(String, String)> {
    charts
        .iter()
        .map(|chart| (chart.name(), chart.fingerprint()))
        .collect()
}
