//! From observations to alerts: rules, exceptions, limits, and Falco's output.
#![expect(clippy::unwrap_used, reason = "in a test, what must work is unwrapped")]

use std::time::Duration;

use expect_test::expect;
use serde_json::{Value, json};
use skep_api::PodSpec;
use skep_observe_alerts::{
    Finding, Limiter, Process, Socket, SocketState,
    falco::FalcoAlert,
    rules::{self, Scan},
    selects,
};

fn pod() -> PodSpec {
    serde_json::from_value(json!({ "containers": [{
        "ports": [{ "containerPort": 80 }],
        "volumeMounts": [{ "name": "data", "mountPath": "/data" }],
        "livenessProbe": { "exec": { "command": ["sh", "-c", "test -e /up"] } },
        "readinessProbe": { "tcpSocket": { "port": 81 } },
    }] }))
    .unwrap()
}

/// Owns the sockets with the inode 1.
fn process(program: &str) -> Process {
    Process {
        program: program.to_owned(),
        sockets: [1].into(),
        ..Process::default()
    }
}

fn connection(local: &str, remote: &str, inode: u64) -> Socket {
    Socket {
        local: local.parse().unwrap(),
        remote: remote.parse().unwrap(),
        state: SocketState::Connected,
        inode,
    }
}

fn listener(local: &str, inode: u64) -> Socket {
    Socket {
        state: SocketState::Listening,
        ..connection(local, "0.0.0.0:0", inode)
    }
}

fn scan(processes: &[Process], sockets: &[Socket]) -> Vec<Finding> {
    let pod = &pod();
    Scan {
        pod,
        container: &pod.containers[0],
        processes,
        sockets,
        cluster: &["10.0.0.0/8".parse().unwrap()],
    }
    .findings()
}

fn egress(port: u16) -> Finding {
    scan(
        &[process("/bin/curl")],
        &[connection("10.0.0.1:40000", &format!("192.0.2.1:{port}"), 1)],
    )
    .remove(0)
}

#[test]
fn an_ordinary_server_raises_nothing() {
    let piped = Process {
        input: Some(9),
        ..process("/bin/sh")
    };
    let sockets = [
        listener("0.0.0.0:80", 1),
        listener("0.0.0.0:81", 1),
        listener("127.0.0.1:9000", 1),
        listener("0.0.0.0:15006", 2),
        connection("10.0.0.1:80", "192.0.2.1:50000", 1),
        connection("10.0.0.1:40000", "10.0.0.2:5432", 1),
        connection("10.0.0.1:40001", "192.0.2.1:53", 2),
    ];
    assert_eq!(scan(&[process("/database/server"), piped], &sockets), []);
}

