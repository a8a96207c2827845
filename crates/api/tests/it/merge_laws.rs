//! Server-side apply and strategic merge against their rules: examples, and random histories checked against a flat model.
#![expect(clippy::unwrap_used, reason = "tests say what they expect by unwrapping it")]

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use serde_json::{Value, json};
use skep_api::{
    Kind, Time,
    merge::{
        managed::{self, FieldManager, ManagedFieldsEntry},
        merge_patch, strategic,
    },
};

/// A Deployment with its managers.
#[derive(Clone, Debug, Default, PartialEq)]
struct Stored {
    document: Value,
    entries: Vec<ManagedFieldsEntry>,
}

fn manager(name: &str) -> FieldManager<'_> {
    FieldManager {
        name,
        subresource: "",
        kind: Kind::Deployment,
        schema: None,
        now: Time::default(),
    }
}

impl Stored {
    fn apply(&mut self, name: &str, manifest: &Value, force: bool) -> Result<(), String> {
        let (document, apply) = manager(name)
            .apply(self.entries.clone(), &self.document, manifest)
            .map_err(|error| error.to_string())?;
        let before = Some(&self.document).filter(|document| !document.is_null());
        let entries = apply
            .finish(before, || document.clone(), force)
            .map_err(|conflicts| conflicts.to_string())?;
        *self = Self { document, entries };
        Ok(())
    }

    fn patch(&mut self, name: &str, patch: &Value) {
        let document = strategic(&self.document, patch, Kind::Deployment).unwrap();
        self.entries = manager(name).update(self.entries.clone(), Some(&self.document), &document);
        self.document = document;
    }
}

fn applied(manifest: &Value) -> Stored {
    let mut stored = Stored::default();
    stored.apply("helm", manifest, false).unwrap();
    stored
}

fn with_container(fields: &Value) -> Value {
    json!({ "spec": { "template": { "spec": { "containers": [merge_patch(&json!({ "name": "web" }), fields)] } } } })
}

fn container(document: &Value) -> &Value {
    &document["spec"]["template"]["spec"]["containers"][0]
}

