//! Tests of the whole agent: eviction on a machine with too little memory or disk space.

use std::{sync::Arc, time::Duration};

use serde_json::json;
use skep_agent_node::config::{AgentConfig, Amount, EvictionConfig, Signal};
use skep_agent_runtime::{Container, Usage};
use skep_api::{ConditionStatus, Node, NodeCondition, NodeConditionType, Pod, PodPhase, PodStatus};

use super::{
    FakeRuntime, FakeServer,
    scene::{Agent, config, is_ready, node, pod, socket, uid, until},
};

fn requesting(name: &str, memory: &str, priority: i32) -> Pod {
    let mut pod = pod(name);
    pod.spec.priority = Some(priority);
    pod.spec.containers[0].resources =
        serde_json::from_value(json!({ "requests": { "memory": memory } })).unwrap();
    pod
}

fn using(mib: u64) -> Usage {
    Usage {
        memory_bytes: mib << 20,
        pids: 1,
        disk_bytes: mib << 20,
    }
}

/// A threshold above the capacity of any machine.
fn always_short(dir: &tempfile::TempDir, signal: Signal) -> AgentConfig {
    AgentConfig {
        eviction: EvictionConfig {
            hard: [(signal, Amount::Share(10_000))].into(),
            every: Duration::from_millis(20),
            ..EvictionConfig::default()
        },
        ..config(dir)
    }
}

