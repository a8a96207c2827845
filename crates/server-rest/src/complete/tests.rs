use serde_json::{Value, json};
use skep_api::{
    Kind, Object,
    admit::{self, Validation},
    default,
};

use crate::{document, remove_additions};

fn empty(kind: Kind) -> Object {
    Object::from_value(json!({"apiVersion": kind.api_version(), "kind": kind.as_str()})).unwrap()
}

/// As admission does with null, and with an empty word.
fn drop_unset(value: &mut Value) {
    if let Value::Object(fields) = value {
        fields.retain(|_, field| !field.is_null() && *field != "");
        fields.values_mut().for_each(drop_unset);
    }
}

#[test]
fn only_times_lose_their_fraction() {
    let exact = "2026-01-31T12:00:00.250000Z";
    let metadata = json!({"deletionTimestamp": exact, "annotations": {"startTime": exact}});
    let event = json!({"apiVersion": "v1", "kind": "Event", "metadata": metadata, "eventTime": exact, "message": exact});
    let read = document(&Object::from_value(event).unwrap());
    assert_eq!(read["metadata"]["deletionTimestamp"], "2026-01-31T12:00:00Z");
    for pointer in ["/eventTime", "/message", "/metadata/annotations/startTime"] {
        assert_eq!(read.pointer(pointer).unwrap(), exact, "{pointer}");
    }
    assert_eq!(read.get("lastTimestamp"), Some(&Value::Null));
}

#[test]
fn added_fields_decode_to_what_was_omitted() {
    for mut object in Kind::ALL.map(empty) {
        let mut read = document(&object);
        remove_additions(Some(&object), &mut read);
        drop_unset(&mut read);
        let mut read = Object::from_value(read).unwrap();
        default::apply(&mut object);
        default::apply(&mut read);
        assert_eq!(read, object);
    }
}

#[test]
fn a_status_is_there_before_any_controller_has_written_it() {
    assert_eq!(
        document(&empty(Kind::Namespace))["status"],
        json!({"phase": "Active"})
    );
    assert_eq!(
        document(&empty(Kind::Service))["status"],
        json!({"loadBalancer": {}})
    );
    assert_eq!(
        document(&empty(Kind::Node))["status"]["nodeInfo"]["kubeProxyVersion"],
        ""
    );
}

#[test]
fn a_template_that_is_read_and_written_back_stays_the_same() {
    let pod = json!({
        "restartPolicy": "Never",
        "securityContext": {"fsGroup": 1},
        "tolerations": [{"key": "a", "value": "b"}],
        "volumes": [{"name": "logs", "hostPath": {"path": "/var/log"}}, {"name": "settings", "configMap": {"name": "a"}}],
        "containers": [{
            "name": "main",
            "image": "main:1",
            "securityContext": {"privileged": true},
            "livenessProbe": {"httpGet": {"port": 80}},
        }],
    });
    let manifest = json!({
        "apiVersion": "batch/v1",
        "kind": "CronJob",
        "metadata": {"name": "report"},
        "spec": {"schedule": "@daily", "jobTemplate": {"spec": {"template": {"spec": pod}}}},
    });
    let decode = |document| admit::decode(document, Validation::Strict).unwrap().object;
    let object = decode(manifest);
    let read = document(&object);
    let container = &read["spec"]["jobTemplate"]["spec"]["template"]["spec"]["containers"][0];
    assert_eq!(container["securityContext"], json!({"privileged": true}));
    assert_eq!(decode(read), object);
}
