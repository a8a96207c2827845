//! Plans and applies a release's plain manifests.

use std::collections::BTreeSet;

use anyhow::bail;
use serde_json::{Value, json};
use skep_api::{ApplicationObject, ApplicationSpec, Kind};
use skep_client::{Context, Header, ResourceId, documents::Document, errors, reads, writes::write_options};
use skep_deploy_render::object_name;
use skep_proto::{PlanResponse, Validation};

use super::{
    Reuse,
    charts::ChartRelease,
    documents::typed,
    handover,
    namespaces::mark_for_chart,
    readiness,
    session::{Session, is_transient, lacks_namespace},
};
use crate::{
    app::entry,
    apply::{apply_strictly, with_word},
    authority::{Action, Intent},
    marks, plan, recreate,
    sync_order::{self, Hook, Phase, Wave},
};

pub(super) struct Objects {
    /// The manifests that are applied before the charts.
    immediate: Vec<Value>,
    /// Objects of kinds that the release's charts define: each is applied after the chart with this index.
    deferred: Deferred,
    /// Objects whose kinds an earlier wave may define. They are resolved when their wave begins, and are not in `plan`.
    late: Vec<Value>,
    reuse: Reuse,
    /// False for the deployed release, whose hooks have run.
    pub is_new: bool,
    /// The immediate manifests that are applied, after the namespaces that they need and do not declare.
    documents: Vec<Document>,
    /// The immediate manifests, applied or not.
    declared: Vec<Document>,
    /// Jobs cannot be changed, so a changed or failed one is deleted and runs again. They are not in `plan`.
    replaced: Vec<ResourceId>,
    plan: PlanResponse,
}

impl Objects {
    pub(super) fn new(manifests: Vec<Value>, charts: &[ChartRelease], reuse: Reuse, is_new: bool) -> Self {
        let first = manifests.iter().map(Wave::first_of).min();
        let (mut immediate, mut deferred) = partition(manifests, charts);
        let is_late =
            |object: &mut Value| sync_order::skips_dry_run(object) && Some(Wave::first_of(object)) > first;
        let mut late = Vec::from_iter(immediate.extract_if(.., is_late));
        let after_charts = deferred.extract_if(.., |(_, object)| Wave::first_of(object) > Wave::DEFAULT);
        late.extend(after_charts.map(|(_, object)| object));
        Self {
            immediate,
            deferred,
            late,
            reuse,
            is_new,
            documents: Vec::new(),
            declared: Vec::new(),
            replaced: Vec::new(),
            plan: PlanResponse::default(),
        }
    }

    pub(super) async fn plan(&mut self, &Session { ctx, .. }: &Session<'_>) -> anyhow::Result<()> {
        let mut documents = Vec::new();
        let mut replaced = Vec::new();
        let mut objects = Vec::new();
        self.resolve(ctx).await?;
        let mut declared = self.declared.clone();
        declared.retain(|document| self.is_applied(&document.value));
        for document in with_namespaces(ctx, marks::updatable(ctx, declared).await?).await? {
            let stays = match document.id.kind {
                Kind::PersistentVolumeClaim | Kind::CustomResourceDefinition => self.reuse != Reuse::None,
                // They are patched instead: applying a shared namespace would remove the labels of other applications.
                Kind::Namespace | Kind::PersistentVolume => self.reuse == Reuse::Repeat,
                _ => false,
            };
            if stays && reads::find(ctx, &document.id).await?.is_some() {
                continue;
            }
            let expires =
                document.id.kind == Kind::Job && !document.value["spec"]["ttlSecondsAfterFinished"].is_null();
            if self.reuse == Reuse::Repeat && expires && reads::find(ctx, &document.id).await?.is_none() {
                continue;
            }
            if Wave::first_of(&document.value).phase == Phase::SyncFail {
                documents.push(document);
                continue;
            }
            let is_recreated = Hook::of(&document.value).is_some_and(|hook| hook.runs && hook.is_recreated);
            if is_recreated && reads::find(ctx, &document.id).await?.is_some()
                || needs_replacement(ctx, &document).await?
            {
                replaced.push(document.id.clone());
            } else {
                objects.push(document.value.clone());
            }
            documents.push(document);
        }
        if !objects.is_empty() {
            self.plan = plan::request(ctx, objects).await?;
        }
        (self.documents, self.replaced) = (documents, replaced);
        Ok(())
    }

