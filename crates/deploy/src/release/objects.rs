//! Plans and applies a bundle's plain manifests, and waits for their workloads.

use std::collections::BTreeSet;

use anyhow::{Context as _, bail, ensure};
use serde_json::{Value, json};
use skep_api::{Kind, convert::struct_from_value};
use skep_bundle::{Bundle, MANIFESTS};
use skep_client::{
    Context, ResourceId,
    documents::{self, Document},
    errors,
    format::object_name,
    live,
    writes::write_options,
};
use skep_proto::{PlanRequest, PlanResponse, Validation};

use super::{
    delays,
    releases::rendered,
    session::{Session, is_transient, lacks_namespace},
};
use crate::{
    apply::{apply_strictly, with_word},
    plan, recreate, rollout,
};

pub(super) struct Objects {
    documents: Vec<Document>,
    /// Objects of kinds that the bundle's charts define: each is applied after the chart with this index.
    deferred: Vec<(usize, Value)>,
    /// Jobs cannot be changed, so a changed or failed one is deleted and runs again. They are not in `plan`.
    replaced: Vec<ResourceId>,
    plan: PlanResponse,
}

/// A bundle's plain manifests, except for objects of kinds that its charts define.
///
/// # Errors
/// If the cluster lacks a kind, or a namespace contradicts `--namespace`.
pub async fn documents(ctx: &Context, bundle: &Bundle) -> anyhow::Result<Vec<Document>> {
    typed(ctx, partition(bundle)?.0).await
}

/// The manifests of kinds that the bundle's charts define.
///
/// # Errors
/// If the charts are not installed.
pub async fn deferred_documents(ctx: &Context, bundle: &Bundle) -> anyhow::Result<Vec<Document>> {
    let deferred = partition(bundle)?.1.into_iter();
    typed(ctx, deferred.map(|(_, object)| object).collect()).await
}

impl Objects {
    pub(super) async fn plan(&Session { ctx, bundle, .. }: &Session<'_>) -> anyhow::Result<Self> {
        let (immediate, deferred) = partition(bundle)?;
        let documents = with_namespaces(ctx, typed(ctx, immediate).await?).await?;
        let (mut replaced, mut objects) = (Vec::new(), Vec::new());
        for document in &documents {
            if needs_replacement(ctx, document).await? {
                replaced.push(document.id.clone());
            } else {
                objects.extend(struct_from_value(document.value.clone()));
            }
        }
        let mut plan = PlanResponse::default();
        if !objects.is_empty() {
            let request = PlanRequest {
                objects,
                validation: Validation::Strict.into(),
            };
            plan = ctx.client().await?.plan(request).await?.into_inner();
        }
        Ok(Self {
            documents,
            deferred,
            replaced,
            plan,
        })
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
        match self.plan.objects.iter().find(|object| !object.error.is_empty()) {
            Some(object) => bail!(
                "no manifest was applied, because the cluster would refuse one: {}",
                object.error
            ),
            None => Ok(()),
        }
    }

    pub(super) async fn apply(&self, session: &Session<'_>) -> anyhow::Result<()> {
        apply_all(session, &self.documents).await
    }

    /// Applies the objects that have waited for the chart with this index; later charts may depend on them.
    pub(super) async fn apply_deferred(&self, session: &Session<'_>, chart: usize) -> anyhow::Result<()> {
        let due = self.deferred.iter().filter(|(index, _)| *index == chart);
        let documents = typed(session.ctx, due.map(|(_, object)| object.clone()).collect()).await?;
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
            session.say(&format!("waiting for {id}"))?;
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
            ready.with_context(|| format!("the bundle is applied, but {id} is not ready"))?;
        }
        Ok(())
    }
}

/// Objects with the index of the chart that they wait for.
type Deferred = Vec<(usize, Value)>;

/// The manifests to apply before the charts, and those that wait for the chart with their kind, or a later one with their namespace.
fn partition(bundle: &Bundle) -> anyhow::Result<(Vec<Value>, Deferred)> {
    let charts = bundle
        .contents()
        .charts
        .iter()
        .map(|chart| rendered(bundle, chart));
    let charts = charts.collect::<anyhow::Result<Vec<_>>>()?;
    let chart_with = |kind: &str, is_wanted: &dyn Fn(&Value) -> bool| {
        charts.iter().position(|objects| {
            objects
                .iter()
                .any(|object| object["kind"] == kind && is_wanted(object))
        })
    };
    let defines = |spec: &Value, object: &Value| {
        let group = object["apiVersion"]
            .as_str()
            .and_then(|version| version.split('/').next());
        spec["names"]["kind"] == object["kind"] && spec["group"].as_str() == group
    };
    let (mut immediate, mut deferred) = (Vec::new(), Vec::new());
    for object in bundle.json::<Vec<Value>>(MANIFESTS)? {
        let of_kind = chart_with("CustomResourceDefinition", &|definition| {
            defines(&definition["spec"], &object)
        });
        let of_namespace = || {
            chart_with("Namespace", &|namespace| {
                namespace["metadata"]["name"] == object["metadata"]["namespace"]
            })
        };
        match of_kind.map(|chart| chart.max(of_namespace().unwrap_or(0))) {
            Some(chart) => deferred.push((chart, object)),
            None => immediate.push(object),
        }
    }
    Ok((immediate, deferred))
}

pub(super) async fn typed(ctx: &Context, objects: Vec<Value>) -> anyhow::Result<Vec<Document>> {
    let (documents, errors) = documents::resolve(ctx, vec![("the bundle".to_owned(), objects)]).await;
    errors.iter().for_each(|error| ctx.note(errors::describe(error)));
    ensure!(errors.is_empty(), "the bundle's manifests cannot be applied");
    Ok(documents)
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
            missing.push(json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": name } }));
        }
    }
    Ok([typed(ctx, missing).await?, documents].concat())
}

async fn apply_all(session: &Session<'_>, documents: &[Document]) -> anyhow::Result<()> {
    for document in documents {
        let attempt = async || {
            if needs_replacement(session.ctx, document).await? {
                recreate::make_way(session.ctx, document, write_options(Validation::Strict, false)).await?;
            }
            apply_strictly(session.ctx, document, false).await
        };
        let (_, word) = with_word(session.retry(attempt).await?);
        session.say(&format!("{} {word}", document.id))?;
    }
    Ok(())
}

async fn needs_replacement(ctx: &Context, document: &Document) -> anyhow::Result<bool> {
    if document.id.kind != Kind::Job {
        return Ok(false);
    }
    match apply_strictly(ctx, document, true).await {
        Ok(written) => Ok(job_outcome(Some(&written.object)).is_err()),
        Err(error) if is_transient(&error) => Err(error),
        Err(error) => Ok(recreate::is_needed(&error)),
    }
}

/// `None` while the job runs. One that is gone has outlived its `ttlSecondsAfterFinished`.
fn job_outcome(job: Option<&Value>) -> anyhow::Result<Option<()>> {
    let Some(job) = job else { return Ok(Some(())) };
    let conditions = job["status"]["conditions"].as_array().into_iter().flatten();
    for condition in conditions.filter(|condition| condition["status"] == "True") {
        match condition["type"].as_str() {
            Some("Complete" | "Suspended") => return Ok(Some(())),
            Some("Failed") => bail!(
                "it has failed: {}",
                condition["message"].as_str().unwrap_or_default()
            ),
            _ => {}
        }
    }
    Ok(None)
}
