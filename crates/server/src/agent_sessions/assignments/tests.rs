//! Which objects a node is sent, and when.

use proptest::prelude::*;
use serde_json::json;
use skep_api::{Secret, Time, convert};
use skep_state::{Change, Entry, Verb};
use skep_test_kit::{config_map, namespace, node, pod, secret};

use super::*;
use crate::agent_sessions::wakes::Wakes;

fn apply(state: &mut State, change: Change) {
    let entry = Entry {
        request_id: String::new(),
        sent: None,
        now: Time::from_secs(0),
        changes: vec![change],
    };
    for outcome in state.apply(&entry) {
        outcome.expect("the change is accepted");
    }
}

fn state() -> State {
    let mut state = State::default();
    apply(&mut state, Change::create(namespace("default").build()));
    for name in ["a", "b"] {
        apply(&mut state, Change::create(node(name).build()));
        apply(&mut state, Change::create(pod_on(name)));
        apply(
            &mut state,
            Change::create(secret(&format!("secret-of-{name}")).build()),
        );
    }
    state
}

fn pod_on(node: &str) -> Object {
    let mut pod = pod(&format!("web-{node}")).node(node).build();
    pod.spec.image_pull_secrets =
        serde_json::from_value(json!([{ "name": format!("secret-of-{node}") }])).unwrap();
    pod.into()
}

fn summary(message: Option<skep_proto::Assignments>) -> String {
    let Some(message) = message else {
        return "nothing".to_owned();
    };
    let name = |document: skep_api::Struct| {
        let object = convert::from_struct(document).unwrap();
        format!(" {}/{}", object.kind(), object.meta().name)
    };
    let upserts: String = message.upserts.into_iter().map(name).collect();
    let removals: String = message
        .removals
        .into_iter()
        .map(|gone| format!(" -{}/{}", gone.kind, gone.name))
        .collect();
    format!(
        "{}{upserts}{removals}",
        if message.snapshot { "all:" } else { "news:" }
    )
}

#[test]
fn a_refresh_frees_an_old_status_and_loses_no_other_change() {
    let mut state = state();
    let key = ObjectKey::new("default", "web-a");
    let mut assignments = Assignments::new("a");
    assignments.next(&state, Dirty::All);
    let sent =
        |assignments: &Assignments| assignments.sent.as_ref().unwrap()[&(Kind::Pod, key.clone())].clone();
    let mut changed = state.get::<Pod>(&key).unwrap().clone();
    changed.status.message = "starting".to_owned();
    apply(&mut state, Change::update_status(changed));
    assignments.refresh(&state);
    assert!(Arc::ptr_eq(
        &sent(&assignments),
        state.object(Kind::Pod, &key).unwrap()
    ));

    let mut changed = state.get::<Pod>(&key).unwrap().clone();
    changed
        .metadata
        .labels
        .insert("tier".to_owned(), "web".to_owned());
    apply(&mut state, Change::update(changed));
    assignments.refresh(&state);
    assert_eq!(summary(assignments.next(&state, Dirty::All)), "news: Pod/web-a");
}

#[test]
fn an_image_policy_goes_to_new_agents_and_withholds_pods_from_older_ones() {
    let mut state = state();
    apply(
        &mut state,
        Change::new(Verb::Raise(skep_state::Format::newest("test"))),
    );
    let mut older = Object::clone(state.object(Kind::Node, &ObjectKey::cluster("b")).unwrap());
    older
        .meta_mut()
        .annotations
        .insert(older_agents::ANNOTATION.to_owned(), "5".to_owned());
    apply(&mut state, Change::update(older));
    let mut of_a = Assignments::new("a");
    let mut of_b = Assignments::new("b");
    let without = state.clone();
    of_a.next(&state, Dirty::All);
    of_b.next(&state, Dirty::All);

    let policy = json!({"metadata": {"name": "release", "uid": "1"}, "spec": {"denyLatest": true}});
    apply(
        &mut state,
        Change::create(serde_json::from_value::<skep_api::ImagePolicy>(policy).unwrap()),
    );
    assert_eq!(
        summary(of_a.next(&state, Dirty::All)),
        "news: Namespace/default ImagePolicy/release"
    );
    let sent = of_b.next(&state, Dirty::All).unwrap().upserts.into_iter();
    let specs = Vec::from_iter(sent.map(|document| convert::value_from_struct(document)["spec"].take()));
    assert_eq!(
        specs,
        ["ImagePolicy release needs a newer agent: upgrade skep on this node"]
    );
    assert_eq!(summary(of_b.next(&without, Dirty::All)), "news: Pod/web-b");
}

