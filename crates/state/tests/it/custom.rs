//! CustomResourceDefinitions and their objects.

use serde_json::{Value, json};
use skep_api::{CustomResourceDefinition, Kind, Object, admit::Validation};
use skep_state::{Change, Effect, Format, Restore, State, Verb};

use crate::{Proposing, delete, entry, now, object, state};

const NAME: &str = "mice.example.com";

fn admitted(state: &State, mut document: Value) -> Object {
    document["metadata"]["uid"] = document["metadata"]["name"].clone();
    state.decode(document, Validation::Strict).unwrap().object
}

fn definition(name: &str, kind: &str) -> Object {
    let (plural, group) = name.split_once('.').unwrap();
    let schema =
        json!({ "openAPIV3Schema": { "type": "object", "x-kubernetes-preserve-unknown-fields": true } });
    let document = json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": { "name": name },
        "spec": {
            "group": group, "scope": "Namespaced", "names": { "kind": kind, "plural": plural },
            "versions": [{ "name": "v1", "served": true, "storage": true, "schema": schema, "subresources": { "status": {} } }],
        },
    });
    admitted(&State::default(), document)
}

fn mouse(state: &State, name: &str, spec: i32, status: i32) -> Object {
    let document = json!({
        "apiVersion": "example.com/v1", "kind": "Mouse", "metadata": { "name": name },
        "spec": spec, "status": status, "other": [null, 0.5, i64::MAX],
    });
    admitted(state, document)
}

/// A state with the definition and the mouse `a`.
fn with_mouse() -> (State, Kind) {
    let mut state = state();
    state.accepted(Change::create(definition(NAME, "Mouse")));
    let kind = state
        .accepted(Change::create(mouse(&state, "a", 1, 1)))
        .object
        .kind();
    (state, kind)
}

fn redefine(state: &mut State, edit: impl FnOnce(&mut CustomResourceDefinition)) {
    let mut resource = now(state, NAME);
    edit(&mut resource);
    state.accepted(Change::update(resource));
}

