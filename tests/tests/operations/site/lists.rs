//! The lists for scripts that have entries only on a running node.

use serde_json::{Value, json};

use super::{
    apps::{Flavour, Release},
    founded, schedule,
};

#[test]
fn lists_in_json_describe_the_running_site() {
    let site = founded();
    site.ok(1, &Flavour::StackPath.install("shop", Release::default()));
    site.ok(1, &Flavour::Manifest.install("claim", Release::default()));
    site.ok(
        1,
        &(schedule("") + "skep backup now nightly; skep image push $IMAGE"),
    );
    site.until(1, "skep top nodes | grep '[0-9]Mi'");
    for (list, key, expected) in [
        ("node ls", "ready", json!(true)),
        ("top nodes", "name", json!("m1")),
        ("stack ps shop", "restarts", json!(0)),
        ("agent pods", "readyContainers", json!(1)),
        ("volume usage -n claim", "sizeBytes", json!(1 << 30)),
        ("backup ls nightly", "state", json!("good")),
        ("image ls", "inUse", json!(true)),
    ] {
        let entries: Value = serde_json::from_str(&site.ok(1, &format!("skep {list} -o json"))).unwrap();
        assert_eq!(entries[0][key], expected, "{list}: {entries}");
    }
}
