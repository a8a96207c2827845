//! `skep port-forward`.

use std::{
    io::{Read, Write},
    net::{Shutdown, TcpStream},
};

use skep_tests::{
    Cluster, ControlPlane, Engine, Loopback, SLEEPER, assert_refused, eventually, manifest, words,
};

use super::{SOON, process::Process};

/// Port 7000 answers with its host name and the size of the request, once that has ended; port
/// 7001 sends without end; 8080 is a web server on the loopback only.
pub(crate) fn server() -> String {
    let serve = r#"busybox nc -ll -p 7001 -e cat /dev/zero & busybox nc -ll -p 7000 -e sh -c "echo \$HOSTNAME \$(busybox wc -c)" & httpd -p 127.0.0.1:8080 -h /www; exec /start"#;
    format!(
        "{{name: main, image: '{SLEEPER}', command: [sh, -c, '{serve}'], ports: [{{name: count, containerPort: 7000}}]}}"
    )
}

/// The next local port that the command announces.
pub(crate) fn port_of(forward: &mut Process) -> u16 {
    forward.read_until("from 127.0.0.1:");
    forward.read_until(" ").parse().expect("a port")
}

fn connect(port: u16) -> TcpStream {
    let stream = TcpStream::connect(("127.0.0.1", port)).expect("the command listens");
    stream.set_read_timeout(Some(SOON)).expect("a timeout");
    stream
}

/// `None` if the connection ends without an answer.
pub(crate) fn round_trip(port: u16, request: &[u8]) -> Option<String> {
    let mut stream = connect(port);
    let mut answer = String::new();
    stream
        .write_all(request)
        .and_then(|()| stream.shutdown(Shutdown::Write))
        .ok()?;
    (stream.read_to_string(&mut answer).ok()? > 0).then_some(answer)
}

pub(crate) fn answer(port: u16, request: &[u8]) -> String {
    eventually("the pod answers", SOON, || round_trip(port, request))
}

#[test]
fn a_service_is_followed_to_the_next_pod() {
    let cluster = Cluster::start();
    cluster.apply(&manifest::deployment("web", 1, &server(), ""));
    cluster.apply("{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {clusterIP: None, selector: {app: web}, ports: [{name: front, port: 80, targetPort: count}]}}");
    let mut forward = Process::start(cluster.command(&words("port-forward service/web :front")));
    let port = port_of(&mut forward);
    let first = answer(port, &vec![0; 5_000_000]);
    let pod = first.strip_suffix(" 5000000\n").expect(&first);
    cluster.ok(&["delete", "pod", pod]);
    assert!(!answer(port, b"").contains(pod));
    forward.read_until("Now forwarding to pod/web-");
    assert_refused(
        &cluster.skep(&words("port-forward service/web :81")),
        "no TCP port 81: it has [80]",
    );
    assert_refused(
        &cluster.skep(&words(&format!("port-forward deployment/web {port}:count"))),
        "cannot listen on",
    );
}

#[test]
fn through_any_server_refused_and_stalled_connections_disturb_no_other() {
    let engine = Engine::shared();
    let mut cluster = ControlPlane::on_loopback(2);
    cluster.add_agent(&Loopback, &engine.host(), &[]);
    cluster.apply(&manifest::pod("web", &server(), ""));
    for address in &cluster.addresses {
        let line = format!("--server https://{address} port-forward web :8080 :7001 :9");
        let mut forward = Process::start(cluster.command(&words(&line)));
        let [loopback, endless, closed] = std::array::from_fn(|_| port_of(&mut forward));
        let stall =
            || Some(connect(endless)).filter(|stream| stream.peek(&mut [0]).is_ok_and(|count| count == 1));
        let _stalled: [_; 3] = std::array::from_fn(|_| eventually("the pod sends", SOON, stall));
        // While this is read, the buffers of the others fill up.
        connect(endless).read_exact(&mut vec![0; 30 << 20]).unwrap();
        assert_eq!(round_trip(closed, b""), None);
        forward.read_until("port 9 of pod \"web\": Connection refused");
        assert!(answer(loopback, b"GET /health HTTP/1.0\r\n\r\n").ends_with("ok\n"));
    }
}
