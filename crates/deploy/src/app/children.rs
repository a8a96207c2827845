//! The Applications among the objects of a release.
//!
//! A dropped child goes in two steps. Before the release is applied, it gets a mark that stops its pulls and lets others take its objects
//! over. The pruning removes it once the remaining children are settled. So a child that is renamed, split or moved loses no object.

use serde_json::{Value, json};
use skep_api::{Application, ApplicationObject, Kind, ObjectKey, Resource};
use skep_client::{errors, live};

use super::{
    Origin, Record, pulled,
    record::visible,
    stopped::{is_stopped, needed_child},
};
use crate::{
    authority::RecordRef,
    marks::{self, HELM_POLICY, HELM_RELEASE},
    release::InstallOptions,
};

impl<'a> Record<'a> {
    pub(crate) fn other(&self, key: &ObjectKey) -> Option<&Application> {
        let is_it =
            |app: &&Application| app.metadata.name == key.name && app.metadata.namespace == key.namespace;
        self.others.iter().find(is_it)
    }

    /// The children that are not `wanted`, protected or listed elsewhere, and their descendants.
    pub(crate) fn dropped_children(&self, wanted: &[ApplicationObject]) -> Vec<ObjectKey> {
        let wanted = self.children_among(wanted);
        let mut pending = self.children_among(&self.app.spec.objects);
        let mut dropped = Vec::new();
        while let Some(key) = pending.pop() {
            let Some(child) = self
                .other(&key)
                .filter(|_| !wanted.contains(&key) && !dropped.contains(&key))
            else {
                continue;
            };
            let is_parent = |app: &Application| {
                !app.is_dropped()
                    && !dropped.contains(&app.key())
                    && app.children().any(|listed| listed == key)
            };
            if self.others.iter().any(is_parent)
                || marks::against_deletion(&json!({"metadata": child.metadata})).is_some()
            {
                continue;
            }
            if child
                .spec
                .source
                .as_ref()
                .is_none_or(|source| !source.keep_dropped)
            {
                pending.extend(child.children());
            }
            dropped.push(key);
        }
        dropped
    }

    /// For the plan: as [`Self::mark_children_dropped`], but only in this record's copies.
    pub(crate) fn assume_dropped(&mut self, children: &[ObjectKey]) {
        let own = self.app.key().to_string();
        for child in self.others.iter_mut().filter(|app| children.contains(&app.key())) {
            child
                .metadata
                .annotations
                .insert(Application::DROPPED_BY.to_owned(), own.clone());
        }
    }

    /// Also takes the objects out of their lists that have moved to a sibling, which may not have pulled by the time of the pruning.
    pub(crate) async fn mark_children_dropped(&self, children: &[ObjectKey]) -> anyhow::Result<()> {
        let is_exclusive =
            |object: &ApplicationObject| object.is_of(Kind::Namespace) || self.sharer(object).is_none();
        for child in children.iter().filter_map(|key| self.other(key)) {
            if self.set_dropped(child, true).await? && !child.spec.objects.iter().all(is_exclusive) {
                let mut record = self.of_child(child).await?;
                record.change(|spec| spec.objects.retain(is_exclusive)).await?;
            }
        }
        Ok(())
    }

    /// Takes the mark from the dropped applications among `objects`, and from their descendants.
    pub(crate) async fn readopt_children(&self, objects: &[ApplicationObject]) -> anyhow::Result<()> {
        let mut pending = self.children_among(objects);
        let mut done = Vec::new();
        while let Some(key) = pending.pop() {
            if let Some(child) = self
                .other(&key)
                .filter(|child| child.is_dropped() && !done.contains(&key))
            {
                self.set_dropped(child, false).await?;
                pending.extend(child.children());
                done.push(key);
            }
        }
        Ok(())
    }

    /// False if the child is gone, or the user may not change it.
    pub(super) async fn set_dropped(&self, child: &Application, is_dropped: bool) -> anyhow::Result<bool> {
        let mut annotations =
            json!({Application::DROPPED_BY: is_dropped.then(|| self.app.key().to_string())});
        // Helm would delete the record, and leave its objects.
        if child.metadata.annotations.contains_key(HELM_RELEASE) {
            annotations[HELM_POLICY] = Value::from(is_dropped.then_some("keep"));
        }
        let patch = json!({"metadata": {"annotations": annotations}});
        match errors::if_permitted(live::merge(self.ctx, &pulled::id(child), "", patch).await) {
            Err(error) if errors::is_not_found(&error) => Ok(false),
            patched => Ok(patched?.is_some()),
        }
    }

    /// True if no child among `wanted` may yet take an object over, and no application depends on a dropped one.
    pub(super) async fn are_children_settled(
        &mut self,
        wanted: &[ApplicationObject],
    ) -> anyhow::Result<bool> {
        let children = self.children_among(wanted);
        if !children.is_empty() {
            self.refresh_others().await?;
        }
        // A removal wants nothing, and does not come back.
        if !wanted.is_empty() && needed_child(&self.app, &self.others).is_some() {
            return Ok(false);
        }
        Ok(children
            .iter()
            .filter_map(|key| self.other(key))
            .all(|child| child.is_settled() && (child.sync_reason() != "Suspended" || is_stopped(child))))
    }

    /// Gives the children the time to settle. The pruning reports it if one has not.
    pub(crate) async fn await_children(&self, options: &InstallOptions) {
        for key in self.app.children() {
            let mut child = Application::default();
            child.metadata.namespace = key.namespace;
            child.metadata.name = key.name;
            let has_ended = |child: &Application| {
                child.is_settled()
                    || matches!(
                        child.sync_reason(),
                        "Rejected" | "Suspended" | "Absent" | "Waiting" | "Unreachable"
                    )
            };
            if pulled::until(self.ctx, &child, options, has_ended).await.is_err() {
                return;
            }
        }
    }

    /// Reads the other applications again. One whose record is unchanged keeps the objects that the plan has anticipated for it.
    pub(super) async fn refresh_others(&mut self) -> anyhow::Result<()> {
        let mut others = visible(self.ctx, &self.app.metadata.namespace).await?;
        others.retain(|app| app.key() != self.app.key());
        for app in &mut others {
            if let Some(known) = self.other(&app.key())
                && known.metadata.generation == app.metadata.generation
            {
                app.spec.objects.clone_from(&known.spec.objects);
            }
        }
        self.others = others;
        Ok(())
    }

    pub(super) async fn of_child(&self, child: &Application) -> anyhow::Result<Record<'a>> {
        let method = child.spec.releases.last().map(|release| release.method);
        let origin = Origin::next_of(child, method.unwrap_or_default(), String::new());
        let mut record = Record::find(self.ctx, &child.metadata.namespace, &origin, (&[], &[]), true).await?;
        record.ancestors = [&self.ancestors[..], &[self.app.key()]].concat();
        record.is_removed_by_hand = self.is_removed_by_hand;
        record.causes = [&self.causes[..], &[RecordRef::of_application(&self.app)]].concat();
        record.consent = self.consent;
        Ok(record)
    }

    fn children_among(&self, objects: &[ApplicationObject]) -> Vec<ObjectKey> {
        let children = objects.iter().filter(|object| self.app.is_child(object));
        children.map(ApplicationObject::key).collect()
    }
}
