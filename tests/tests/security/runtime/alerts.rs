//! Each rule fires for a real container, and its alert reaches the events, the audit log and a webhook.

use std::{
    io::{BufRead, BufReader, Read, Write},
    net::TcpListener,
    process::{Command, Stdio},
    sync::mpsc,
    thread,
};

use serde_json::{Value, json};
use skep_tests::{Cluster, Outcome, WEB_V1, WEB_V2, eventually, manifest};

use super::{SOON, assert_prints, audited, pod, run, shows, start};

/// The "outside" address is on the pod's own loopback interface, so no packet leaves the pod.
const MISBEHAVE: &str = "busybox ip address add 192.0.2.1/32 dev lo; busybox cp /bin/busybox /tmp/httpd; \
    /tmp/httpd -p 4444 -h /www; sleep 3600 | busybox nc 192.0.2.1 4444";

fn policy(spec: &str) -> String {
    format!("apiVersion: skep.io/v1\nkind: AlertPolicy\nmetadata: {{name: all}}\nspec: {{{spec}}}")
}

fn falco(cluster: &Cluster, lines: &str) -> Outcome {
    cluster.skep_with_input(
        &[
            "agent",
            "falco",
            "--data-dir",
            cluster.path("data/agent").to_str().unwrap(),
        ],
        lines,
    )
}

fn falco_line(container: &str) -> String {
    json!({ "rule": "Sensitive read", "priority": "Warning", "output": "file=/etc/shadow",
            "output_fields": { "container.id": container, "proc.name": "cat" } })
    .to_string()
}

fn container_id(cluster: &Cluster, pod: &str) -> String {
    run(cluster, "wait --for=condition=Ready pods --all --timeout=120s");
    let containers = cluster.running_containers();
    containers.iter().find(|line| line.contains(pod)).unwrap()[..12].to_owned()
}

/// The URL of a webhook that fails its first request, and the heads and bodies of the later ones.
fn webhook() -> (String, mpsc::Receiver<(String, Value)>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/hook", listener.local_addr().unwrap());
    let (sender, requests) = mpsc::channel();
    thread::spawn(move || {
        for (index, stream) in listener.incoming().enumerate() {
            let mut stream = BufReader::new(stream.unwrap());
            let mut head = String::new();
            while stream.read_line(&mut head).unwrap() > 2 {}
            let length = head
                .lines()
                .find_map(|line| line.strip_prefix("content-length: "));
            let body = serde_json::from_reader((&mut stream).take(length.unwrap().parse().unwrap())).unwrap();
            let status = if index == 0 { 503 } else { 200 };
            write!(
                stream.get_mut(),
                "HTTP/1.1 {status} \r\ncontent-length: 0\r\n\r\n"
            )
            .unwrap();
            if index > 0 && sender.send((head, body)).is_err() {
                return;
            }
        }
    });
    (url, requests)
}

#[test]
fn every_rule_fires_and_ordinary_or_exempt_pods_stay_quiet() {
    let cluster = &start();
    cluster.apply(&policy(&format!(
        "exceptions: [{{images: ['{WEB_V2}'], rules: [NewPort]}}]"
    )));
    let probed = "ports: [{containerPort: 8080}], readinessProbe: {exec: {command: [sh, -c, 'true']}, periodSeconds: 1, timeoutSeconds: 30}";
    cluster.apply(&manifest::pod(
        "ordinary",
        &format!("{{name: main, image: '{WEB_V1}', {probed}}}"),
        "",
    ));
    cluster.apply(&manifest::pod(
        "exempt",
        &format!("{{name: main, image: '{WEB_V2}'}}"),
        "",
    ));
    cluster.apply(&pod(
        "suspect",
        &format!("command: [sh, -c, '{MISBEHAVE}'], securityContext: {{capabilities: {{add: [NET_ADMIN]}}}}"),
    ));
    let id = container_id(cluster, "suspect");
    audited(cluster, "/tmp/httpd was written after the container's start");
    audited(cluster, "/tmp/httpd listens on port 4444");
    audited(cluster, "connection to 192.0.2.1:4444");
    cluster
        .engine
        .docker(&["exec", &id, "sh", "-c", "echo confidential"]);
    shows(
        cluster,
        "describe pod/suspect",
        "Shell in container main: the shell sh was started by exec",
    );

    let pid = cluster
        .engine
        .docker_lines(&["inspect", "--format={{.State.Pid}}", &id]);
    let mut unlimited = Command::new("nsenter")
        .args(["-m", "-t", &pid[0], "/bin/cat"])
        .stdin(Stdio::piped())
        .spawn()
        .unwrap();
    let log = audited(cluster, "outside the container's cgroup");
    unlimited.wait().unwrap();

    let alerts = Vec::from_iter(log.lines().filter(|line| line.contains(r#""kind":"Alert""#)));
    assert!(
        alerts.len() == 5 && alerts.iter().all(|line| line.contains(r#""pod":"suspect""#)),
        "{alerts:#?}"
    );
    assert!(!log.contains("confidential"));
    shows(cluster, "status", "Runtime alerts: on; 5 recent alerts");
}

#[test]
fn falcos_alerts_reach_a_webhook_that_fails_at_first() {
    let cluster = &start();
    let (url, requests) = webhook();
    cluster.apply(&pod("suspect", ""));
    assert_prints(&falco(cluster, &falco_line("host")), 1, "no AlertPolicy");
    run(
        cluster,
        &format!(
            "create secret generic hook -n kube-system --from-literal url={url} --from-literal authorization=letmein"
        ),
    );
    cluster.apply(&policy("rules: [Falco], webhook: {secretName: hook}"));
    eventually("the agent has the policy", SOON, || {
        (falco(cluster, &falco_line("host")).code == 0).then_some(())
    });
    let mixed = falco(
        cluster,
        &format!(
            "Warning as text\n{}\n\n{}\r\n",
            "x".repeat(1 << 20),
            falco_line(&container_id(cluster, "suspect"))
        ),
    );
    assert_prints(&mixed, 1, "json_output: true");
    assert_prints(&mixed, 1, "line 2: is longer than");
    for pod in ["", "suspect"] {
        let (head, alert) = requests.recv_timeout(SOON).unwrap();
        assert!(head.contains("authorization: letmein"), "{head}");
        assert_eq!(
            [&alert["pod"], &alert["node"], &alert["program"]],
            [pod, cluster.node(), "cat"]
        );
    }
    shows(cluster, "describe alertpolicy/all", "the webhook answers 503");

    let bad = cluster.try_apply(&policy(
        "exceptions: [{}, {destinations: [shop], ports: [0]}], webhook: {url: hook}",
    ));
    for text in [
        "would silence every alert",
        "destinations[0]",
        "ports[0]",
        "webhook.url",
    ] {
        assert_prints(&bad, 1, text);
    }
}