    /// The part of the plan that finds the kinds of the immediate manifests.
    pub(super) async fn resolve(&mut self, ctx: &Context) -> anyhow::Result<()> {
        self.declared = typed(ctx, self.immediate.clone()).await?;
        if let Some(Document { id, value, .. }) = self.declared.iter().find(|one| one.id.name.is_empty()) {
            bail!(
                "the {} with the generateName {} needs metadata.name, or the annotation {}",
                id.kind,
                value["metadata"]["generateName"],
                sync_order::ARGO_HOOK
            );
        }
        Ok(())
    }

    fn is_applied(&self, manifest: &Value) -> bool {
        self.is_new || !sync_order::is_applied_once(manifest)
    }

    fn unresolved(&self) -> impl Iterator<Item = &Value> {
        self.deferred.iter().map(|(_, object)| object).chain(&self.late)
    }

    pub(super) fn manifests(&self) -> Vec<Value> {
        self.immediate.iter().chain(self.unresolved()).cloned().collect()
    }

    /// The manifests with their kinds, without temporary hooks; the deferred and late ones only if their kinds `are_installed`.
    pub(super) async fn documents(
        &self,
        ctx: &Context,
        are_installed: bool,
    ) -> anyhow::Result<Vec<Document>> {
        let all = self
            .immediate
            .iter()
            .chain(self.unresolved().filter(|_| are_installed));
        let lasting = all.filter(|manifest| !sync_order::is_temporary(manifest));
        typed(ctx, lasting.cloned().collect()).await
    }

    /// The entries of the immediate manifests, once they are planned.
    pub(super) fn entries(&self) -> Vec<ApplicationObject> {
        let is_listed = |document: &&Document| self.is_new || !sync_order::is_temporary(&document.value);
        self.declared.iter().filter(is_listed).map(entry_of).collect()
    }

    pub(super) fn deferred_entries(&self, namespace: &str) -> Vec<ApplicationObject> {
        handover::entries(self.unresolved(), namespace)
    }

    /// The changes of the planned manifests, and the entries that the others add to the application's list.
    pub(super) fn intents(&self, namespace: &str, listed: &ApplicationSpec) -> Vec<Intent> {
        let planned = self.documents.iter().map(|document| &document.value);
        let unresolved = self.unresolved().filter(|manifest| self.is_applied(manifest));
        let write = |manifest: &Value| {
            let is_replaced = self
                .replaced
                .iter()
                .any(|id| ResourceId::of_document(manifest).as_ref() == Some(id));
            // A hook runs again, and may be deleted, although its manifest is unchanged.
            if is_replaced || Hook::of(manifest).is_some() {
                Intent::new(Action::Apply, manifest.clone(), namespace)
            } else {
                Intent::write(manifest.clone(), namespace, listed)
            }
        };
        let is_planned = |one: &&Document| self.documents.iter().any(|planned| planned.id == one.id);
        let is_listed = |one: &&Document| self.is_new || !sync_order::is_temporary(&one.value);
        let others = self
            .declared
            .iter()
            .filter(|one| !is_planned(one) && is_listed(one));
        let listings = others.filter_map(|document| Intent::listing(&document.id, listed));
        planned.chain(unresolved).map(write).chain(listings).collect()
    }

    /// In order; always with the default wave.
    pub(super) fn waves(&self) -> BTreeSet<Wave> {
        let manifests = self.immediate.iter().chain(&self.late);
        manifests.flat_map(Wave::all_of).chain([Wave::DEFAULT]).collect()
    }

