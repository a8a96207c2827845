//! Horizontal pod autoscalers on one machine.

use std::{
    fs,
    io::{BufRead, BufReader, Write},
    net::TcpListener,
    thread,
};

use skep_tests::{Cluster, Engine, SLEEPER, WEB_V1, eventually, manifest, words};

use super::SOON;

/// Serves `/cgi-bin/work`, which counts to 20,000.
const BUSY: &str = r##"busybox mkdir /www/cgi-bin; cd /www/cgi-bin; echo "#!/bin/sh" >work; echo "echo; while [ \$((i+=1)) -lt 20000 ]; do :; done" >>work; busybox chmod +x work; exec /start"##;

/// A stand-in for Prometheus that answers the query for `jobs` with 30, given the right header.
fn prometheus() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let head: String = BufReader::new(&stream)
                .lines()
                .map_while(Result::ok)
                .take_while(|line| !line.is_empty())
                .collect();
            if head.starts_with("GET /api/v1/query?query=jobs%7B%7D ") && head.contains("Bearer sesame") {
                let body = r#"{"data": {"resultType": "scalar", "result": [0, "30"]}}"#;
                write!(stream, "HTTP/1.0 200 OK\r\n\r\n{body}").ok();
            }
        }
    });
    url
}

fn start() -> Cluster {
    let mut cluster = Cluster::prepare(Engine::shared());
    let config = cluster.path("autoscaling.yaml");
    let header = cluster.path("header");
    fs::write(&header, "Bearer sesame\n").unwrap();
    fs::write(
        &config,
        format!(
            "metricSources: {{prometheus: {{prometheus: '{}', namespaces: \
        [default], authorizationFile: {}}}}}",
            prometheus(),
            header.display()
        ),
    )
    .unwrap();
    cluster.set_args(&[
        "--metrics-interval=2s",
        "--autoscaling-config",
        config.to_str().unwrap(),
    ]);
    cluster.up_and_wait();
    cluster
}

/// Deploys workers with one pod for ten jobs.
fn workers(cluster: &Cluster, name: &str, source: &str) {
    cluster.apply(&manifest::sleepers(name, 1));
    cluster.apply(&format!(
        "apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {{name: {name}, annotations: {{skep.io/metrics: '{source}'}}}}
spec:
  scaleTargetRef: {{apiVersion: apps/v1, kind: Deployment, name: {name}}}
  minReplicas: 0
  maxReplicas: 5
  behavior: {{scaleDown: {{stabilizationWindowSeconds: 0}}}}
  metrics: [{{type: External, external: {{metric: {{name: jobs}}, target: {{type: AverageValue, averageValue: 10}}}}}}]"
    ));
}

fn wait_for_size(cluster: &Cluster, name: &str, replicas: u64) {
    cluster.watch(
        &format!("deployment/{name}"),
        &format!("{name} has {replicas} ready pods"),
        SOON,
        |deployment| {
            (deployment["spec"]["replicas"] == replicas
                && deployment["status"]["readyReplicas"].as_u64().unwrap_or(0) == replicas)
                .then_some(())
        },
    );
}

fn wait_for_explanation(cluster: &Cluster, name: &str, text: &str) {
    eventually(text, SOON, || {
        cluster
            .ok(&["describe", "hpa", name])
            .contains(text)
            .then_some(())
    });
}

fn busy_program_grows_to_twelve_and_back(cluster: &Cluster) {
    let container = format!(
        "{{name: main, image: '{WEB_V1}', command: [sh, -c, '{BUSY}'], resources: {{requests: {{cpu: 10m, memory: 64Mi}}}}}}"
    );
    let busy = manifest::deployment("busy", 3, &container, "");
    cluster.apply(&busy);
    cluster.ok(&["expose", "deployment/busy", "--port=8080"]);
    cluster.ok(&words(
        "autoscale deployment/busy --min=3 --max=12 --cpu=70% --memory=80%",
    ));
    let client = format!(
        "{{name: main, image: '{SLEEPER}', command: [sh, -c, 'trap exit TERM; while :; do wget -qO- \
            http://busy:8080/cgi-bin/work; sleep 0.05; done']}}"
    );
    cluster.apply(&manifest::pod("client", &client, ""));
    wait_for_size(cluster, "busy", 12);
    cluster.apply(&busy);
    assert_eq!(
        cluster.object("deployment/busy")["spec"]["replicas"],
        12,
        "the manifest's replicas are only the initial size"
    );

    cluster.ok(&["delete", "pod/client"]);
    cluster.ok(&[
        "patch",
        "hpa/busy",
        "-p",
        r#"{"spec": {"behavior": {"scaleDown": {"stabilizationWindowSeconds": 0}}}}"#,
    ]);
    wait_for_size(cluster, "busy", 3);
    wait_for_explanation(cluster, "busy", "the minimum of 3 applies");
}

fn workers_follow_their_queue_to_zero_and_back(cluster: &Cluster) {
    cluster.apply(&manifest::web("queue", 1, ""));
    cluster.ok(&["expose", "deployment/queue", "--port=8080"]);
    wait_for_size(cluster, "queue", 1);
    workers(
        cluster,
        "workers",
        "jobs: {service: queue, path: /stats, field: waiting}",
    );
    wait_for_explanation(
        cluster,
        "workers",
        "The size stays as it is: jobs is unknown: the answer has status 404",
    );
    for (waiting, replicas) in [(0, 0), (15, 2)] {
        cluster.ok(&[
            "exec",
            "deployment/queue",
            "--",
            "sh",
            "-c",
            &format!(r#"echo '{{"waiting": {waiting}}}' >/www/stats"#),
        ]);
        wait_for_size(cluster, "workers", replicas);
    }
}

/// The stories share a cluster, as each mostly waits for the next interval.
#[test]
fn workloads_follow_cpu_a_queue_and_a_configured_source() {
    let cluster = start();
    thread::scope(|scope| {
        scope.spawn(|| busy_program_grows_to_twelve_and_back(&cluster));
        scope.spawn(|| workers_follow_their_queue_to_zero_and_back(&cluster));
        workers(&cluster, "queried", "{}");
        wait_for_size(&cluster, "queried", 3);
    });
}