#[test]
fn a_node_receives_its_own_pods_and_the_secrets_they_name_and_no_others() {
    let mut of_a = Assignments::new("a");
    let state = state();
    assert_eq!(
        summary(of_a.next(&state, Dirty::All)),
        "all: Node/a Secret/secret-of-a Pod/web-a"
    );
    assert_eq!(summary(of_a.next(&state, Dirty::All)), "nothing");
}

#[test]
fn a_pod_that_names_a_secret_of_the_clusters_trust_does_not_bring_it_to_its_node() {
    let mut state = state();
    let key = ObjectKey::new("default", "secret-of-a");
    for r#type in ["skep.io/ca", "skep.io/join-token", "Opaque"] {
        let mut changed = state.get::<Secret>(&key).unwrap().clone();
        r#type.clone_into(&mut changed.r#type);
        apply(&mut state, Change::new(Verb::Update(Box::new(changed.into()))));
        let summary = summary(Assignments::new("a").next(&state, Dirty::All));
        assert_eq!(summary.contains("Secret"), r#type == "Opaque", "{summary}");
    }
}

/// The state of an agent that applies all messages.
#[derive(Default)]
struct AgentState(BTreeMap<String, Object>);

impl AgentState {
    fn take(&mut self, message: Option<skep_proto::Assignments>) {
        let Some(message) = message else { return };
        if message.snapshot {
            self.0.clear();
        }
        for gone in message.removals {
            self.0.remove(&format!("{} {}", gone.kind, gone.uid));
        }
        for document in message.upserts {
            let mut object = convert::from_struct(document).unwrap();
            object.meta_mut().resource_version.clear();
            self.0
                .insert(format!("{} {}", object.kind(), object.meta().uid), object);
        }
    }
}

/// One of a few objects comes, changes or goes.
fn operation() -> impl Strategy<Value = (usize, usize, u8)> {
    (0..4_usize, 0..3_usize, 0..6_u8)
}

fn apply_operation(state: &mut State, (what, number, how): (usize, usize, u8), step: usize) {
    let name = format!("n{number}");
    let mut object: Object = match what {
        0 => secret(&name).build().into(),
        1 => config_map(&name).build().into(),
        _ => {
            let mut pod = pod(&name).node(["a", "b", ""][usize::from(how) % 3]).build();
            let reference = json!([{ "name": format!("n{}", step % 3) }]);
            pod.spec.image_pull_secrets = serde_json::from_value(reference).unwrap();
            pod.spec.volumes = serde_json::from_value(
                json!([{ "name": "v", "configMap": { "name": format!("n{}", step % 2) } }]),
            )
            .unwrap();
            pod.into()
        }
    };
    object.meta_mut().uid = format!("uid-{what}-{step}");
    let change = match state.object(object.kind(), &object.key()) {
        None => Change::create(object),
        Some(present) if how > 3 => {
            let grace_seconds = Some(0);
            let options = skep_state::DeleteOptions {
                grace_seconds,
                ..Default::default()
            };
            Change::delete(present, options)
        }
        Some(present) => {
            let mut changed = Object::clone(present);
            changed
                .meta_mut()
                .labels
                .insert("step".to_owned(), step.to_string());
            Change::new(Verb::Update(Box::new(changed)))
        }
    };
    apply(state, change);
}

proptest! {
    #[test]
    fn incremental_assignments_add_up_to_the_snapshot(
        happenings in prop::collection::vec((operation(), any::<bool>()), 1..60),
    ) {
        let mut state = state();
        let wakes = Wakes::default();
        let mut subscriber = wakes.enter("a");
        let mut assignments = Assignments::new("a");
        let mut agent = AgentState::default();
        for (step, (operation, syncs)) in happenings.into_iter().enumerate() {
            let before = state.revision();
            apply_operation(&mut state, operation, step);
            wakes.notify(state.changes_since(before).unwrap());
            if !syncs {
                continue;
            }
            let mut dirty = subscriber.dirty();
            while !dirty.is_none() {
                agent.take(assignments.next(&state, dirty));
                let named = assignments.take_named();
                dirty = named.map_or_else(Dirty::none, |named| subscriber.listen_for(named));
            }
            let mut fresh = AgentState::default();
            fresh.take(Assignments::new("a").next(&state, Dirty::All));
            prop_assert_eq!(&agent.0, &fresh.0);
        }
    }
}

