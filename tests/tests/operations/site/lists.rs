//! The lists and dry runs that have entries only on a running node.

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

#[test]
fn a_dry_run_names_only_the_data_that_a_removal_erases() {
    let site = founded();
    site.ok(1, r#"mkdir shop; cd shop; cat >compose.yaml <<END
services:
  db: {image: $IMAGE, entrypoint: [sh, -c, 'touch /kept/a.row /erased/b.row; sleep 1d'], restart: always, stop_grace_period: 1s, volumes: ['kept:/kept', 'erased:/erased']}
  web: {image: $IMAGE, entrypoint: [sh, -c, 'touch /data/c.row; sleep 1d'], restart: always, stop_grace_period: 1s, volumes: ['./data:/data']}
volumes: {kept: {}, erased: {}}
END
skep stack deploy --wait
skep patch pv $(skep get pvc kept -n shop -o 'jsonpath={.spec.volumeName}') -p '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'"#);
    let await_rows = |rows: &str| {
        site.until(
            1,
            &format!("find /srv /var/lib -name '*.row' -printf '%f\\n' | sort -u | xargs | grep -x '{rows}'"),
        )
    };
    assert_eq!(
        site.ok(1, "skep stack rm shop --volumes --dry-run | grep 'with its data'"),
        "volume erased deleted with its data (dry run)\n"
    );
    await_rows("a.row b.row c.row");
    site.ok(1, "skep stack rm shop --volumes");
    await_rows("a.row c.row");
}
