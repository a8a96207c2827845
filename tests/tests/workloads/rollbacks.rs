//! Supervised rollouts on a real engine: bad versions are rolled back without a person, and the examples of `docs/workloads/rollouts.md` do
//! what they show.

use std::{fs, net::TcpListener, thread, time::Duration};

use serde_json::{Value, json};
use skep_tests::{Cluster, WEB_V1, eventually, manifest, words};

const MANUAL: &str = include_str!("../../../docs/workloads/rollouts.md");

/// An image in a registry of the test's own, which hangs up on every client.
fn missing_image() -> String {
    let registry = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let image = format!("{}/web:missing", registry.local_addr().expect("its address"));
    thread::spawn(move || registry.incoming().for_each(drop));
    image
}

/// Runs the examples before the manual's first heading, and those of these sections.
fn follow_manual(cluster: &Cluster, titles: &[&str]) {
    let manual = MANUAL
        .replace("registry.internal/web:missing", &missing_image())
        .replace("registry.internal/", "skep-test/")
        .replace("30s", "1s");
    for title in ["# Rollouts"].iter().chain(titles) {
        let section = manual.split("\n## ").find(|section| section.starts_with(title));
        for block in section.expect("the manual has the section").split("```") {
            if let Some((name, text)) = block
                .strip_prefix("yaml\n# ")
                .and_then(|file| file.split_once('\n'))
            {
                fs::write(cluster.path(name), text).expect("the directory takes files");
            } else if let Some(session) = block.strip_prefix("console") {
                session
                    .split("\n$ skep ")
                    .skip(1)
                    .for_each(|example| run_example(cluster, example));
            }
        }
    }
}

/// Runs the first line, and looks for the others in the output. The command has to fail exactly if an error is shown.
fn run_example(cluster: &Cluster, example: &str) {
    let (line, shown) = example.split_once('\n').unwrap_or((example, ""));
    let mut args: Vec<&str> = line.split(' ').map(|word| word.trim_matches('\'')).collect();
    args.extend(line.starts_with("rollout status").then_some("--timeout=3m"));
    let output = eventually(line, Duration::from_secs(60), || {
        let output = cluster
            .command(&args)
            .current_dir(cluster.path(""))
            .output()
            .expect("skep is built");
        // A Service refuses connections until its first endpoints have reached the node.
        (output.status.success() || !line.contains("wget")).then_some(output)
    });
    let text = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    println!("$ skep {line}\n{text}");
    assert_eq!(
        output.status.success(),
        !shown.starts_with("error:"),
        "skep {line}"
    );
    for pattern in shown.lines() {
        let fits = |line: &str| {
            pattern
                .split('…')
                .try_fold(line, |rest, part| Some(rest.split_once(part)?.1))
                .is_some()
        };
        assert!(text.lines().any(fits), "skep {line} does not print {pattern}");
    }
}

#[test]
fn the_manual_s_rollback_and_changed_configuration() {
    follow_manual(
        &Cluster::start(),
        &["Automatic rollback", "Applying again", "Changed configuration"],
    );
}

#[test]
fn the_manual_s_canary_and_a_check_of_a_closed_port() {
    let cluster = Cluster::start();
    follow_manual(&cluster, &["Canary"]);
    cluster.ok(&[
        "annotate",
        "--overwrite",
        "deployment/web",
        "skep.io/canary=[{pods: 1}, {http: {port: 81}}]",
    ]);
    cluster.ok(&["rollout", "restart", "deployment/web"]);
    run_example(
        &cluster,
        "rollout status deployment/web\nerror: …rolled back…(http: /)…refused",
    );
}

#[test]
fn the_manual_s_blue_green() {
    follow_manual(&Cluster::start(), &["Blue/green"]);
}

#[test]
fn the_manual_s_checks() {
    let cluster = Cluster::start();
    let answer = json!({ "status": "success", "data": { "resultType": "vector", "result": [{ "value": [1, "0.25"] }] } });
    let script = format!("busybox mkdir -p /www/api/v1; echo '{answer}' >/www/api/v1/query; exec /start");
    let container = json!({ "name": "main", "image": WEB_V1, "command": ["sh", "-c", script] });
    cluster.apply(&manifest::deployment("prometheus", 1, &container.to_string(), ""));
    cluster.ok(&words(
        "expose deployment/prometheus --port=9090 --target-port=8080",
    ));
    follow_manual(&cluster, &["Checks"]);
}

/// Rolls out a good version of a workload, and then one with these settings and fields of its container.
fn is_rolled_back(cluster: &Cluster, kind: &str, settings: &Value, container: &Value, reason: &str) {
    let name = kind.to_lowercase();
    let target = format!("{name}/{name}");
    let manifest = json!({
        "apiVersion": "apps/v1", "kind": kind, "metadata": { "name": name },
        "spec": {
            "selector": { "matchLabels": { "app": name } },
            "template": { "spec": { "containers": [{ "name": "main", "image": WEB_V1 }] } },
        },
    });
    cluster.apply(&manifest.to_string());
    run_example(cluster, &format!("rollout status {target}"));
    let good = cluster.object(&target)["spec"].take();
    let mut patch = json!({ "metadata": { "annotations": settings }, "spec": { "template": { "spec": { "containers": [container] } } } });
    patch["metadata"]["annotations"]["skep.io/auto-rollback"] = "true".into();
    cluster.ok(&["patch", &target, "-p", &patch.to_string()]);
    cluster.ok(&[
        "wait",
        &target,
        r"--for=jsonpath={.metadata.annotations.skep\.io/rolled-back}",
        "--timeout=3m",
    ]);
    // The good version has proved itself, and may take its time on a busy machine.
    cluster.ok(&[
        "annotate",
        "--overwrite",
        &target,
        "skep.io/min-healthy-time=0s",
        "skep.io/progress-deadline-",
    ]);
    cluster.ok(&[
        "wait",
        &target,
        "--for=jsonpath={.status.rollout.phase}=Complete",
        "--timeout=3m",
    ]);
    run_example(
        cluster,
        &format!("rollout status {target}\nerror: …was rolled back…{reason}"),
    );
    run_example(
        cluster,
        &format!("tree {target} --events\n{target}…1/1 ready\nWarning…RolledBack"),
    );
    assert_eq!(cluster.object(&target)["spec"], good);
}

#[test]
fn a_bad_image_a_crash_loop_and_a_readiness_that_never_comes_are_rolled_back() {
    let cluster = &Cluster::start();
    let cases = [
        (
            "DaemonSet",
            json!({}),
            json!({ "name": "main", "image": missing_image() }),
            "ImagePullBackOff",
        ),
        // Without a probe, it is ready between its crashes.
        (
            "Deployment",
            json!({ "skep.io/min-healthy-time": "2m" }),
            json!({ "name": "main", "command": ["sh", "-c", "sleep 1; exit 3"] }),
            "CrashLoopBackOff…exit code 3",
        ),
        (
            "StatefulSet",
            json!({ "skep.io/progress-deadline": "8s" }),
            json!({ "name": "main", "readinessProbe": { "exec": { "command": ["false"] } } }),
            "no progress for 8s",
        ),
    ];
    thread::scope(|scope| {
        for (kind, settings, container, reason) in &cases {
            scope.spawn(move || is_rolled_back(cluster, kind, settings, container, reason));
        }
    });
}
