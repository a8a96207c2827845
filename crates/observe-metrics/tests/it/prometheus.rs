//! The text format, and service discovery.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use serde_json::json;
use skep_api::{BackupSchedule, EndpointSlice, PersistentVolume, ResourceQuota};
use skep_observe_metrics::{
    Received,
    prometheus::{self, Exposition, Labels, NodeReading, Requests},
};
use skep_test_kit::{at, cron_job, daemon_set, deployment, job, pod, service, stateful_set};

use crate::{object, report, state, usage};

fn text(write: impl FnOnce(&mut Exposition<'_>)) -> String {
    let mut bytes = Vec::new();
    let mut out = Exposition::new(&mut bytes);
    write(&mut out);
    out.finish().unwrap();
    String::from_utf8(bytes).unwrap()
}

fn assert_lines(text: &str, lines: &[&str]) {
    for line in lines {
        assert!(
            text.lines().any(|found| found == *line),
            "no line {line} in\n{text}"
        );
    }
}

#[test]
fn label_values_stay_text_and_empty_families_are_left_out() {
    let text = text(|out| {
        out.group(
            "x",
            [(Labels::new(&[("a", "\"} 1\n\\")]), 1), (Labels::default(), 2)],
        )
        .value("total", "Help.", |number| number)
        .value("unknown", "Help.", |_| None::<f64>);
    });
    assert_eq!(
        text,
        "# HELP x_total Help.\n# TYPE x_total counter\nx_total{a=\"\\\"} 1\\n\\\\\"} 1\nx_total 2\n"
    );
}

#[test]
fn copies_and_backups_can_be_alerted_on() {
    let copies = json!([{"node": "a", "state": "Current"}, {"node": "b"}]);
    let state = state([
        object::<PersistentVolume>(
            "v",
            json!({"status": {"replication": {"primary": "a", "copies": copies}}}),
        ),
        object::<BackupSchedule>("nightly", json!({"status": {"lastAttempt": {"error": "full"}}})),
    ]);
    assert_lines(
        &text(|out| prometheus::kube_state(out, &state)),
        &[
            r#"skep_volume_copy_primary{persistentvolume="v",node="a"} 1"#,
            r#"skep_volume_copy_current{persistentvolume="v",node="b"} 0"#,
            r#"skep_backup_last_success_timestamp_seconds{schedule="nightly"} 0"#,
            r#"skep_backup_failing{schedule="nightly"} 1"#,
        ],
    );
}

#[test]
fn objects_have_the_names_of_kube_state_metrics_and_no_series_twice() {
    let state = state([
        pod("web")
            .uid("u")
            .node("a")
            .cpu("250m")
            .sidecar("proxy", "1")
            .waiting("ErrImagePull", "")
            .object(),
        deployment("web", 3).object(),
        stateful_set("db", 2).object(),
        daemon_set("logs").object(),
        job("once").object(),
        cron_job("nightly", "0 0 * * *").object(),
        object::<ResourceQuota>("q", json!({ "status": { "hard": { "pods": "5" } } })),
    ]);
    let text = text(|out| prometheus::kube_state(out, &state));
    assert_lines(
        &text,
        &[
            r#"kube_node_status_condition{node="a",condition="Ready",status="true"} 1"#,
            r#"kube_node_status_allocatable{node="a",resource="ephemeral_storage",unit="byte"} 107374182400"#,
            r#"kube_pod_container_resource_requests{namespace="default",pod="web",uid="u",container="main",node="a",resource="cpu",unit="core"} 0.25"#,
            r#"kube_pod_container_status_waiting_reason{namespace="default",pod="web",uid="u",container="main",reason="ErrImagePull"} 1"#,
            r#"kube_deployment_spec_replicas{namespace="default",deployment="web"} 3"#,
            r#"kube_statefulset_replicas{namespace="default",statefulset="db"} 2"#,
            r#"kube_job_status_active{namespace="default",job_name="once"} 0"#,
            r#"kube_resourcequota{namespace="default",resourcequota="q",resource="pods",type="hard"} 5"#,
        ],
    );
    let series: BTreeSet<_> = text
        .lines()
        .map(|line| line.rsplit_once(' ').unwrap().0)
        .collect();
    assert_eq!(series.len(), text.lines().count());
}

#[test]
fn samples_carry_the_time_of_the_reading_unless_the_nodes_clock_is_wrong() {
    let web = pod("web").uid("u").build();
    let series = r#"container_memory_working_set_bytes{node="a",namespace="default",pod="web",container="main",image="busybox:1",id="/podu/main"}"#;
    for (received, stamped) in [(at(1), at(0)), (at(3600), at(3600))] {
        let received = Received {
            at: received,
            report: Arc::new(report(&[(&web, usage(1, 1))])),
        };
        let text =
            text(|out| prometheus::cadvisor(out, &[NodeReading::new("a", &received, [&web].into_iter())]));
        assert_lines(&text, &[&format!("{series} 1048576 {}", stamped.as_millis())]);
    }
}

#[test]
fn requests_are_counted_in_a_bounded_number_of_series() {
    let requests = Requests::default();
    for resource in 0..1003 {
        requests.observe("create", &format!("r{resource}"), 201, Duration::from_millis(3));
    }
    assert_lines(
        &text(|out| requests.write(out)),
        &[
            r#"apiserver_request_total{verb="POST",resource="r0",code="201"} 1"#,
            r#"apiserver_request_duration_seconds_bucket{le="0.001"} 0"#,
            r#"apiserver_request_duration_seconds_bucket{le="+Inf"} 3"#,
        ],
    );
}

#[test]
fn annotations_choose_targets_ports_and_paths() {
    let plain = |name, ip| {
        pod(name)
            .node("a")
            .port("http", 80)
            .port("metrics", 90)
            .running()
            .ip(ip)
    };
    let scraped = |name, ip| plain(name, ip).annotation("prometheus.io/scrape", "true");
    let slice = json!({
        "metadata": { "labels": { "kubernetes.io/service-name": "db" } },
        "endpoints": [{ "addresses": ["10.0.0.9"] }],
        "ports": [{ "port": 5432 }],
    });
    let state = state([
        scraped("all", "10.0.0.1")
            .annotation("prometheus.io/path", "/stats")
            .object(),
        scraped("named", "10.0.0.2")
            .annotation("prometheus.io/port", "metrics")
            .object(),
        scraped("wrong", "10.0.0.3")
            .annotation("prometheus.io/port", "70000")
            .object(),
        scraped("done", "10.0.0.4").succeeded().object(),
        plain("plain", "10.0.0.5").object(),
        service("db")
            .annotation("prometheus.io/scrape", "true")
            .annotation("prometheus.io/port", "9187")
            .object(),
        object::<EndpointSlice>("db-1", slice),
    ]);
    let groups = prometheus::targets(&state);
    let targets: Vec<_> = groups.iter().map(|group| &group["targets"]).collect();
    assert_eq!(
        json!(targets),
        json!([["10.0.0.1:80", "10.0.0.1:90"], ["10.0.0.2:90"], ["10.0.0.9:9187"]])
    );
    assert_eq!(
        groups[0]["labels"],
        json!({ "__metrics_path__": "/stats", "namespace": "default", "pod": "all", "node": "a" })
    );
    assert_eq!(groups[2]["labels"]["service"], "db");
}
