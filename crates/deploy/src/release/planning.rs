//! Gathers the inputs of a release's plan: the wanted objects, the live ones, and the server's predictions.

use std::collections::HashSet;

use skep_api::Kind;
use skep_deploy_plan::{self as plan, Item, Note, Options, Record, Stage, Step, dropped};

use super::{
    Installation,
    documents::{read_live, with_namespaces},
};
use crate::app;

impl Installation<'_> {
    /// Makes the plan, and changes nothing.
    pub(crate) async fn plan(&mut self) -> anyhow::Result<()> {
        let session = self.session;
        session.retry(async || self.read_objects().await).await?;
        let mut entries = self.objects.entries();
        entries.extend(self.objects.deferred_entries(session.ctx.namespace()));
        self.wanted.manifests = self.objects.manifests();
        self.wanted.unresolved = self.objects.later();
        for chart in &self.charts {
            let objects = session.retry(async || chart.objects(session).await).await?;
            let listed = async || app::entries(session.ctx, &chart.name(), objects.clone()).await;
            entries.extend(session.retry(listed).await?);
            self.wanted.manifests.extend(objects);
            self.wanted
                .charts
                .push(session.retry(async || chart.changes(session).await).await?);
        }
        self.anticipate_siblings(&entries);
        if !self.pruning.is_off {
            self.dropped_children = self.record.dropped_children(&entries);
            self.record.assume_dropped(&self.dropped_children);
        }
        self.check_sharing(&entries)?;
        let names = self.chart_names();
        let read = async || app::read_dropped(&self.record, (&entries, &names), self.pruning).await;
        (self.live.dropped, self.live.cascade) = session.retry(read).await?;
        self.wanted.entries = entries;
        let forecast = session.retry(async || self.predict().await).await?;
        let decided = dropped::decide(self.live.dropped.clone(), &self.live.cascade, self.pruning);
        let children = async || app::preview_children(&self.record, &decided, self.pruning).await;
        let children = session.retry(children).await?;
        self.note(children);
        self.note(forecast);
        if !self.content.patches.is_empty() {
            self.note(format!("\nPatches of the site: {}\n", self.content.patches.len()));
        }
        Ok(())
    }

    /// Plans the manifests again: the server may accept them by now.
    pub(crate) async fn plan_objects(&mut self) -> anyhow::Result<()> {
        let session = self.session;
        session.retry(async || self.read_objects().await).await?;
        session.retry(async || self.predict().await).await.map(drop)
    }

    /// Adds lines to the plan.
    pub(crate) fn note(&mut self, text: String) {
        self.plan
            .notes
            .extend((!text.is_empty()).then_some(Note::Text(text)));
    }

    pub(crate) fn print_plan(&self) -> anyhow::Result<()> {
        self.session.print_plan(&self.plan)
    }

    /// The steps for documents whose kinds exist only now.
    pub(super) async fn plan_now(&self, stage: Stage, documents: &[Item]) -> anyhow::Result<Vec<Step>> {
        let ctx = self.session.ctx;
        let read = async || {
            let documents = with_namespaces(ctx, documents.to_vec()).await?;
            let live = read_live(ctx, &documents, self.reuse).await?;
            Ok(plan::writes(stage, &documents, &live, &self.plan_options()))
        };
        self.session.retry(read).await
    }

    async fn read_objects(&mut self) -> anyhow::Result<()> {
        let ctx = self.session.ctx;
        self.objects.resolve(ctx).await?;
        if self.is_skipped() {
            return Ok(());
        }
        let declared = self.objects.declared.iter();
        let applied = declared.filter(|one| self.objects.is_applied(&one.object));
        self.wanted.objects = with_namespaces(ctx, applied.cloned().collect()).await?;
        let live = read_live(ctx, &self.wanted.objects, self.reuse).await?;
        (self.live.objects, self.live.trials) = (live.objects, live.trials);
        Ok(())
    }

    /// Plans once to learn which writes the server can try, and again with its answers. Returns its forecast for the pods.
    async fn predict(&mut self) -> anyhow::Result<String> {
        self.decide()?;
        let untried = HashSet::<_>::from_iter(self.plan.untried().into_iter().map(|new| &new.id));
        let due = Vec::from_iter(self.wanted.objects.iter().filter(|new| untried.contains(&new.id)));
        let mut forecast = String::new();
        for batch in batches(&due, crate::plan::OBJECTS_MAX) {
            let manifests = batch.iter().map(|new| new.object.clone()).collect();
            let response = crate::plan::request(self.session.ctx, manifests).await?;
            let trials = response.objects.iter().map(crate::plan::trial);
            self.live
                .trials
                .extend(batch.iter().map(|new| new.id.clone()).zip(trials));
            forecast += &crate::plan::forecast(&response);
        }
        self.decide()?;
        Ok(forecast)
    }

    fn decide(&mut self) -> anyhow::Result<()> {
        let record = Record::Application(&self.record.app().metadata.name);
        self.plan = plan::plan(&self.wanted, &self.live, record, &self.plan_options())?;
        Ok(())
    }

    fn plan_options(&self) -> Options {
        Options {
            reuse: self.reuse,
            is_new: self.objects.is_new,
            pruning: self.pruning,
            restores_data: self.session.options.restores_data,
            waits: self.session.options.wait,
            ..Options::default()
        }
    }
}

/// Splits documents for the server. Each batch has the namespaces and definitions, which the others need.
fn batches<'a>(documents: &[&'a Item], size_max: usize) -> Vec<Vec<&'a Item>> {
    let (first, rest): (Vec<&Item>, Vec<&Item>) = documents
        .iter()
        .partition(|new| new.is_any(&[Kind::Namespace, Kind::CustomResourceDefinition]));
    if documents.len() <= size_max || first.len() >= size_max {
        return Vec::from_iter(documents.chunks(size_max).map(<[_]>::to_vec));
    }
    let chunks = rest.chunks(size_max - first.len());
    Vec::from_iter(chunks.map(|chunk| [&first, chunk].concat()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::release::documents::namespace;

    #[test]
    fn each_batch_has_the_namespaces() {
        let map = |name: &str| {
            let metadata = serde_json::json!({"name": name, "namespace": "shop"});
            Item::new(serde_json::json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata}))
                .unwrap()
        };
        let all = [namespace("shop"), map("a"), map("b"), map("c")];
        let names = |size_max| {
            let batches = batches(&all.each_ref(), size_max).into_iter();
            Vec::from_iter(
                batches.map(|batch| Vec::from_iter(batch.iter().map(|one| &*one.id.name)).join(" ")),
            )
        };
        assert_eq!(names(4), ["shop a b c"]);
        assert_eq!(names(3), ["shop a b", "shop c"]);
        assert!(batches(&[], 3).is_empty());
    }
}