fn condition(node: &Node, r#type: NodeConditionType) -> Option<&NodeCondition> {
    NodeCondition::find(&node.status.conditions, r#type)
}

fn is_evicted(status: &PodStatus) -> bool {
    status.phase == PodPhase::Failed && status.reason == "Evicted"
}

#[tokio::test]
async fn pods_go_one_at_a_time_those_first_that_use_more_than_they_requested() {
    let dir = tempfile::tempdir().unwrap();
    let runtime = Arc::new(FakeRuntime::new(&["web:v1"]));
    let server = FakeServer::listen(&socket(&dir));
    // The pods start before the machine is short of the resource.
    let agent = Agent::start_with(config(&dir), &runtime);
    server
        .until("a session stands", |reports| reports.sessions == 1)
        .await;
    let pods = [
        requesting("hog", "16Mi", 100),
        requesting("modest", "64Mi", 0),
        requesting("system", "1Mi", 2_000_000_000),
    ];
    let objects = |pods: &[Pod]| -> Vec<skep_api::Object> {
        std::iter::once(node())
            .chain(pods.iter().cloned().map(Into::into))
            .collect()
    };
    server.snapshot(&objects(&pods)).await;
    let mut known = pods.clone();
    for pod in &mut known {
        pod.status = server.status(&pod.metadata.uid, "it runs", is_ready).await;
    }
    agent.stop().await;
    for (name, mib) in [("hog", 300), ("modest", 32), ("system", 900)] {
        runtime.set_usage(&format!("_{name}_"), using(mib));
    }

    let agent = Agent::start_with(always_short(&dir, Signal::MemoryAvailable), &runtime);
    let reports = server
        .until("a second session stands", |reports| reports.sessions == 2)
        .await;
    let pressure = condition(reports.node.as_ref().unwrap(), NodeConditionType::MemoryPressure).unwrap();
    assert_eq!(
        pressure.status,
        ConditionStatus::True,
        "the node's first word is true"
    );
    assert!(
        pressure.message.contains("memory.available fell to"),
        "{}",
        pressure.message
    );
    server.snapshot(&objects(&known)).await;
    let hog = server.status(&uid("hog"), "it is evicted", is_evicted).await;
    assert!(
        hog.message.contains("The node was low on resource: memory.")
            && hog
                .message
                .contains("Container main was using 300Mi, request is 16Mi"),
        "{}",
        hog.message
    );
    server
        .status(&uid("modest"), "it goes next, since it is not enough", is_evicted)
        .await;
    until("only what the system needs is left", || runtime.all().len() == 1).await;
    let volumes = |name: &str| dir.path().join("data/pods").join(uid(name));
    until("what they had on disk is gone", || !volumes("hog").exists()).await;
    assert!(volumes("system").exists());
    let reports = server
        .until("it is reported", |reports| {
            reports
                .events
                .iter()
                .any(|event| event.reason == "EvictionThresholdMet" && event.kind == "Node")
                && reports
                    .events
                    .iter()
                    .filter(|event| event.reason == "Evicted")
                    .count()
                    == 2
        })
        .await;
    let evicted = reports.events.iter().filter(|event| event.reason == "Evicted");
    let order: Vec<&str> = evicted.map(|event| event.name.as_str()).collect();
    assert_eq!(order, ["hog", "modest"]);
    assert!(
        runtime.running()[0].contains("_system_"),
        "what the system needs stays"
    );
    agent.stop().await;
}

#[tokio::test]
async fn a_disk_that_is_full_costs_unused_images_that_were_pulled_here_before_pods() {
    let dir = tempfile::tempdir().unwrap();
    let runtime = Arc::new(FakeRuntime::new(&["web:v1", "old:v1", "others:v1", "built:v1"]));
    // Pulled by an earlier agent; a foreign container uses one of them.
    let pulled = json!({ "/": {
        "sha256:web:v1": ["web:v1"], "sha256:old:v1": ["old:v1"], "sha256:others:v1": ["others:v1"],
    } });
    std::fs::create_dir_all(dir.path().join("data")).unwrap();
    std::fs::write(dir.path().join("data/pulled-images.json"), pulled.to_string()).unwrap();
    runtime.put(Container {
        id: "foreign".to_owned(),
        image_id: "sha256:others:v1".to_owned(),
        ..Container::default()
    });
    let server = FakeServer::listen(&socket(&dir));
    let agent = Agent::start_with(always_short(&dir, Signal::ImagefsAvailable), &runtime);
    server
        .until("a session stands", |reports| reports.sessions == 1)
        .await;
    server.snapshot(&[node(), pod("web").into()]).await;
    server.status(&uid("web"), "it runs", is_ready).await;
    let left = ["built:v1", "others:v1", "web:v1"];
    until("the image that nobody uses is gone", || {
        runtime.image_names() == left
    })
    .await;
    runtime.set_usage("_web_", using(5));
    let is_pressed = |node: &Node| {
        condition(node, NodeConditionType::DiskPressure)
            .is_some_and(|pressure| pressure.status == ConditionStatus::True)
    };
    server
        .until("a pod that holds next to nothing is spared", |reports| {
            reports.node.as_ref().is_some_and(is_pressed)
                && reports
                    .events
                    .iter()
                    .any(|event| event.reason == "EvictionWouldNotHelp")
        })
        .await;
    assert_eq!(runtime.running().len(), 1);
    runtime.set_usage("_web_", using(1 << 30));
    let web = server.status(&uid("web"), "it is evicted", is_evicted).await;
    assert!(web.message.contains("ephemeral-storage"), "{}", web.message);
    assert_eq!(runtime.image_names(), left, "the others stay");
    agent.stop().await;
}

#[tokio::test]
async fn an_image_goes_after_the_pod_that_it_was_pulled_for() {
    let dir = tempfile::tempdir().unwrap();
    let runtime = Arc::new(FakeRuntime::new(&["built:v1"]));
    runtime.allow_pulls();
    let server = FakeServer::listen(&socket(&dir));
    let mut config = always_short(&dir, Signal::ImagefsAvailable);
    config.image_gc.age_min = Duration::ZERO;
    let agent = Agent::start_with(config, &runtime);
    server
        .until("a session stands", |reports| reports.sessions == 1)
        .await;
    server.snapshot(&[node(), pod("web").into()]).await;
    server.status(&uid("web"), "it runs", is_ready).await;
    assert_eq!(runtime.image_names(), ["built:v1", "web:v1"]);
    server.snapshot(&[node()]).await;
    until("the image is gone", || runtime.image_names() == ["built:v1"]).await;
    agent.stop().await;
}

#[tokio::test]
async fn a_container_with_more_on_disk_than_its_limit_is_evicted() {
    let dir = tempfile::tempdir().unwrap();
    let runtime = Arc::new(FakeRuntime::new(&["web:v1"]));
    let server = FakeServer::listen(&socket(&dir));
    let config = AgentConfig {
        resync: Duration::from_secs(1),
        ..config(&dir)
    };
    let agent = Agent::start_with(config, &runtime);
    server
        .until("a session stands", |reports| reports.sessions == 1)
        .await;
    let limited = |name: &str| {
        let mut pod = pod(name);
        pod.spec.containers[0].resources =
            serde_json::from_value(json!({ "limits": { "ephemeral-storage": "8Mi" } })).unwrap();
        pod
    };
    server
        .snapshot(&[node(), limited("hog").into(), limited("modest").into()])
        .await;
    for name in ["hog", "modest"] {
        server.status(&uid(name), "it runs", is_ready).await;
    }
    runtime.set_usage("_modest_", using(7));
    runtime.set_usage("_hog_", using(9));
    let hog = server.status(&uid("hog"), "it is evicted", is_evicted).await;
    assert_eq!(
        hog.message,
        "Container main exceeded its local ephemeral storage limit \"8Mi\". "
    );
    until("only the other one runs", || runtime.running().len() == 1).await;
    assert!(runtime.running()[0].contains("_modest_"));
    agent.stop().await;
}
