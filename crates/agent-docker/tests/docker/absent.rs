//! An unavailable engine.

use std::{collections::BTreeMap, net::TcpListener};

use skep_agent_docker::Docker;
use skep_agent_runtime::{RunState, Runtime, RuntimeError};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    net::{UnixListener, UnixStream},
};

#[tokio::test]
async fn a_missing_socket_means_unavailable() {
    let docker = Docker::new("/nowhere/docker.sock");
    let error = docker.info().await.expect_err("there is no socket");
    assert_eq!(
        error.to_string(),
        "the engine does not answer: no socket at /nowhere/docker.sock"
    );
    assert!(matches!(
        docker.containers(&BTreeMap::new()).await,
        Err(RuntimeError::Unavailable(_))
    ));
}

#[tokio::test]
async fn a_socket_that_nobody_listens_on_means_unavailable() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("docker.sock");
    drop(std::os::unix::net::UnixListener::bind(&path).expect("a socket"));
    let error = Docker::new(&format!("unix://{}", path.display()))
        .info()
        .await
        .expect_err("nobody listens");
    assert!(
        matches!(&error, RuntimeError::Unavailable(words) if words.contains("refused")),
        "{error:?}"
    );
}

#[tokio::test]
async fn a_port_that_nobody_listens_on_means_unavailable() {
    let port = TcpListener::bind("127.0.0.1:0")
        .and_then(|listener| listener.local_addr())
        .expect("a port")
        .port();
    let error = Docker::new(&format!("tcp://127.0.0.1:{port}"))
        .info()
        .await
        .expect_err("nobody listens");
    assert!(
        matches!(&error, RuntimeError::Unavailable(words) if words.contains("refused")),
        "{error:?}"
    );
}

#[tokio::test]
async fn an_engine_that_comes_late_is_found_by_the_same_client() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("docker.sock");
    let docker = Docker::new(&path.display().to_string());
    assert!(matches!(docker.info().await, Err(RuntimeError::Unavailable(_))));
    std::os::unix::fs::symlink("/var/run/docker.sock", &path).expect("a link");
    let info = docker.info().await.expect("the engine is there now");
    assert!(!info.version.is_empty() && info.root.is_absolute(), "{info:?}");
}

#[tokio::test]
async fn a_host_of_another_kind_is_refused_with_what_to_write() {
    let error = Docker::new("ssh://engine").info().await.expect_err("no such way");
    assert_eq!(
        error.to_string(),
        "cannot reach an engine at ssh://engine: write unix://PATH or tcp://HOST:PORT"
    );
}

/// Answers one request as an engine that hangs over the container `stuck`.
async fn answer(mut stream: UnixStream) {
    let mut lines = BufReader::new(&mut stream).lines();
    let request = lines.next_line().await.expect("a request").unwrap_or_default();
    while lines
        .next_line()
        .await
        .expect("a header")
        .is_some_and(|line| !line.is_empty())
    {}
    let body = if request.contains("/version") {
        r#"{"ApiVersion": "1.44"}"#
    } else if request.contains("/containers/json") {
        r#"[{"Id": "stuck", "Names": ["/stuck"], "State": "created", "Labels": {"pod": "a"}},
            {"Id": "web", "Names": ["/web"], "State": "running", "Created": 1}]"#
    } else if request.contains("/containers/web/") {
        r#"{"Id": "web", "State": {"Status": "running", "Pid": 7}}"#
    } else {
        std::future::pending().await
    };
    let length = body.len();
    let response = format!("HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{body}");
    stream
        .write_all(response.as_bytes())
        .await
        .expect("the client reads");
}

#[tokio::test]
async fn a_container_that_hangs_is_listed_with_the_others() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("docker.sock");
    let listener = UnixListener::bind(&path).expect("a socket");
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(answer(stream));
        }
    });
    let docker = Docker::new(&path.display().to_string());
    let listed = docker.containers(&BTreeMap::new()).await.expect("a list");
    assert_eq!(listed[0].state, RunState::Created);
    assert_eq!(listed[0].labels["pod"], "a");
    assert_eq!(listed[1].pid, 7);
}
