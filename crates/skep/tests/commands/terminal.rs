//! Control characters in objects reach no terminal.

use serde_json::json;

use crate::harness::Cluster;

const TEXT: &str = "\x1b[31mred\r\u{9b}";

#[test]
fn control_characters_of_objects_are_escaped_for_people_and_kept_for_programs() {
    let cluster = Cluster::start();
    let container = json!({ "name": "main", "image": "web:1", "env": [{ "name": "A", "value": TEXT }] });
    let pod = json!({
        "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "p", "annotations": { "note": TEXT } },
        "spec": { "containers": [container] },
    });
    let event = json!({
        "apiVersion": "v1", "kind": "Event", "metadata": { "name": "e" }, "type": "Warning", "reason": "Note", "message": TEXT,
        "involvedObject": { "apiVersion": "v1", "kind": "Pod", "namespace": "default", "name": "p" },
    });
    cluster.write("all.json", &format!("{pod}{event}"));
    cluster.ok("create -f all.json");
    let invalid = json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": TEXT } });
    cluster.write("invalid.json", &invalid.to_string());
    for line in [
        "get events",
        "events",
        "describe pod p",
        "describe event e",
        "get pod p -o custom-columns=NOTE:.metadata.annotations.note",
        "create -f invalid.json",
    ] {
        let outcome = cluster.skep(line);
        let text = outcome.out + &outcome.err;
        assert!(text.contains("[31mred"), "{line}: {text}");
        assert!(!text.contains(['\x1b', '\r', '\u{9b}']), "{line}: {text:?}");
    }
    assert_eq!(
        cluster.ok("get pod p -o jsonpath={.metadata.annotations.note}"),
        TEXT
    );
}
