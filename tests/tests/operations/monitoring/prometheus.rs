//! Debian's Prometheus with the files of `examples/monitoring`.

use std::{fs, process::Command};

use serde_json::Value;
use skep_tests::{
    Background, Cluster, assert_contains, eventually, free_port, kubernetes::in_repository, manifest, words,
};

use super::{SOON, shop};

/// Each has an answer only if the figures are right. The joins are of the kind that Kubernetes' boards use.
const FACTS: [&str; 9] = [
    "sum(up) == 6",
    r#"shop_orders{namespace="default", app="web"} == 42"#,
    r#"sum(rate(container_cpu_usage_seconds_total{job="cadvisor", image!="", container="spin"}[10s])) > 0.01 < 0.06"#,
    r#"container_memory_working_set_bytes / on (namespace, pod, container) kube_pod_container_resource_limits{job="kube-state-metrics", resource="memory"} > 0.25 < 0.45"#,
    r#"rate(container_network_transmit_bytes_total{image!=""}[10s]) * on (namespace, pod) group_left kube_pod_owner{owner_kind="ReplicaSet"} > 0"#,
    r#"container_fs_usage_bytes{container="main"} / 2^20 >= 4 < 5"#,
    r#"kubelet_volume_stats_used_bytes{job="kubelet", persistentvolumeclaim="data"} / 2^20 >= 8 < 9"#,
    r#"apiserver_request_total{resource="configmaps", code="200"}"#,
    r#"ALERTS{alertname="SkepPodPending", pod="stuck"}"#,
];

struct Prometheus {
    _process: Background,
    address: String,
}

#[test]
fn prometheus_scrapes_a_server_and_answers_the_boards() {
    let agent = format!("127.0.0.1:{}", free_port());
    let cluster = shop(&["--metrics-listen", &agent]);
    cluster.apply(&manifest::pod(
        "stuck",
        "{name: main, image: unused}",
        "nodeSelector: {disk: absent}",
    ));
    let prometheus = Prometheus::start(&cluster);
    for query in FACTS.map(str::to_owned).into_iter().chain(board_queries()) {
        eventually(&query, SOON, || {
            prometheus.api("query", &query)["result"].get(0).map(drop)
        });
    }
    eventually("all rules are evaluated without an error", SOON, || {
        let answer = prometheus.api("rules", "");
        let mut rules = answer["groups"]
            .as_array()?
            .iter()
            .flat_map(|group| group["rules"].as_array().unwrap());
        rules.all(|rule| rule["health"] == "ok").then_some(())
    });

    let kubectl = cluster.tool("kubectl");
    let whole = kubectl.ok(&words("get --raw /metrics"));
    for family in [
        "skep_store_has_quorum 1",
        r#"skep_task_last_run_failed{task="pod-api"} 0"#,
        "kube_pod_info{",
        "machine_cpu_cores{",
        "kubelet_running_pods{",
    ] {
        assert_contains(&whole, family);
    }
    assert_contains(
        &kubectl.run(&words("get --raw /metrics --as stranger")).stderr,
        "Forbidden",
    );
    assert_contains(
        &curl(&[&format!("http://{agent}/metrics")]),
        r#"container="spin""#,
    );
}

impl Prometheus {
    fn start(cluster: &Cluster) -> Self {
        cluster.apply(&example("access.yaml"));
        let config = example("prometheus.yml")
            .replace("127.0.0.1:7443", cluster.address())
            .replace("15s", "2s");
        let ca = words(r"get configmap kube-root-ca.crt -o jsonpath={.data.ca\.crt}");
        for (name, text) in [
            ("prometheus.yml", config),
            ("alerts.yml", example("alerts.yml")),
            (
                "token",
                cluster.ok(&words("create token prometheus -n monitoring")),
            ),
            ("ca.crt", cluster.tool("kubectl").ok(&ca)),
        ] {
            fs::write(cluster.path(name), text).unwrap();
        }
        let address = format!("127.0.0.1:{}", free_port());
        let process = Command::new("prometheus")
            .args(words(
                "--config.file=prometheus.yml --storage.tsdb.path=tsdb --log.level=warn",
            ))
            .args(["--web.listen-address", &address])
            .current_dir(cluster.path(""))
            .spawn()
            .expect("prometheus is installed: run ./dev setup");
        Self {
            _process: Background(process),
            address,
        }
    }

    /// `null` while Prometheus starts.
    fn api(&self, path: &str, query: &str) -> Value {
        let url = format!("http://{}/api/v1/{path}", self.address);
        let answer = curl(&["--get", "--data-urlencode", &format!("query={query}"), &url]);
        serde_json::from_str::<Value>(&answer).unwrap_or_default()["data"].take()
    }
}

fn board_queries() -> Vec<String> {
    let boards = ["grafana-cluster.json", "grafana-workloads.json"].map(|name| {
        let text = example(name)
            .replace("$__rate_interval", "1m")
            .replace("$namespace", "default")
            .replace("$pod", ".+");
        serde_json::from_str::<Value>(&text).unwrap()
    });
    let panels = boards
        .iter()
        .flat_map(|board| board["panels"].as_array().unwrap());
    let targets = panels.flat_map(|panel| panel["targets"].as_array().unwrap());
    targets
        .map(|target| target["expr"].as_str().unwrap().to_owned())
        .collect()
}

fn example(name: &str) -> String {
    fs::read_to_string(in_repository("examples/monitoring").join(name)).unwrap()
}

fn curl(args: &[&str]) -> String {
    let output = Command::new("curl")
        .args(words("--silent --noproxy * --max-time 30"))
        .args(args)
        .output();
    String::from_utf8(output.unwrap().stdout).unwrap()
}
