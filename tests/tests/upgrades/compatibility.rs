//! Backward compatibility with releases: their data opens whole.
#![cfg(target_arch = "x86_64")]

use std::{
    collections::BTreeMap,
    fs,
    path::Path,
    process::{Command, Stdio},
    time::Duration,
};

use serde_json::Value;
use skep_tests::{
    Background, Clock, Host, Outcome, SLEEPER, eventually, manifest, preloadable, released,
    seconds_since_1970,
};
use tempfile::TempDir;

use crate::recorded::{lost, name_of, opened, unpack};

const SOON: Duration = Duration::from_secs(60);

/// Days on which the certificates in the data of the first release and of 1.0.0 are valid.
const DECEMBER_18_2026: i64 = 1_797_552_000;
const JANUARY_5_2027: i64 = 1_799_107_200;

#[test]
fn the_data_of_the_first_release_opens_whole() {
    assert!(objects_found_again("1", DECEMBER_18_2026) > 30);
}

#[test]
fn the_data_of_1_0_0_opens_whole() {
    assert_eq!(objects_found_again("1.0.0", JANUARY_5_2027), 75);
}

/// The agent has neither a network nor an engine, so all that it knows comes from its directory.
#[test]
fn an_agent_remembers_the_pods_of_1_0_0() {
    let dir = TempDir::new().expect("a directory");
    unpack("1.0.0", dir.path());
    let clock = Clock::new(dir.path().join("clock"));
    clock.set(JANUARY_5_2027 - seconds_since_1970());
    let mut agent = clock.command(Path::new("unshare"));
    agent
        .args(["--net", "--mount"])
        .arg(preloadable(&released::under_test()))
        .args(["agent", "--node-name", "released", "--pod-network", "engine"])
        .arg(format!("--docker-host=unix://{}/no-engine", dir.path().display()))
        .stdin(Stdio::null());
    for (flag, name) in [
        ("--data-dir", "data"),
        ("--kubelet-dir", "kubelet"),
        ("--pod-log-dir", "logs"),
    ] {
        agent.arg(flag).arg(dir.path().join(name));
    }
    let _agent = Background(agent.spawn().expect("util-linux is installed"));
    let pods = eventually("the agent lists its pods", SOON, || {
        let mut list = Command::new(released::under_test());
        list.args(["agent", "pods", "--data-dir"])
            .arg(dir.path().join("data"));
        let listed = Outcome::from(list.output().expect("skep is built")).stdout;
        (listed.matches(" 10.71.0.").count() == 7).then_some(listed)
    });
    let database = pods.lines().find(|line| line.contains("db-0"));
    assert!(database.is_some_and(|line| line.ends_with("10.71.0.5")), "{pods}");
}

/// Starts a server on a release's data, with its clock on this day. Every stored object has to be there with all of its fields.
fn objects_found_again(release: &str, day: i64) -> usize {
    let dir = TempDir::new().expect("a directory");
    unpack(release, dir.path());
    let clock = Clock::new(dir.path().join("clock"));
    clock.set(day - seconds_since_1970());
    let data = dir.path().join("data");
    let log = fs::File::create(dir.path().join("log")).expect("a log");
    let mut server = clock
        .command(&released::under_test())
        .args([
            "server",
            "--name",
            "a",
            "--listen",
            "127.0.0.1:0",
            "--advertise",
            "127.0.0.1:7445",
        ])
        .args(["--pod-cidr", "10.71.0.0/16", "--data-dir"])
        .arg(&data)
        .env("SKEP_CONFIG", dir.path().join("config"))
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(log)
        .spawn()
        .expect("skep is built");
    let socket = format!("unix://{}/skep.sock", data.display());
    let query = |args: &[&str]| {
        let mut command = clock.command(&released::under_test());
        command.args(["--server", &socket]).args(args);
        command.env("SKEP_CONFIG", dir.path().join("config"));
        command.output().expect("skep is built")
    };
    let ready = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
        eventually("the server answers", SOON, || {
            query(&["get", "nodes"]).status.success().then_some(())
        });
    }));
    let mut faults = Vec::new();
    let mut found = 0;
    let stored = fs::read(released::file(release, "objects-as-stored.json")).expect("what was stored");
    let stored: BTreeMap<String, Vec<Value>> = serde_json::from_slice(&stored).expect("lists");
    for (kind, objects) in stored.iter().filter(|_| ready.is_ok()) {
        let listed = query(&["get", kind, "-A", "-o", "json"]);
        let listed: Value = serde_json::from_slice(&listed.stdout).unwrap_or_default();
        let there: Vec<&Value> = listed["items"].as_array().into_iter().flatten().collect();
        for old in objects {
            let same = |new: &&&Value| name_of(new) == name_of(old);
            match there.iter().find(same) {
                Some(new) => {
                    found += 1;
                    lost(old, new, &format!("{kind} {}", name_of(old).1), &mut faults);
                }
                // Events expire.
                None if kind == "events" => {}
                None => faults.push(format!("{kind} {:?} is gone", name_of(old))),
            }
        }
    }
    server.kill().expect("it runs");
    server.wait().expect("its end");
    let log = fs::read_to_string(dir.path().join("log")).unwrap_or_default();
    assert!(ready.is_ok() && faults.is_empty(), "{faults:#?}\n{log}");
    found
}

