//! A scripted engine without the memory controller, whose API version changes.

use std::sync::{
    Arc,
    atomic::{AtomicU32, Ordering},
};

use bytes::Bytes;
use http::Response;
use http_body_util::Full;
use serde_json::json;
use skep_agent_docker::Docker;
use skep_agent_runtime::{CgroupSpec, ContainerSpec, Runtime, RuntimeError};
use skep_api::node_limits::Limit;
use tokio::net::TcpListener;

fn answer(path: &str, minor: u32) -> Response<Full<Bytes>> {
    let (status, body) = match path.trim_start_matches(format!("/v1.{minor}").as_str()) {
        "/version" => (200, json!({ "ApiVersion": format!("1.{minor}") })),
        "/info" => (
            200,
            json!({ "MemoryLimit": false, "Warnings": ["of the machine"] }),
        ),
        "/containers/create" => (201, json!({ "Id": "web", "Warnings": ["created"] })),
        "/containers/web/update" => (200, json!({ "Warnings": ["updated"] })),
        other if other.starts_with("/v1.") => (400, json!({ "message": "client version is too old" })),
        _ => (404, json!({ "message": "not found" })),
    };
    let response = Response::builder().status(status);
    response.body(Full::from(body.to_string())).expect("a response")
}

/// The adapter, and the only minor version that its engine accepts.
async fn engine() -> (Docker, Arc<AtomicU32>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let docker = Docker::new(&format!("tcp://{}", listener.local_addr().expect("an address")));
    let minor = Arc::new(AtomicU32::new(41));
    let current = Arc::clone(&minor);
    let limits = skep_http::Limits {
        connections: 16,
        lifetime: None,
        keep_alive: true,
    };
    tokio::spawn(skep_http::serve(listener, limits, move |request| {
        std::future::ready(answer(request.uri().path(), current.load(Ordering::Relaxed)))
    }));
    (docker, minor)
}

#[tokio::test]
async fn a_replaced_engine_is_used_with_its_own_version_and_features() {
    let (docker, minor) = engine().await;
    docker.info().await.expect("the first engine");
    for version in [44, 43] {
        minor.store(version, Ordering::Relaxed);
        assert!(matches!(
            docker.start("web").await,
            Err(RuntimeError::Unavailable(_))
        ));
        let info = docker.info().await.expect("the new engine");
        assert_eq!(info.has_recursive_read_only, version == 44);
        assert_eq!(docker.container("gone").await, Ok(None));
    }
}

#[tokio::test]
async fn each_warning_is_handed_over_once() {
    let (docker, _) = engine().await;
    let info = docker.info().await.expect("an answer");
    assert_eq!(info.unenforced, [Limit::Memory]);
    assert_eq!(info.warnings, ["of the machine"]);
    let spec = ContainerSpec {
        image: "web:1".to_owned(),
        ..ContainerSpec::default()
    };
    docker.create(&spec).await.expect("a container");
    docker
        .resize("web", CgroupSpec::default())
        .await
        .expect("a resize");
    docker.set_cpus("web", "0").await.expect("an update");
    assert_eq!(docker.take_warnings(Some("web")), ["created", "updated"]);
    assert_eq!(docker.take_warnings(None), ["updated"]);
    assert!(docker.take_warnings(Some("web")).is_empty());
}
