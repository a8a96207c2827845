//! [`Inventory`]: the objects of a bundle's sources, so that a plan can name those that a site would prune.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use skep_api::{Application, ApplicationObject, ObjectKey, Resource};
use skep_image_registry::digest_of;

use crate::{app::Record, release::entries, released::generate_name};

/// Has only hashes, as a name may be made of a site's variables. Later programs have to read it, so fields are only added.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Inventory {
    objects: BTreeSet<String>,
    /// The applications whose objects only a site can name.
    unknown: BTreeSet<String>,
}

impl Inventory {
    /// The inventory's file name in a bundle.
    pub(super) const FILE: &str = "inventory.json";

    /// Adds the objects of an application, by default in `namespace`; none if it could not be rendered.
    pub fn add(&mut self, app: &ObjectKey, objects: &[Value], namespace: &str) {
        let mut objects = objects.to_vec();
        objects.iter_mut().for_each(generate_name);
        let entries = entries(&objects, namespace);
        if entries.is_empty() || entries.iter().any(|entry| entry.to_string().contains("${")) {
            self.unknown.insert(hash(&app.to_string()));
        }
        self.objects
            .extend(entries.iter().map(|entry| hash(&entry.identity())));
    }

    /// The part of a plan about the descendants of the bundle's application.
    pub(super) fn text(&self, record: &Record<'_>) -> String {
        let mut text = "\nThe applications then install the bundle's sources, and run the hooks of those that have changed.\n".to_owned();
        let mut pending = Vec::from_iter(record.app().children());
        let mut seen = BTreeSet::new();
        while let Some(key) = pending.pop() {
            let app = record.other(&key).filter(|app| reads_snapshot(app));
            if let Some(app) = app.filter(|_| seen.insert(key)) {
                text += &self.dropped_by(app);
                pending.extend(app.children());
            }
        }
        text
    }

    fn dropped_by(&self, app: &Application) -> String {
        let key = app.key();
        if self.unknown.contains(&hash(&key.to_string())) {
            return format!("? only the site can tell which objects the application {key} drops\n");
        }
        let is_dropped = |object: &&ApplicationObject| {
            !object.dropped && !self.objects.contains(&hash(&object.identity()))
        };
        let dropped = app.spec.objects.iter().filter(is_dropped);
        dropped
            .map(|object| format!("- {object} is dropped from the application {key}\n"))
            .collect()
    }
}

fn reads_snapshot(app: &Application) -> bool {
    app.spec
        .source
        .as_ref()
        .is_some_and(|source| !source.has_bundles())
}

fn hash(value: &impl Serialize) -> String {
    digest_of(json!(value).to_string().as_bytes()).short()
}

#[cfg(test)]
mod tests {
    use skep_api::Kind;

    use super::*;

    #[test]
    fn an_object_is_dropped_unless_any_application_has_it_or_a_name_is_unknown() {
        let map = |name: &str| [json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}})];
        let mut app = Application::default();
        app.metadata.namespace = "shop".into();
        app.metadata.name = "till".into();
        app.spec.objects = ["moved", "old"]
            .map(|name| ApplicationObject::new(Kind::ConfigMap, "shop", name))
            .into();
        let mut inventory = Inventory::default();
        inventory.add(&ObjectKey::new("shop", "bank"), &map("moved"), "shop");
        assert_eq!(
            inventory.dropped_by(&app),
            "- configmap/old in shop is dropped from the application shop/till\n"
        );
        inventory.add(&app.key(), &map("${NAME}"), "shop");
        assert!(inventory.dropped_by(&app).starts_with("? only the site"));
    }
}
