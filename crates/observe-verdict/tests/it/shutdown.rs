//! `skep status` while a node is shut down.

use serde_json::{Value, json};
use skep_api::{Node, PersistentVolume, PersistentVolumeClaim, StorageDriver, well_known::VOLUME_NODE};

use crate::{object, text};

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
    text([node, object::<PersistentVolume>("disk", volume), claim], 0)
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