#[test]
fn fields_are_written_as_kubernetes_writes_them() {
    let mut manifest =
        with_container(&json!({ "ports": [{ "containerPort": 80 }], "args": ["a"], "resources": {} }));
    manifest["metadata"] = json!({ "name": "web", "finalizers": ["a/b"], "labels": null });
    assert_eq!(
        json!(applied(&manifest).entries[0].fields_v1),
        json!({
            "f:metadata": { "f:finalizers": { r#"v:"a/b""#: {} } },
            "f:spec": { "f:template": { "f:spec": { "f:containers": { r#"k:{"name":"web"}"#: {
                ".": {}, "f:name": {}, "f:args": {}, "f:resources": {},
                "f:ports": { r#"k:{"containerPort":80,"protocol":"TCP"}"#: { ".": {}, "f:containerPort": {} } },
            } } } } },
        })
    );
}

#[test]
fn an_update_takes_the_fields_that_it_changes() {
    let manifest = with_container(&json!({ "image": "web:1" }));
    let mut stored = applied(&manifest);
    stored.patch("kubectl-set", &with_container(&json!({ "image": "web:2" })));
    let conflict = stored.apply("helm", &manifest, false).unwrap_err();
    assert!(
        conflict
            .ends_with(r#""kubectl-set" using apps/v1: .spec.template.spec.containers[name="web"].image"#),
        "{conflict}"
    );
}

#[test]
fn defaults_go_with_their_struct_and_annotations_of_controllers_stay() {
    let spec = json!({ "strategy": { "type": "RollingUpdate" } });
    let mut stored = applied(&json!({ "metadata": { "annotations": { "own": "1" } }, "spec": spec }));
    stored.document["metadata"]["annotations"]["revision"] = "1".into();
    stored.document["spec"]["strategy"]["rollingUpdate"] = json!({ "maxSurge": 1 });
    for spec in [
        json!({ "replicas": 1 }),
        json!({ "strategy": { "type": "Recreate" } }),
    ] {
        let mut stored = stored.clone();
        stored.apply("helm", &json!({ "spec": spec }), false).unwrap();
        assert_eq!(
            stored.document,
            json!({ "metadata": { "annotations": { "revision": "1" } }, "spec": spec })
        );
    }
}

#[test]
fn a_repeated_key_is_refused() {
    let manifest = with_container(&json!({ "env": [{ "name": "A" }, { "name": "A" }] }));
    let error = Stored::default().apply("helm", &manifest, false).unwrap_err();
    assert!(
        error.contains(r#"env[1]: repeats the key {"name":"A"}"#),
        "{error}"
    );
}

#[test]
fn old_updaters_are_merged_and_keep_their_fields() {
    let mut stored = applied(&json!({ "metadata": { "labels": {} } }));
    for name in (0..30).map(|number| number.to_string()) {
        stored.patch(&name, &json!({ "metadata": { "labels": { &name: "x" } } }));
    }
    let updaters = &stored.entries[1..];
    assert_eq!(updaters.len(), 10);
    assert_eq!(
        updaters.iter().flat_map(|entry| entry.fields_v1.paths()).count(),
        30
    );
}

#[test]
fn kubectl_names_ports_by_their_number_alone() {
    let udp = |port: u16| json!({ "port": port, "protocol": "UDP" });
    let tcp = json!({ "port": 53, "protocol": "TCP" });
    let named = json!({ "port": 53, "name": "dns" });
    for (change, order, expected) in [
        (named.clone(), vec![53], json!([merge_patch(&udp(53), &named)])),
        (tcp.clone(), vec![53], json!([tcp])),
        (tcp.clone(), vec![53, 53], json!([udp(53), tcp])),
        (udp(54), vec![53, 54], json!([udp(53), udp(54)])),
        (json!({ "port": 53, "$patch": "delete" }), vec![], json!([])),
    ] {
        let order: Value = order.iter().map(|port| json!({ "port": port })).collect();
        let patch = json!({ "spec": { "ports": [change], "$setElementOrder/ports": order } });
        let patched = strategic(&json!({ "spec": { "ports": [udp(53)] } }), &patch, Kind::Service).unwrap();
        assert_eq!(patched["spec"]["ports"], expected, "{patch}");
    }
}

/// Names and values, in order. A manifest has them twice: as a mapping and as a keyed list.
type Pairs = Vec<(String, String)>;

fn pairs() -> impl Strategy<Value = Pairs> {
    prop::collection::btree_map("[a-f]", "[12]", 0..5)
        .prop_map(Vec::from_iter)
        .prop_shuffle()
}

fn manifest(pairs: &Pairs) -> Value {
    let env: Vec<_> = pairs
        .iter()
        .map(|(name, value)| json!({ "name": name, "value": value }))
        .collect();
    let mut manifest = with_container(&json!({ "env": env }));
    manifest["metadata"] = json!({ "labels": BTreeMap::from_iter(pairs.clone()) });
    manifest
}

fn env(document: &Value) -> Pairs {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let items = container(document)["env"].as_array().into_iter().flatten();
    items
        .map(|item| (text(&item["name"]), text(&item["value"])))
        .collect()
}

/// The pairs whose names `other` has, and the rest.
fn split(pairs: Pairs, other: &Pairs) -> (Pairs, Pairs) {
    pairs
        .into_iter()
        .partition(|(name, _)| other.iter().any(|(one, _)| one == name))
}

/// The rules of server-side apply for flat fields: the value and the managers of each.
#[derive(Default)]
struct Model(BTreeMap<String, (String, BTreeSet<String>)>);

impl Model {
    fn conflicts(&self, manager: &str, stated: &Pairs) -> bool {
        stated.iter().any(|(name, value)| {
            self.0
                .get(name)
                .is_some_and(|(old, owners)| old != value && owners.iter().any(|owner| owner != manager))
        })
    }

    fn apply(&mut self, manager: &str, stated: &Pairs) {
        self.0.retain(|_, (_, owners)| {
            owners.remove(manager);
            !owners.is_empty()
        });
        for (name, value) in stated {
            let field = self.0.entry(name.clone()).or_default();
            if field.0 != *value {
                *field = (value.clone(), BTreeSet::new());
            }
            field.1.insert(manager.to_owned());
        }
    }

    fn values(&self) -> BTreeMap<String, String> {
        self.0
            .iter()
            .map(|(name, (value, _))| (name.clone(), value.clone()))
            .collect()
    }
}

proptest! {
    #[test]
    fn applies_follow_the_model(history in prop::collection::vec(("[xyz]", pairs(), any::<bool>()), 1..12)) {
        let mut stored = Stored::default();
        let mut model = Model::default();
        for (name, stated, force) in history {
            let is_refused = stored.apply(&name, &manifest(&stated), force).is_err();
            prop_assert_eq!(is_refused, !force && model.conflicts(&name, &stated));
            if is_refused {
                continue;
            }
            model.apply(&name, &stated);
            prop_assert_eq!(&stored.document["metadata"]["labels"], &json!(model.values()));
            // A manager whose value was taken over still holds the item itself.
            let valued = env(&stored.document).into_iter().filter(|(_, value)| !value.is_empty());
            prop_assert_eq!(BTreeMap::from_iter(valued), model.values());
            prop_assert_eq!(&split(env(&stored.document), &stated).0, &stated, "in the stated order");

            let mut again = stored.clone();
            again.apply(&name, &manifest(&stated), false).unwrap();
            prop_assert_eq!(env(&again.document), env(&stored.document));
            prop_assert_eq!(&again.entries, &stored.entries);
            let mut sent_back = json!({ "metadata": { "managedFields": stored.entries } });
            prop_assert_eq!(managed::take_stated(&mut sent_back), Some(again.entries));
        }
    }

    #[test]
    fn a_strategic_patch_sets_its_items_and_keeps_the_others(live in pairs(), patch in pairs()) {
        let once = strategic(&manifest(&live), &manifest(&patch), Kind::Deployment).unwrap();
        prop_assert_eq!(split(env(&once), &patch), (patch.clone(), split(live.clone(), &patch).1));
        prop_assert_eq!(&once["metadata"], &merge_patch(&manifest(&live), &manifest(&patch))["metadata"]);
        prop_assert_eq!(strategic(&once, &manifest(&patch), Kind::Deployment).unwrap(), once);
    }

    #[test]
    fn the_patch_that_kubectl_computes_leads_to_its_manifest(live in pairs(), wanted in pairs()) {
        let changed = wanted.iter().filter(|pair| !live.contains(pair));
        let changed = changed.map(|(name, value)| json!({ "name": name, "value": value }));
        let deleted = split(live.clone(), &wanted).1.into_iter();
        let deleted = deleted.map(|(name, _)| json!({ "name": name, "$patch": "delete" }));
        let order: Value = wanted.iter().map(|(name, _)| json!({ "name": name })).collect();
        let patch = json!({ "env": Value::from_iter(changed.chain(deleted)), "$setElementOrder/env": order });
        let patched = strategic(&manifest(&live), &with_container(&patch), Kind::Deployment).unwrap();
        prop_assert_eq!(env(&patched), wanted);
    }
}