#[test]
fn workloads_of_format_3_open_whole_and_do_not_roll() {
    opened(3);
}

/// The node has another name than the one that wrote the volumes.
#[test]
fn volumes_of_format_4_open_with_their_data() {
    let cluster = opened(4);
    for claim in ["folder", "loop"] {
        cluster.ok(&["volume", "lost", claim, "--now-on", cluster.node()]);
    }
    cluster.apply("{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: copy}, spec: {accessModes: [ReadWriteOnce],
        resources: {requests: {storage: 1Gi}}, dataSource: {kind: VolumeSnapshot, name: monday}}}");
    for claim in ["folder", "loop", "copy"] {
        let container =
            format!("{{name: main, image: '{SLEEPER}', volumeMounts: [{{name: data, mountPath: /data}}]}}");
        cluster.apply(&manifest::pod(
            claim,
            &container,
            &format!("volumes: [{{name: data, persistentVolumeClaim: {{claimName: {claim}}}}}]"),
        ));
        cluster.ok(&[
            "wait",
            "--for=condition=Ready",
            &format!("pod/{claim}"),
            "--timeout=120s",
        ]);
        assert_eq!(cluster.ok(&["exec", claim, "--", "cat", "/data/word"]), "kept\n");
    }
}

#[test]
fn roles_and_custom_objects_of_format_5_open_whole() {
    let cluster = opened(5);
    assert_eq!(
        cluster.ok(&["auth", "can-i", "list", "pods", "--as=reader"]),
        "yes\n"
    );
    let managers = [
        "get",
        "promo/spring",
        "--show-managed-fields",
        "-o",
        "jsonpath={..manager}",
    ];
    assert_eq!(cluster.ok(&managers), "shop");
}

#[test]
fn images_sealing_keys_and_bundles_of_format_6_open_whole() {
    let cluster = opened(6);
    let pull = ["pull", "127.0.0.1:7450/registry.internal/word:1"];
    eventually("the stored image is served", SOON, || {
        cluster.engine.docker(&pull).status.success().then_some(())
    });

    cluster.ok(&["delete", "sealedsecret/db", "--cascade=foreground"]);
    let [bundle, key] =
        ["word.bundle", "bundle.pub"].map(|name| released::file(6, name).display().to_string());
    cluster.ok(&["bundle", "install", &bundle, "--key", &key]);
    eventually("the secret is unsealed", SOON, || {
        let password = cluster.skep(&["get", "secret/db", "-o", "jsonpath={.data.password}"]);
        (password.stdout == "a2VwdA==").then_some(())
    });
}

#[test]
fn revisions_of_format_7_open_whole_and_the_next_apply_rolls_nothing() {
    let cluster = opened(7);
    let data = cluster.object("controllerrevision/shop-1")["data"].take();
    assert_eq!(data, serde_json::json!({ "size": 3, "none": null }));

    let kinds = "replicasets,controllerrevisions,pods";
    let uids = || cluster.ok(&["get", kinds, "-o", "jsonpath={.items[*].metadata.uid}"]);
    let before = uids();
    let manifest = released::file(7, "stated.yaml").display().to_string();
    for how in [&["apply"][..], &["apply", "--server-side"]] {
        cluster.ok(&[how, &["-f", &manifest]].concat());
        for workload in ["deployment/stated", "statefulset/stated"] {
            let seen = cluster.watch(workload, "its controller has seen it", SOON, |object| {
                (object["status"]["observedGeneration"] == object["metadata"]["generation"]).then_some(object)
            });
            assert_eq!(seen["spec"]["template"]["spec"]["shareProcessNamespace"], false);
        }
        assert_eq!(uids(), before);
    }
}