#[test]
fn each_finding_describes_its_observation() {
    let processes = [
        Process {
            name: "sh".to_owned(),
            input: Some(1),
            ..process("/bin/busybox")
        },
        Process {
            is_written: true,
            ..process("/tmp/\x1b[2J\n")
        },
        process("/memfd:x"),
        process("/data/tool"),
        Process {
            outside_cgroup: true,
            ..process("/bin/a")
        },
        Process {
            in_node_mounts: true,
            ..process("/bin/b")
        },
    ];
    let sockets = [
        connection("10.0.0.1:40000", "192.0.2.1:443", 1),
        connection("10.0.0.1:40001", "192.0.2.2:443", 0),
        listener("[::]:4444", 1),
    ];
    let lines = scan(&processes, &sockets)
        .into_iter()
        .map(|one| format!("{}: {}", one.rule, one.message));
    expect![[r#"
        Shell: the shell sh takes its commands from 192.0.2.1
        NewProgram: the running program /tmp/?[2J? was written after the container's start
        NewProgram: the running program /memfd:x exists only in memory
        NewProgram: the running program /data/tool is in the volume at /data
        LimitBreach: /bin/a runs outside the container's cgroup, without its limits
        LimitBreach: /bin/b runs in the node's mount namespace
        NewPort: /bin/busybox listens on port 4444, which is not among the pod's ports
        Egress: /bin/busybox has opened a connection to 192.0.2.1:443, outside the cluster
        Egress: a process has opened a connection to 192.0.2.2:443, outside the cluster"#]]
    .assert_eq(&Vec::from_iter(lines).join("\n"));
}

#[test]
fn an_exec_of_a_shell_counts_unless_it_is_a_probe() {
    let shell = |command| rules::exec(&pod().containers[0], command).map(|one| one.program);
    assert_eq!(shell("/bin/bash ").unwrap(), "/bin/bash");
    assert_eq!(shell("env -i TOKEN=a sh -c id").unwrap(), "sh");
    assert_eq!(shell("sh -c test -e /up; id").unwrap(), "sh");
    for command in ["sh -c test -e /up", "ls /bin/sh", ""] {
        assert_eq!(shell(command), None);
    }
}

#[test]
fn an_exception_has_to_match_in_all_its_fields() {
    let is_selected = |spec: Value| {
        selects(
            &serde_json::from_value(spec).unwrap(),
            "shop",
            "registry.internal:5000/web:1@sha256:ab",
            &egress(443),
        )
    };
    assert!(is_selected(json!({ "namespaces": ["s*p"] })));
    assert!(!is_selected(json!({ "namespaces": ["sho*op"] })) && !is_selected(json!({ "rules": ["Shell"] })));
    for (exception, exempts) in [
        (json!({ "images": ["registry.internal:5000/web"] }), true),
        (
            json!({ "images": ["registry.*/*:1"], "programs": ["curl"] }),
            true,
        ),
        (json!({ "images": ["registry.internal", "*/web:2"] }), false),
        (json!({ "programs": ["/bin/*"], "rules": ["Shell"] }), false),
        (json!({ "destinations": ["192.0.2.0/24"], "ports": [443] }), true),
        (json!({ "destinations": ["192.0.2.0/24"], "ports": [80] }), false),
        (json!({ "destinations": ["198.51.100.0/24"] }), false),
    ] {
        assert_eq!(
            is_selected(json!({ "exceptions": [exception] })),
            !exempts,
            "{exception}"
        );
    }
}

#[test]
fn a_lasting_condition_is_reported_once_and_again_after_a_pause() {
    let mut limiter = Limiter::default();
    let reported = (0..60).chain([75]).filter(|minute| {
        limiter.expire(Duration::from_mins(*minute));
        limiter
            .admit("a", &egress(443), Duration::from_mins(*minute))
            .is_some()
    });
    assert_eq!(Vec::from_iter(reported), [0, 75]);
}

#[test]
fn a_flood_hides_no_other_rule_or_container() {
    let mut limiter = Limiter::default();
    let now = Duration::ZERO;
    let messages = Vec::from_iter((1..1000).filter_map(|port| limiter.admit("a", &egress(port), now)));
    assert_eq!(messages.len(), 10);
    assert!(messages[9].contains("suppressed"));
    assert!(limiter.admit("b", &egress(1), now).is_some());
    assert!(limiter.admit("a", &rules::out_of_memory(), now).is_some());
}

#[test]
fn mapped_addresses_in_the_kernels_tables_count_as_ipv4() {
    let line = "0: 0000000000000000FFFF00000100000A:9C40 0000000000000000FFFF0000010200C0:01BB 01 0:0 00:0 0 1000 0 77 1";
    assert_eq!(
        Socket::parse(line),
        Some(connection("10.0.0.1:40000", "192.0.2.1:443", 77))
    );
    assert_eq!(Socket::parse("sl local_address rem_address st"), None);
}

#[test]
fn only_a_real_container_id_of_falco_reaches_the_engine() {
    for (id, is_real) in [
        ("0123456789ab", true),
        ("host", false),
        ("../../images/json", false),
    ] {
        let line = json!({ "rule": "Read", "priority": "Warning", "output_fields": { "container.id": id } });
        let alert: FalcoAlert = format!("\u{feff}{line}\r\n").parse().unwrap();
        assert_eq!(alert.container_id().is_some(), is_real);
        assert_eq!(alert.finding().message, "Read (Warning)");
    }
}