    /// The planned documents of a wave, without the namespaces.
    pub(super) fn planned_in(&self, wave: Wave) -> Vec<Document> {
        let is_due = |document: &&Document| !is_namespace(document) && wave.has(&document.value);
        self.documents.iter().filter(is_due).cloned().collect()
    }

    /// The documents of a wave that could not be planned.
    pub(super) async fn late_in(&self, ctx: &Context, wave: Wave) -> anyhow::Result<Vec<Document>> {
        let is_due = |manifest: &&Value| wave.has(manifest) && self.is_applied(manifest);
        typed(ctx, self.late.iter().filter(is_due).cloned().collect()).await
    }

    pub(super) fn text(&self) -> String {
        let replaced = self
            .replaced
            .iter()
            .map(|id| format!("~ {id} is replaced, and runs again\n"));
        let deferred = self
            .deferred
            .iter()
            .map(|(_, object)| format!("~ {} is applied after its chart\n", object_name(object)));
        let ordered = self
            .immediate
            .iter()
            .filter(|object| self.is_new && sync_order::is_ordered(object));
        let ordered = ordered.chain(&self.late).flat_map(|object| {
            let waves = Wave::all_of(object).into_iter();
            waves.map(move |wave| (wave, object_name(object)))
        });
        let order = BTreeSet::from_iter(ordered).into_iter();
        let text: String = order
            .map(|(wave, name)| format!("{wave}: {name}\n"))
            .chain(replaced)
            .chain(deferred)
            .chain([plan::effects(&self.plan)])
            .collect();
        if text.is_empty() {
            text
        } else {
            format!("\n{text}")
        }
    }

    /// Fails if the server would refuse an object.
    pub(super) fn check(&self) -> anyhow::Result<()> {
        plan::check(&self.plan)
    }

    /// Also creates the namespace of the application's record, and that of a Helm release if a chart has it among its templates.
    pub(super) async fn apply_namespaces(
        &self,
        session: &Session<'_>,
        charts: &[ChartRelease],
    ) -> anyhow::Result<()> {
        let ctx = session.ctx;
        let own = session.ctx.namespace();
        let mut namespaces = Vec::from_iter(self.documents.iter().filter(is_namespace).cloned());
        if namespaces.iter().all(|document| document.id.name != own)
            && session.retry(async || lacks_namespace(ctx, own).await).await?
        {
            namespaces.extend(typed(ctx, vec![namespace(own)]).await?);
        }
        for document in &mut namespaces {
            mark_for_chart(session, charts, document).await?;
        }
        for chart in charts {
            for mut document in typed(ctx, vec![namespace(&chart.namespace)]).await? {
                let is_listed = namespaces.iter().any(|other| other.id == document.id);
                if !is_listed && mark_for_chart(session, charts, &mut document).await? {
                    namespaces.push(document);
                }
            }
        }
        apply_all(session, &namespaces).await
    }

    /// The planned documents, without namespaces and hooks.
    pub(super) fn ordinary(&self) -> Vec<Document> {
        let is_ordinary =
            |document: &&Document| !is_namespace(document) && Hook::of(&document.value).is_none();
        self.documents.iter().filter(is_ordinary).cloned().collect()
    }

    /// The objects that have waited for the chart with this index; later charts may depend on them.
    pub(super) async fn deferred_after(
        &self,
        session: &Session<'_>,
        chart: usize,
    ) -> anyhow::Result<Vec<Document>> {
        let due = self.deferred.iter().filter(|(index, _)| *index == chart);
        typed(session.ctx, due.map(|(_, object)| object.clone()).collect()).await
    }

    pub(super) async fn apply_deferred(
        session: &Session<'_>,
        documents: Vec<Document>,
    ) -> anyhow::Result<()> {
        let documents = session
            .retry(async || marks::updatable(session.ctx, documents.clone()).await)
            .await?;
        apply_all(session, &with_namespaces(session.ctx, documents).await?).await
    }
}

