//! Fits a restore to the releases that applications have had since the backup, and to their parents.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use skep_api::{Application, ApplicationObject, ApplicationSpec, ObjectKey, Resource};
use skep_client::{Context, Header, errors, live};
use skep_volume_backup::objects::{Restored, Stage, own_kind};

use super::objects::title;
use crate::app;

/// The applications of a backup, in all namespaces: a root is seldom in that of its children.
pub(super) struct SavedApplications(BTreeMap<ObjectKey, Application>);

impl SavedApplications {
    pub(super) fn of(saved: &[Value]) -> anyhow::Result<Self> {
        let mut apps = BTreeMap::new();
        for document in saved
            .iter()
            .filter(|document| own_kind(document) == "Application")
        {
            let app: Application = live::typed(document.clone())?;
            apps.insert(app.key(), app);
        }
        Ok(Self(apps))
    }

    /// Leaves out the workloads and other objects that an application has dropped since the backup. A renamed workload would come back
    /// beside its successor, and write to the same data.
    pub(super) async fn drop_pruned(
        &self,
        ctx: &Context,
        objects: &mut Vec<Restored<'_>>,
    ) -> anyhow::Result<()> {
        if self.0.is_empty() {
            return Ok(());
        }
        let present = errors::if_permitted(app::visible(ctx, ctx.namespace()).await)?;
        let pruned = self.pruned(&present.unwrap_or_default());
        for object in objects.extract_if(.., |object| is_left_out(object, &pruned)) {
            ctx.note(format_args!(
                "{} is left out, as its application has dropped it: `skep app rollback` brings it back",
                title(&object)
            ));
        }
        Ok(())
    }

    /// A parent pulls as soon as it exists. It would create a missing child without its record, and forget a dropped one.
    pub(super) fn put_children_first(&self, objects: &mut [Restored<'_>]) {
        let kinds = objects.chunk_by_mut(|one, other| one.kind() == other.kind());
        for apps in kinds.filter(|chunk| chunk[0].kind() == "Application") {
            apps.sort_by_cached_key(|app| {
                let header = Header::of(&app.document);
                self.family(vec![ObjectKey::new(header.namespace(), header.name())], |_| true)
                    .len()
            });
        }
    }

    /// The titles of the dropped objects, with those of dropped children, unless another application has taken them over.
    fn pruned(&self, present: &[Application]) -> BTreeSet<String> {
        let mut dropped = Vec::new();
        let mut children = Vec::new();
        for (saved, now) in present
            .iter()
            .filter_map(|now| Some((self.0.get(&now.key())?, now)))
        {
            for entry in saved
                .spec
                .objects
                .iter()
                .filter(|entry| is_dropped(entry, &now.spec))
            {
                children.extend(saved.is_child(entry).then(|| entry.key()));
                dropped.push(entry);
            }
        }
        let active = || present.iter().filter(|app| !app.is_dropped());
        let listed = active()
            .flat_map(|app| &app.spec.objects)
            .filter(|entry| !entry.dropped);
        let listed = BTreeSet::from_iter(listed.map(title_of));
        let is_removed = |child: &Application| {
            child
                .spec
                .source
                .as_ref()
                .is_none_or(|source| !source.keep_dropped)
                && active()
                    .all(|app| app.key() != child.key() && app.children().all(|key| key != child.key()))
        };
        dropped.extend(
            self.family(children, is_removed)
                .into_iter()
                .flat_map(|child| &child.spec.objects),
        );
        &BTreeSet::from_iter(dropped.into_iter().map(title_of)) - &listed
    }

    /// These applications and their descendants, dropped ones included, as far as they are followed.
    fn family(
        &self,
        mut pending: Vec<ObjectKey>,
        is_followed: impl Fn(&Application) -> bool,
    ) -> Vec<&Application> {
        let mut found = BTreeMap::new();
        while let Some(key) = pending.pop() {
            if let Some(app) = self.0.get(&key)
                && is_followed(app)
                && found.insert(key, app).is_none()
            {
                let children = app.spec.objects.iter().filter(|entry| app.is_child(entry));
                pending.extend(children.map(ApplicationObject::key));
            }
        }
        found.into_values().collect()
    }
}

/// True for an entry of the backup that its application has dropped by `now`.
fn is_dropped(entry: &ApplicationObject, now: &ApplicationSpec) -> bool {
    match now.position(entry.identity()) {
        // A release marks an object first, and deletes it once it is healthy.
        Ok(index) => now.objects[index].dropped && !entry.dropped,
        Err(_) => !now.objects.is_empty(),
    }
}

fn title_of(entry: &ApplicationObject) -> String {
    format!("{} {}", entry.kind, entry.key())
}

/// Prerequisites start no pods and may hold data, so they are restored even if pruned.
fn is_left_out(object: &Restored<'_>, pruned: &BTreeSet<String>) -> bool {
    object.stage() != Stage::Prerequisites && pruned.contains(&title(object))
}

#[cfg(test)]
mod tests {
    use skep_api::{Kind, Object};
    use skep_test_kit::{config_map, deployment};

