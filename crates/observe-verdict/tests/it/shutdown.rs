//! `skep status` while a node is shut down.

use serde_json::{Value, json};
use skep_api::{
    Condition, ConditionStatus, Node, Object, PersistentVolume, PersistentVolumeClaim, StorageDriver,
    well_known::VOLUME_NODE,
};
use skep_observe_metrics::{Summary, Window};
use skep_test_kit::{at, pod};

use crate::{object, state};

fn status(objects: impl IntoIterator<Item = Object>) -> String {
    let state = state(objects);
    let mut summary = Summary::of(&state, &Window::default(), at(0));
    summary.judge(&state, at(0));
    summary.to_string()
}

/// The status with a claim whose data is on the node `c`, which has this condition.
fn with_claim(ready: &Value) -> String {
    let waiting = json!({"type": PersistentVolumeClaim::WAITING, "status": "True", "reason": "NodeLost"});
    let claim =
        json!({"spec": {"volumeName": "disk"}, "status": {"phase": "Bound", "conditions": [waiting]}});
    let claim = object::<PersistentVolumeClaim>("data", claim);
    let volume = json!({
        "metadata": {"annotations": {VOLUME_NODE: "c"}},
        "spec": {
            "csi": {"driver": StorageDriver::Local.name(), "volumeHandle": "disk"},
            "claimRef": {"namespace": "default", "name": "data", "uid": claim.meta().uid},
        },
    });
    let node = object::<Node>("c", json!({"status": {"conditions": [ready]}}));
    status([node, object::<PersistentVolume>("disk", volume), claim])
}

#[test]
fn a_suspended_pod_does_not_count_as_running() {
    let mut stopped = pod("stopped").node("a").running().build();
    stopped.status.conditions = vec![Condition::new(
        "Ready",
        ConditionStatus::False,
        Node::SHUTDOWN,
        "",
    )];
    let text = status([
        Object::from(stopped),
        pod("starting").node("b").running().object(),
    ]);
    assert!(
        text.contains("1 running (1 not ready), 1 stopped by a shutdown, 0 pending"),
        "{text}"
    );
}

#[test]
fn a_restore_is_suggested_after_a_failure_but_not_after_a_shutdown() {
    let lost = with_claim(&json!({"type": "Ready", "status": "Unknown"}));
    assert!(lost.contains("backup restore"), "{lost}");
    for ready in [
        json!({"type": "Ready", "status": "False", "reason": "NodeShutdown"}),
        json!({"type": "Ready", "status": "Unknown", "message": "NodeShutdown: silent"}),
    ] {
        let text = with_claim(&ready);
        assert!(text.contains("node c is shut down"), "{text}");
        assert!(text.contains("bring node c back"), "{text}");
        assert!(!text.contains("backup restore"), "{text}");
    }
}