/// A hook that need not exist is listed as dropped, which keeps it out of the application's health.
pub(super) fn entry_of(document: &Document) -> ApplicationObject {
    let is_pod_hook = document.id.kind == Kind::Pod && Hook::of(&document.value).is_some();
    ApplicationObject {
        dropped: is_pod_hook || sync_order::is_temporary(&document.value),
        ..entry(&document.id)
    }
}

/// Objects with the index of the chart that they wait for.
type Deferred = Vec<(usize, Value)>;

/// The manifests to apply before the charts, and those that wait for the chart with their kind, or a later one with their namespace.
fn partition(manifests: Vec<Value>, charts: &[ChartRelease]) -> (Vec<Value>, Deferred) {
    let chart_with = |kind: &str, is_wanted: &dyn Fn(&Value) -> bool| {
        charts.iter().position(|chart| {
            chart
                .rendered
                .iter()
                .any(|object| Header::of(object).kind() == kind && is_wanted(object))
        })
    };
    let defines = |spec: &Value, object: &Value| {
        let group = object["apiVersion"]
            .as_str()
            .and_then(|version| version.split('/').next());
        spec["names"]["kind"] == object["kind"] && spec["group"].as_str() == group
    };
    let mut immediate = Vec::new();
    let mut deferred = Vec::new();
    for object in manifests {
        let of_kind = chart_with("CustomResourceDefinition", &|definition| {
            defines(&definition["spec"], &object)
        });
        let of_namespace = || {
            chart_with("Namespace", &|namespace| {
                Header::of(namespace).name() == Header::of(&object).namespace()
            })
        };
        match of_kind.map(|chart| chart.max(of_namespace().unwrap_or(0))) {
            Some(chart) => deferred.push((chart, object)),
            None => immediate.push(object),
        }
    }
    (immediate, deferred)
}

/// Prepends the namespaces that neither exist nor are among the documents.
async fn with_namespaces(ctx: &Context, documents: Vec<Document>) -> anyhow::Result<Vec<Document>> {
    let used: BTreeSet<&str> = documents
        .iter()
        .map(|document| document.id.namespace.as_str())
        .collect();
    let mut missing = Vec::new();
    for name in used.into_iter().filter(|name| !name.is_empty()) {
        let id = ResourceId::new(Kind::Namespace, "", name);
        if documents.iter().all(|document| document.id != id) && lacks_namespace(ctx, name).await? {
            missing.push(namespace(name));
        }
    }
    Ok([typed(ctx, missing).await?, documents].concat())
}

fn namespace(name: &str) -> Value {
    json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": name } })
}

fn is_namespace(document: &&Document) -> bool {
    document.id.kind == Kind::Namespace
}

/// An operator's webhook judges the custom objects that come with it, and answers only once its pods run.
pub(super) async fn apply_all(session: &Session<'_>, documents: &[Document]) -> anyhow::Result<()> {
    let webhooks = [
        Kind::MutatingWebhookConfiguration,
        Kind::ValidatingWebhookConfiguration,
    ];
    let brings_webhook = documents
        .iter()
        .any(|document| webhooks.contains(&document.id.kind));
    let may_pass = |error: &anyhow::Error| {
        is_transient(error) || brings_webhook && errors::is_webhook_unreachable(error)
    };
    for document in documents {
        let attempt = async || {
            if needs_replacement(session.ctx, document).await? {
                recreate::delete_existing(session.ctx, document, write_options(Validation::Strict, false))
                    .await?;
            }
            apply_strictly(session.ctx, document, false).await
        };
        let (_, word) = with_word(session.repeat(may_pass, || 0, attempt).await?);
        session.print_line(&format!("{} {word}", document.id))?;
    }
    Ok(())
}

async fn needs_replacement(ctx: &Context, document: &Document) -> anyhow::Result<bool> {
    if document.id.kind != Kind::Job {
        return Ok(false);
    }
    match apply_strictly(ctx, document, true).await {
        Ok(written) => Ok(readiness::has_succeeded(&written.object).is_err()),
        Err(error) if is_transient(&error) => Err(error),
        Err(error) => Ok(recreate::is_needed(&error)),
    }
}