#[test]
fn a_definition_is_established_by_its_creation() {
    let (mut state, _) = with_mouse();
    let status = now::<CustomResourceDefinition>(&state, NAME).status;
    let conditions: Vec<_> = status.conditions.iter().map(|one| &one.r#type).collect();
    assert_eq!(conditions, ["NamesAccepted", "Established"]);
    assert_eq!(status.accepted_names.list_kind, "MouseList");
    let emptied = Change::update_status(definition(NAME, "Mouse"));
    assert_eq!(state.accepted(emptied).effect, Effect::Nothing);
}

#[test]
fn from_format_9_on_clients_add_conditions_to_a_definition_and_cannot_change_its_own() {
    for (number, expected) in [
        (8, "NamesAccepted=True Established=True"),
        (9, "NamesAccepted=True Established=True Checked="),
    ] {
        let (mut state, _) = with_mouse();
        let program = "".into();
        state.accepted(Change::new(Verb::Raise(Format { number, program })));
        let mut resource = now::<CustomResourceDefinition>(&state, NAME);
        let written = json!([{ "type": "Checked" }, { "type": "Established", "status": "False" }]);
        resource.status.conditions = serde_json::from_value(written).unwrap();
        state.accepted(Change::update_status(resource));
        let conditions = now::<CustomResourceDefinition>(&state, NAME).status.conditions;
        let words = conditions
            .iter()
            .map(|one| format!("{}={}", one.r#type, one.status));
        assert_eq!(Vec::from_iter(words).join(" "), expected);
    }
}

#[test]
fn names_are_unique_within_a_group() {
    let (mut state, _) = with_mouse();
    for (name, kind, holder) in [
        ("rodents.example.com", "Mouse", NAME),
        ("issuers.cert-manager.io", "Signer", "issuers.cert-manager.io"),
    ] {
        let refusal = state.refused(Change::create(definition(name, kind))).to_string();
        assert!(
            refusal.contains(&format!("is a name of {holder} already")),
            "{refusal}"
        );
    }
    state.accepted(Change::create(definition("mice.example.org", "Mouse")));
    state.accepted(Change::create(definition(
        "certificaterequests.cert-manager.io",
        "CertificateRequest",
    )));
    state.accepted(Change::create(definition("issuers.cert-manager.io", "Issuer")));
    assert_eq!(state.catalog().definitions().count(), 3);
}

#[test]
fn the_status_is_separate_only_with_the_subresource() {
    let (mut state, _) = with_mouse();
    let write = |state: &mut State, verb: fn(Object) -> Change, number| {
        let document = state
            .accepted(verb(mouse(state, "a", number, number)))
            .object
            .to_value();
        json!([
            document["spec"],
            document["status"],
            document["metadata"]["generation"]
        ])
    };
    assert_eq!(write(&mut state, Change::update, 5), json!([5, 1, 2]));
    assert_eq!(write(&mut state, Change::update_status, 7), json!([5, 7, 2]));
    redefine(&mut state, |resource| {
        resource.spec.versions[0].subresources = None;
    });
    assert_eq!(write(&mut state, Change::update, 5), json!([5, 5, 3]));
    state.refused(Change::update_status(mouse(&state, "a", 9, 9)));
}

#[test]
fn a_definition_outlives_its_objects() {
    let (mut state, kind) = with_mouse();
    let late = Change::create(mouse(&state, "late", 1, 1));
    state.accepted(delete(&definition(NAME, "Mouse")));
    assert!(
        state
            .refused(late.clone())
            .to_string()
            .ends_with("is being deleted")
    );
    let release = Change::update(definition(NAME, "Mouse"));
    assert!(
        state
            .refused(release.clone())
            .to_string()
            .contains("such as Mouse default/a")
    );
    state.accepted(delete(&object(&state, kind, "a")));
    assert_eq!(state.accepted(release).effect, Effect::Removed);
    assert_eq!(state.catalog().find("mice"), None);
    assert!(state.refused(late).to_string().ends_with("does not exist"));
}

#[test]
fn replicas_from_log_and_snapshot_agree_across_a_change_of_version() {
    let (mut leader, kind) = with_mouse();
    let mut follower = leader.clone();
    let mut renamed: CustomResourceDefinition = now(&leader, NAME);
    renamed.spec.versions[0].name = "v2".to_owned();
    let changes = [
        Change::create(mouse(&leader, "b", 1, 1)),
        Change::update(renamed),
        Change::update(mouse(&leader, "a", 2, 2)),
        delete(&mouse(&leader, "missing", 1, 1)),
    ];
    for (number, change) in changes.into_iter().enumerate() {
        let mut entry = entry([change]);
        entry.request_id = number.to_string();
        let logged = serde_json::from_slice(&serde_json::to_vec(&entry).unwrap()).unwrap();
        assert_eq!(follower.apply(&logged), leader.apply(&entry));
    }
    let mut restore = Restore::default();
    leader.records().for_each(|record| restore.push(&record).unwrap());
    for replica in [follower, restore.finish().unwrap()] {
        assert!(replica == leader && replica.records().eq(leader.records()));
        let names = replica
            .objects(kind, None)
            .map(|one| (one.kind().plural(), one.kind().version()));
        assert_eq!(names.collect::<Vec<_>>(), [("mice", "v2"); 2]);
    }
}

#[test]
fn servers_of_format_4_receive_nothing_of_custom_kinds() {
    let (state, _) = with_mouse();
    let changes =
        [definition(NAME, "Mouse"), mouse(&state, "a", 1, 1)].map(|one| [delete(&one), Change::create(one)]);
    assert_eq!(entry(changes.concat()).agreed(4).entry, None);
}

#[test]
fn the_history_counts_the_whole_memory_of_each_status_update() {
    let (mut state, kind) = with_mouse();
    let mut large = mouse(&state, "a", 1, 1).to_value();
    large["spec"] = vec![json!({ "a": 1 }); 2000].into();
    let since = state
        .accepted(Change::update(Object::from_document(kind, large).unwrap()))
        .revision;
    for status in 2..30 {
        state.accepted(Change::update_status(mouse(&state, "a", 1, status)));
    }
    assert!(state.changes_since(since).is_err());
}