    use super::*;

    fn entry(name: &str) -> ApplicationObject {
        ApplicationObject::new(Kind::Deployment, "default", name)
    }

    fn marked(name: &str) -> ApplicationObject {
        ApplicationObject {
            dropped: true,
            ..entry(name)
        }
    }

    fn child(name: &str) -> ApplicationObject {
        ApplicationObject::new(Kind::Application, "default", name)
    }

    fn application(name: &str, objects: &[ApplicationObject]) -> Application {
        let mut app = Application::default();
        app.metadata.namespace = "default".into();
        app.metadata.name = name.into();
        app.spec.objects = objects.to_vec();
        app
    }

    fn backup(apps: &[Application]) -> SavedApplications {
        SavedApplications(apps.iter().map(|app| (app.key(), app.clone())).collect())
    }

    fn site() -> [Application; 3] {
        [
            application("root", &[child("group"), child("root")]),
            application("group", &[child("till")]),
            application("till", &[entry("moved"), entry("old")]),
        ]
    }

    /// Of a backup with the Deployment `old` and the ConfigMap `settings`. Both lists are sorted.
    fn left_out(saved: &[ApplicationObject], now: &[ApplicationObject]) -> Vec<String> {
        let pruned = backup(&[application("shop", saved)]).pruned(&[application("shop", now)]);
        let objects = [deployment("old", 1).object(), config_map("settings").object()];
        let objects = objects.map(|object| Restored::unsaved(object.to_value()));
        objects
            .iter()
            .filter(|object| is_left_out(object, &pruned))
            .map(title)
            .collect()
    }

    #[test]
    fn a_listed_workload_is_restored() {
        assert!(left_out(&[entry("old")], &[entry("new"), entry("old")]).is_empty());
    }

    #[test]
    fn a_renamed_workload_is_left_out() {
        assert_eq!(
            left_out(&[entry("old")], &[entry("new")]),
            ["Deployment default/old"]
        );
    }

    #[test]
    fn a_workload_that_is_only_marked_as_dropped_is_left_out() {
        assert_eq!(
            left_out(&[entry("old")], &[entry("new"), marked("old")]),
            ["Deployment default/old"]
        );
    }

    #[test]
    fn a_workload_that_was_dropped_and_kept_before_the_backup_is_restored() {
        assert!(left_out(&[marked("old")], &[marked("old")]).is_empty());
    }

    #[test]
    fn an_application_without_a_list_has_dropped_nothing() {
        assert!(left_out(&[entry("old")], &[]).is_empty());
    }

    #[test]
    fn a_pruned_prerequisite_is_restored() {
        assert!(
            left_out(
                &[ApplicationObject::new(Kind::ConfigMap, "default", "settings")],
                &[entry("new")]
            )
            .is_empty()
        );
    }

    #[test]
    fn the_objects_of_a_removed_child_are_left_out_unless_they_have_moved() {
        let present = [
            application("root", &[child("root"), child("shop")]),
            application("shop", &[entry("moved")]),
        ];
        assert_eq!(
            Vec::from_iter(backup(&site()).pruned(&present)),
            [
                "Application default/group",
                "Application default/till",
                "Deployment default/old"
            ]
        );
    }

    #[test]
    fn children_are_restored_before_their_parents() {
        let mut objects = site().map(|app| Restored::unsaved(Object::from(app).to_value()));
        backup(&site()).put_children_first(&mut objects);
        assert_eq!(
            objects.each_ref().map(|app| Header::of(&app.document).name()),
            ["till", "group", "root"]
        );
    }
}
