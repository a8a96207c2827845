//! Plans and applies a release's plain manifests, and waits for their workloads.

use std::collections::BTreeSet;

use anyhow::{Context as _, bail};
use serde_json::{Value, json};
use skep_api::{ApplicationObject, ConditionStatus, Job, Kind};
use skep_client::{
    Context, Header, ResourceId, documents::Document, errors, format::object_name, live, reads,
    writes::write_options,
};
use skep_proto::{PlanResponse, Validation};

use super::{
    Reuse,
    charts::ChartRelease,
    delays,
    documents::typed,
    handover,
    namespaces::mark_for_chart,
    session::{Session, is_transient, lacks_namespace},
};
use crate::{
    app::entry,
    apply::{apply_strictly, with_word},
    marks, plan, recreate, rollout,
};

pub(super) struct Objects {
    /// The manifests that are applied before the charts.
    immediate: Vec<Value>,
    /// Objects of kinds that the release's charts define: each is applied after the chart with this index.
    deferred: Deferred,
    reuse: Reuse,
    /// The immediate manifests that are applied, after the namespaces that they need and do not declare.
    documents: Vec<Document>,
    /// The immediate manifests, applied or not.
    declared: Vec<ResourceId>,
    /// Jobs cannot be changed, so a changed or failed one is deleted and runs again. They are not in `plan`.
    replaced: Vec<ResourceId>,
    plan: PlanResponse,
}

impl Objects {
    pub(super) fn new(manifests: Vec<Value>, charts: &[ChartRelease], reuse: Reuse) -> Self {
        let (immediate, deferred) = partition(manifests, charts);
        Self {
            immediate,
            deferred,
            reuse,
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
        let declared = typed(ctx, self.immediate.clone()).await?;
        self.declared = declared.iter().map(|document| document.id.clone()).collect();
        for document in with_namespaces(ctx, marks::updatable(ctx, declared).await?).await? {
            let holds_data = matches!(
                document.id.kind,
                Kind::PersistentVolumeClaim | Kind::CustomResourceDefinition
            );
            if self.reuse != Reuse::None && holds_data && reads::find(ctx, &document.id).await?.is_some() {
                continue;
            }
            let expires =
                document.id.kind == Kind::Job && !document.value["spec"]["ttlSecondsAfterFinished"].is_null();
            if self.reuse == Reuse::Repeat && expires && reads::find(ctx, &document.id).await?.is_none() {
                continue;
            }
            if needs_replacement(ctx, &document).await? {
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

    pub(super) fn manifests(&self) -> Vec<Value> {
        let deferred = self.deferred.iter().map(|(_, object)| object);
        self.immediate.iter().chain(deferred).cloned().collect()
    }

    /// The manifests with their kinds; the deferred ones only if the charts `are_installed`.
    pub(super) async fn documents(
        &self,
        ctx: &Context,
        are_installed: bool,
    ) -> anyhow::Result<Vec<Document>> {
        typed(
            ctx,
            if are_installed {
                self.manifests()
            } else {
                self.immediate.clone()
            },
        )
        .await
    }

    /// The entries of the immediate manifests, once they are planned.
    pub(super) fn entries(&self) -> Vec<ApplicationObject> {
        self.declared.iter().map(entry).collect()
    }

    pub(super) fn deferred_entries(&self, namespace: &str) -> Vec<ApplicationObject> {
        handover::entries(self.deferred.iter().map(|(_, object)| object), namespace)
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
        let text: String = replaced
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

    /// All but the namespaces.
    pub(super) async fn apply(&self, session: &Session<'_>) -> anyhow::Result<()> {
        let others = self.documents.iter().filter(|document| !is_namespace(document));
        apply_all(session, &Vec::from_iter(others.cloned())).await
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

    pub(super) async fn wait(&self, session: &Session<'_>) -> anyhow::Result<()> {
        let is_workload = |id: &&ResourceId| {
            matches!(
                id.kind,
                Kind::Deployment | Kind::StatefulSet | Kind::DaemonSet | Kind::Job
            )
        };
        for id in self
            .documents
            .iter()
            .map(|document| &document.id)
            .filter(is_workload)
        {
            session.print_line(&format!("waiting for {id}"))?;
            let ready = session.retry(async || match id.kind {
                Kind::Job => {
                    live::follow(session.ctx, id, async |job: Option<&Value>| job_outcome(job)).await
                }
                _ => rollout::until_complete(session.ctx, id).await,
            });
            let ready = tokio::select! {
                ready = rollout::within(session.options.timeout, ready) => ready,
                never = delays::report(session.ctx, &id.namespace) => match never {},
            };
            if ready.is_err() {
                rollout::explain(session.ctx, id).await;
            }
            ready.with_context(|| format!("the release is applied, but {id} is not ready"))?;
        }
        Ok(())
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
async fn apply_all(session: &Session<'_>, documents: &[Document]) -> anyhow::Result<()> {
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
        Ok(written) => Ok(outcome(&live::typed(written.object)?).is_err()),
        Err(error) if is_transient(&error) => Err(error),
        Err(error) => Ok(recreate::is_needed(&error)),
    }
}

/// `None` while the job runs. One that is gone has outlived its `ttlSecondsAfterFinished`.
fn job_outcome(job: Option<&Value>) -> anyhow::Result<Option<()>> {
    let Some(job) = job else { return Ok(Some(())) };
    outcome(&live::typed(job.clone())?)
}

fn outcome(job: &Job) -> anyhow::Result<Option<()>> {
    let conditions = job.status.conditions.iter();
    for condition in conditions.filter(|condition| condition.status == ConditionStatus::True) {
        match condition.r#type.as_str() {
            Job::COMPLETE | "Suspended" => return Ok(Some(())),
            Job::FAILED => bail!("it has failed: {}", condition.message),
            _ => {}
        }
    }
    Ok(None)
}