#[test]
fn a_status_is_not_sent_back_to_the_one_who_wrote_it() {
    let mut assignments = Assignments::new("a");
    let mut state = state();
    assignments.next(&state, Dirty::All);
    let key = ObjectKey::new("default", "web-a");
    let mut running = state.get::<skep_api::Pod>(&key).unwrap().clone();
    running.status.phase = skep_api::PodPhase::Running;
    apply(&mut state, Change::update_status(running.clone()));
    assert_eq!(summary(assignments.next(&state, Dirty::All)), "nothing");
    running.metadata.labels.insert("tier".into(), "front".into());
    apply(&mut state, Change::new(Verb::Update(Box::new(running.into()))));
    assert_eq!(summary(assignments.next(&state, Dirty::All)), "news: Pod/web-a");
}

#[test]
fn a_pod_that_is_gone_is_removed_with_the_secret_only_it_named() {
    let mut assignments = Assignments::new("a");
    let mut state = state();
    assignments.next(&state, Dirty::All);
    let object = state
        .object(Kind::Pod, &ObjectKey::new("default", "web-a"))
        .unwrap()
        .clone();
    let options = skep_state::DeleteOptions {
        grace_seconds: Some(0),
        ..Default::default()
    };
    apply(&mut state, Change::delete(&object, options));
    assert_eq!(
        summary(assignments.next(&state, Dirty::All)),
        "news: -Secret/secret-of-a -Pod/web-a"
    );
}

#[test]
fn what_a_pod_names_is_sent_once_it_is_made() {
    let mut assignments = Assignments::new("a");
    let mut state = state();
    let mut pod = pod("late").node("a").build();
    pod.spec.volumes =
        serde_json::from_value(json!([{ "name": "v", "configMap": { "name": "settings" } }])).unwrap();
    apply(&mut state, Change::create(pod));
    assignments.next(&state, Dirty::All);
    apply(&mut state, Change::create(config_map("other").build()));
    assert_eq!(summary(assignments.next(&state, Dirty::All)), "nothing");
    apply(&mut state, Change::create(config_map("settings").build()));
    assert_eq!(
        summary(assignments.next(&state, Dirty::All)),
        "news: ConfigMap/settings"
    );
}

#[test]
fn the_secrets_of_a_csi_volume_go_only_to_a_node_whose_pod_claims_it() {
    let mut state = state();
    let mut assignments = Assignments::new("a");
    assignments.next(&state, Dirty::All);
    let reference = |name| json!({ "namespace": "default", "name": name });
    let csi = json!({ "driver": "d.example.com", "volumeHandle": "h", "nodeStageSecretRef": reference("secret-of-b"), "controllerPublishSecretRef": reference("other") });
    let volume = json!({ "apiVersion": "v1", "kind": "PersistentVolume", "metadata": { "name": "v", "uid": "v" }, "spec": { "claimRef": reference("c"), "csi": csi } });
    let mut claim = reference("c");
    claim["uid"] = "c".into();
    let claim = json!({ "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": claim, "spec": { "volumeName": "v" } });
    for object in [
        Object::from_value(volume).unwrap(),
        Object::from_value(claim).unwrap(),
        secret("other").build().into(),
    ] {
        apply(&mut state, Change::create(object));
    }
    assert_eq!(summary(assignments.next(&state, Dirty::All)), "nothing");

    let before = state.clone();
    let mut user = pod("user").node("a").build();
    user.spec.volumes =
        serde_json::from_value(json!([{ "name": "v", "persistentVolumeClaim": { "claimName": "c" } }]))
            .unwrap();
    let dirty = || Dirty::Of([(Kind::Pod, ObjectKey::new("default", "user"))].into());
    apply(&mut state, Change::create(user));
    let sent = summary(assignments.next(&state, dirty()));
    assert!(
        sent.contains(" Secret/secret-of-b") && !sent.contains("other"),
        "{sent}"
    );
    assert!(summary(assignments.next(&before, dirty())).contains("-Secret/secret-of-b"));
}

#[test]
fn an_agent_of_format_19_gets_no_pod_whose_spec_it_would_ignore_in_part() {
    let mut state = state();
    let older = node("old").annotation(older_agents::ANNOTATION, "19");
    apply(&mut state, Change::create(older.build()));
    let ignored = |edit: fn(&mut skep_api::Pod)| {
        let mut pod = pod("a").node("old").build();
        edit(&mut pod);
        older_agents::unsupported_field(&state, &pod).unwrap_or_default()
    };
    assert_eq!(ignored(|pod| pod.status.observed_generation = 1), "");
    assert_eq!(
        ignored(|pod| pod.spec.hostname_override = Some("b".to_owned())),
        "spec.hostnameOverride"
    );
    assert_eq!(
        ignored(|pod| pod.spec.containers[0].restart_policy = Some(skep_api::ContainerRestartPolicy::Always)),
        "the restartPolicy of a container"
    );
}