#[test]
fn controllers_rules_and_policies_of_format_8_open_whole() {
    let cluster = opened(8);
    for (document, refusal) in [
        (
            "{apiVersion: v1, kind: ConfigMap, metadata: {name: closed}}",
            "this name is closed",
        ),
        (
            "{apiVersion: example.com/v1, kind: Range, metadata: {name: b}, spec: {from: 2, to: 1}}",
            "ends before it begins",
        ),
    ] {
        let path = cluster.path("refused.yaml");
        fs::write(&path, document).expect("the directory takes files");
        let output = cluster
            .skep(&["create", "-f", &path.display().to_string()])
            .stderr;
        assert!(output.contains(refusal), "{output}");
    }
}

#[test]
fn status_fields_of_clients_of_format_9_open_whole() {
    let cluster = opened(9);
    let conditions = cluster.object("crd/ranges.example.com")["status"]["conditions"].take();
    assert_eq!(conditions[2]["message"], "by hand");
    let uncounted = cluster.object("job/managed")["status"]["uncountedTerminatedPods"].take();
    assert_eq!(uncounted["failed"][0], "a");
}

#[test]
fn routes_of_format_10_open_without_their_definitions() {
    let cluster = opened(10);
    assert_eq!(
        cluster.object("httproute/shop")["spec"]["hostnames"][0],
        "shop.test"
    );
    assert!(!cluster.ok(&["get", "crd"]).contains("gateway"));
}

#[test]
fn shared_addresses_and_solvers_of_format_11_open_whole() {
    let cluster = opened(11);
    let services = cluster.ok(&["get", "services", "-n", "metallb-system"]);
    assert_eq!(services.matches("192.0.2.9").count(), 2, "{services}");
    assert_eq!(
        cluster.object("addresspool/office")["spec"]["serviceAllocation"]["namespaces"][0],
        "metallb-system"
    );
    let solver = &cluster.object("clusterissuer/wildcards")["spec"]["acme"]["solvers"][0];
    assert_eq!(solver["dns01"]["rfc2136"]["nameserver"], "ns.invalid");
}

#[test]
fn an_export_and_a_site_of_format_13_open_whole_with_the_queue() {
    let cluster = opened(13);
    assert_eq!(
        cluster.object("application/shop")["spec"]["source"]["site"],
        "north"
    );
    cluster.watch(
        "telemetryexport/office",
        "the stored events wait for the receiver",
        SOON,
        |export| {
            let is_queued = |one: &Value| one["signal"] == "Events" && one["state"] == "Queued";
            export["status"]["deliveries"]
                .as_array()?
                .iter()
                .any(is_queued)
                .then_some(())
        },
    );
}

#[test]
fn a_replicated_volume_and_a_backup_schedule_of_format_14_keep_their_records() {
    let cluster = opened(14);
    assert!(
        cluster
            .ok(&["get", "backupschedules"])
            .contains("has no Secret backup")
    );
    let record = cluster.object("pv")["items"][0]["status"]["replication"].take();
    assert_eq!(
        (&record["primary"], &record["copies"][1]["state"]),
        (&"b".into(), &"Outdated".into())
    );
}

#[test]
fn a_snapshot_of_format_15_keeps_its_content() {
    let status = opened(15).object("volumesnapshot/imported")["status"].take();
    assert_eq!(status["boundVolumeSnapshotContentName"], "imported");
}

#[test]
fn a_backup_schedule_of_format_16_keeps_its_days() {
    assert_eq!(
        opened(16).object("backupschedule/nightly")["spec"]["fullEveryDays"],
        7
    );
}

#[test]
fn a_backup_schedule_of_format_17_keeps_its_paths() {
    let spec = opened(17).object("backupschedule/nightly")["spec"].take();
    assert_eq!(
        [&spec["hostPaths"][0], &spec["excludePaths"][0]],
        ["/srv", "/srv/media"]
    );
}

