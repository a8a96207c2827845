//! The plain manifests of a release: those that can be planned now, and those whose kinds do not exist yet.

use anyhow::bail;
use serde_json::Value;
use skep_api::{ApplicationObject, Kind};
use skep_client::{Context, Header, documents::Document};
use skep_deploy_plan::{
    Item, Unresolved, entry,
    sync_order::{self, Hook, Wave},
};
use skep_deploy_render::object_name;

use super::{
    charts::ChartRelease,
    documents::{items, typed},
    handover,
};

pub(super) struct Objects {
    /// The manifests that are applied before the charts.
    immediate: Vec<Value>,
    /// Objects of kinds that the release's charts define: each is applied after the chart with this index.
    deferred: Deferred,
    /// Objects whose kinds an earlier wave may define. They are resolved when their wave begins.
    late: Vec<Value>,
    /// False for the deployed release, whose hooks have run.
    pub is_new: bool,
    /// The immediate manifests with their kinds.
    pub declared: Vec<Item>,
}

impl Objects {
    pub(super) fn new(manifests: Vec<Value>, charts: &[ChartRelease], is_new: bool) -> Self {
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
            is_new,
            declared: Vec::new(),
        }
    }

    /// Finds the kinds of the immediate manifests.
    pub(super) async fn resolve(&mut self, ctx: &Context) -> anyhow::Result<()> {
        self.declared = items(ctx, self.immediate.clone()).await?;
        if let Some(nameless) = self.declared.iter().find(|one| one.id.name.is_empty()) {
            bail!(
                "the {} with the generateName {} needs metadata.name, or the annotation {}",
                nameless.id.kind,
                nameless.object["metadata"]["generateName"],
                sync_order::ARGO_HOOK
            );
        }
        Ok(())
    }

    pub(super) fn is_applied(&self, manifest: &Value) -> bool {
        self.is_new || !sync_order::is_applied_once(manifest)
    }

    pub(super) fn unresolved(&self) -> impl Iterator<Item = &Value> {
        self.deferred.iter().map(|(_, object)| object).chain(&self.late)
    }

    /// [`Self::unresolved`], for the plan.
    pub(super) fn later(&self) -> Vec<Unresolved> {
        let named = |object, waves| Unresolved {
            name: object_name(object),
            waves,
        };
        let deferred = self.deferred.iter().map(|(_, object)| named(object, Vec::new()));
        let late = self.late.iter().map(|object| named(object, Wave::all_of(object)));
        deferred.chain(late).collect()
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

    /// The entries of [`Self::documents`], once all kinds are installed.
    pub(super) async fn lasting_entries(&self, ctx: &Context) -> anyhow::Result<Vec<ApplicationObject>> {
        let documents = self.documents(ctx, true).await?.into_iter();
        Ok(documents
            .map(|one| entry_of(&Item::with_id(one.id, one.value)))
            .collect())
    }

    /// The immediate manifests that the application lists, once they are resolved.
    pub(super) fn listed(&self) -> impl Iterator<Item = &Item> {
        self.declared
            .iter()
            .filter(|one| self.is_new || !sync_order::is_temporary(&one.object))
    }

    pub(super) fn entries(&self) -> Vec<ApplicationObject> {
        self.listed().map(entry_of).collect()
    }

    pub(super) fn deferred_entries(&self, namespace: &str) -> Vec<ApplicationObject> {
        handover::entries(self.unresolved(), namespace)
    }

    /// The documents of a wave that could not be planned.
    pub(super) async fn late_in(&self, ctx: &Context, wave: Wave) -> anyhow::Result<Vec<Item>> {
        let is_due = |manifest: &&Value| wave.has(manifest) && self.is_applied(manifest);
        items(ctx, self.late.iter().filter(is_due).cloned().collect()).await
    }

    /// The objects that have waited for the chart with this index; later charts may depend on them.
    pub(super) async fn deferred_after(&self, ctx: &Context, chart: usize) -> anyhow::Result<Vec<Item>> {
        let due = self.deferred.iter().filter(|(index, _)| *index == chart);
        items(ctx, due.map(|(_, object)| object.clone()).collect()).await
    }
}

/// A hook that need not exist is listed as dropped, which keeps it out of the application's health.
pub(super) fn entry_of(document: &Item) -> ApplicationObject {
    let is_pod_hook = document.id.kind == Kind::Pod && Hook::of(&document.object).is_some();
    ApplicationObject {
        dropped: is_pod_hook || sync_order::is_temporary(&document.object),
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