/// The node is not ready, so its unused block is not taken back.
#[test]
fn a_node_of_format_18_keeps_its_blocks_and_its_engine() {
    let node = opened(18).object("node/large");
    assert_eq!(node["spec"]["additionalPodCIDRs"][0], "10.244.255.0/24");
    let hint = "crun would start containers faster: install it, and run `skep install` with --crun";
    assert_eq!(
        node["status"]["engine"],
        serde_json::json!({"runtime": "runc", "sharesShims": true, "hints": [hint]})
    );
}

#[test]
fn a_password_and_the_files_of_a_stack_of_format_19_still_open() {
    let cluster = opened(19);
    let post = |path: &str, body: &str| {
        let mut curl = Command::new("curl");
        curl.args(["-s", "--noproxy", "*", "--json", body, "--unix-socket"])
            .arg(cluster.path("data/skep.sock"));
        let answer = curl
            .arg(format!("http://skep/dashboard/api/{path}"))
            .output()
            .expect("curl is installed");
        serde_json::from_slice::<Value>(&answer.stdout).expect("JSON")
    };
    let session = post(
        "session/password",
        r#"{"user": "keeper", "password": "bees keep their honey"}"#,
    );
    assert!(session["token"].is_string(), "{session}");
    let source = post(
        "operations/query",
        r#"{"source": {"namespace": "hive", "name": "hive"}}"#,
    );
    assert!(
        source["texts"][0]["text"].to_string().contains("# The hive"),
        "{source}"
    );
}

#[test]
fn an_application_of_format_12_goes_back_to_its_stored_release() {
    let cluster = opened(12);
    let value = || cluster.object("configmap/about")["data"].take();
    assert_eq!(value(), serde_json::json!({"site": "north", "version": "2"}));
    cluster.ok(&["app", "diff", "plant"]);
    cluster.ok(&["app", "rollback", "plant"]);
    assert_eq!(value(), serde_json::json!({"site": "north", "version": "1"}));
    assert_eq!(
        cluster.object("application/pulled")["spec"]["source"]["git"]["version"],
        "1.x"
    );
}

#[test]
fn a_mutating_policy_and_restart_rules_of_format_20_still_hold() {
    let cluster = opened(20);
    cluster.ok(&["create", "configmap", "marked"]);
    assert_eq!(cluster.object("configmap/marked")["data"]["by"], "policy");
    let container = cluster.object("podtemplate/retrying")["template"]["spec"]["containers"][0].take();
    assert_eq!(container["restartPolicyRules"][0]["exitCodes"]["values"][0], 42);
    assert_eq!(
        cluster.object("volumeattributesclass/fast")["parameters"]["iops"],
        "3000"
    );
    assert_eq!(
        cluster.object("resourceclaim/camera")["spec"]["devices"]["requests"][0]["exactly"]["deviceClassName"],
        "cameras"
    );
}

#[test]
fn the_chart_and_dependencies_of_an_application_of_format_21_are_kept() {
    let source = opened(21).object("application/cache")["spec"]["source"].take();
    assert_eq!(source["chart"]["version"], "1.x");
    assert_eq!(
        source["helm"]["values"],
        serde_json::json!({"replicas": 2, "limits": null})
    );
    assert_eq!(source["dependsOn"][0]["name"], "pulled");
}

#[test]
fn a_device_and_a_generated_password_of_format_22_reach_a_new_pod() {
    let cluster = opened(22);
    let password = cluster.object("secret/session-key")["data"].take();
    let container = format!(
        "{{name: main, image: '{SLEEPER}', envFrom: [{{secretRef: {{name: session-key}}}}], resources: {{limits: {{device.skep.io/sensor: 1}}}}}}"
    );
    cluster.apply(&manifest::pod("reader", &container, ""));
    cluster.ok(&["wait", "--for=condition=Ready", "pod/reader", "--timeout=120s"]);
    cluster.ok(&[
        "exec",
        "reader",
        "--",
        "sh",
        "-c",
        "[ -c /dev/sensor ] && [ -n \"$password\" ]",
    ]);
    assert_eq!(cluster.object("secret/session-key")["data"], password);
}
