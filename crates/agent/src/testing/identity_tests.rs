//! Tests of the node's identity: another name, cluster or engine, and leftovers of earlier ones.

use std::{collections::BTreeMap, path::PathBuf, sync::Arc};

use skep_agent_node::{
    config::AgentConfig,
    spec::{label, node_labels},
};
use skep_agent_runtime::{Network, Runtime};
use skep_api::{ConditionStatus, NodeConditionType, Object};
use tempfile::TempDir;

use super::{
    FakeRuntime, FakeServer,
    scene::{self, Agent, is_ready, node, pod, scene, socket, uid, until},
    server::Reports,
};

/// A machine that has run a pod `web`, and whose agent and server have ended.
struct Before {
    dir: TempDir,
    runtime: Arc<FakeRuntime>,
}

impl Before {
    async fn new() -> Self {
        let scene = scene(&[pod("web").into()]).await;
        scene.server.status(&uid("web"), "it runs", is_ready).await;
        scene.agent.stop().await;
        drop(scene.server);
        std::fs::remove_file(socket(&scene.dir)).unwrap();
        Self {
            dir: scene.dir,
            runtime: scene.runtime,
        }
    }

    fn directory(&self) -> PathBuf {
        self.dir.path().join("data/pods").join(uid("web"))
    }

    fn named(&self, name: &str) -> AgentConfig {
        AgentConfig {
            node_name: name.to_owned(),
            ..scene::config(&self.dir)
        }
    }
}

fn node_called(name: &str) -> Object {
    skep_test_kit::node(name).pod_cidr("10.9.1.0/24").build().into()
}

/// True if the node is not ready for this reason.
fn is_not_ready(reports: &Reports, reason: &str) -> bool {
    let conditions = reports.node.iter().flat_map(|node| &node.status.conditions);
    conditions.into_iter().any(|condition| {
        condition.r#type == NodeConditionType::Ready
            && condition.status == ConditionStatus::False
            && condition.reason == reason
    })
}

#[tokio::test]
async fn under_another_name_the_old_containers_end_before_their_volumes_go() {
    let before = Before::new().await;
    let server = FakeServer::listen(&socket(&before.dir));
    let agent = Agent::start_with(before.named("n2"), &before.runtime);
    server
        .until("a session stands", |reports| reports.sessions == 1)
        .await;
    assert_eq!(before.runtime.running().len(), 1, "no server has spoken yet");
    server.snapshot(&[node_called("n2")]).await;
    until("the directory is gone", || !before.directory().exists()).await;
    assert!(before.runtime.all().is_empty(), "{:?}", before.runtime.all());
    until("the old name's network is gone", || {
        before.runtime.network_names() == ["skep-n2-testclus"]
    })
    .await;
    agent.stop().await;
}

#[tokio::test]
async fn a_directory_stays_while_a_container_that_is_not_known_uses_it() {
    let before = Before::new().await;
    // As after renaming the node with a version that kept no record of its name.
    let data = before.dir.path().join("data");
    std::fs::remove_file(data.join("node.json")).unwrap();
    std::fs::remove_dir_all(data.join("checkpoint")).unwrap();
    let server = FakeServer::listen(&socket(&before.dir));
    let agent = Agent::start_with(before.named("n2"), &before.runtime);
    server
        .until("a session stands", |reports| reports.sessions == 1)
        .await;
    server.snapshot(&[node_called("n2")]).await;
    let reports = |reason: &'static str| {
        move |reports: &Reports| {
            reports
                .events
                .iter()
                .any(|event| event.reason == reason && event.kind == "Node")
        }
    };
    server
        .until("the directory is reported", reports("PodFolderInUse"))
        .await;
    server
        .until("the container is reported", reports("LeftoverContainers"))
        .await;
    assert!(before.directory().exists());
    assert_eq!(before.runtime.running(), ["skep_main_web_default_uidweb_0"]);
    before.runtime.exit("c1", 0);
    until("the directory goes once nobody uses it", || {
        !before.directory().exists()
    })
    .await;
    agent.stop().await;
}

#[tokio::test]
async fn a_server_of_another_cluster_changes_nothing_and_receives_the_reason() {
    let before = Before::new().await;
    let foreign = FakeServer::listen_as(&socket(&before.dir), "another-cluster");
    let agent = Agent::start(&before.dir, &before.runtime);
    foreign
        .until("the node says why it takes no pods", |reports| {
            is_not_ready(reports, "OtherCluster")
        })
        .await;
    assert!(before.directory().exists());
    assert_eq!(before.runtime.running().len(), 1);
    drop(foreign);
    std::fs::remove_file(socket(&before.dir)).unwrap();

    let server = FakeServer::listen(&socket(&before.dir));
    server
        .until("a session stands", |reports| reports.sessions > 0)
        .await;
    server.snapshot(&[node(), pod("web").into()]).await;
    server.status(&uid("web"), "it runs on", is_ready).await;
    server
        .until("the node is ready", |reports| {
            !is_not_ready(reports, "OtherCluster")
        })
        .await;
    assert_eq!(before.runtime.calls().0, 1, "nothing was made anew");
    agent.stop().await;
}

#[tokio::test]
async fn a_machine_without_pods_takes_the_next_cluster() {
    let scene = scene(&[]).await;
    scene.agent.stop().await;
    drop(scene.server);
    std::fs::remove_file(socket(&scene.dir)).unwrap();
    let server = FakeServer::listen_as(&socket(&scene.dir), "another-cluster");
    let agent = Agent::start(&scene.dir, &scene.runtime);
    server
        .until("a session stands", |reports| reports.sessions == 1)
        .await;
    server.snapshot(&[node(), pod("web").into()]).await;
    server.status(&uid("web"), "it runs", is_ready).await;
    agent.stop().await;
}

#[tokio::test]
async fn on_another_engine_nothing_starts_until_that_is_confirmed() {
    let dir = tempfile::tempdir().unwrap();
    let engine = |id: &str| {
        let engine = Arc::new(FakeRuntime::new(&["web:v1"]));
        engine.set_id(id);
        engine
    };
    let first = engine("first");
    let second = engine("second");
    let server = FakeServer::listen(&socket(&dir));
    let agent = Agent::start(&dir, &first);
    server
        .until("a session stands", |reports| reports.sessions == 1)
        .await;
    server.snapshot(&[node(), pod("web").into()]).await;
    server.status(&uid("web"), "it runs", is_ready).await;
    agent.stop().await;

    let agent = Agent::start(&dir, &second);
    server
        .until("a session stands", |reports| reports.sessions == 2)
        .await;
    server
        .snapshot(&[node(), pod("web").into(), pod("new").into()])
        .await;
    let reports = server
        .until("the node says why it takes no pods", |reports| {
            is_not_ready(reports, "OtherEngine")
        })
        .await;
    assert!(second.all().is_empty() && second.networks() == 0);
    assert_eq!(first.running().len(), 1);
    let conditions = &reports.node.unwrap().status.conditions;
    let message = conditions.last().unwrap().message.clone();
    let code = message
        .rsplit_once("--accept-engine ")
        .expect("it says what to do")
        .1;
    agent.stop().await;

    let config = AgentConfig {
        accept_engine: Some(code.to_owned()),
        ..scene::config(&dir)
    };
    let agent = Agent::start_with(config, &second);
    server
        .until("a session stands", |reports| reports.sessions == 3)
        .await;
    server.snapshot(&[node(), pod("web").into()]).await;
    until("it runs there", || second.running().len() == 1).await;
    agent.stop().await;
}

#[tokio::test]
async fn an_engine_that_an_upgrade_has_given_another_id_is_known_by_its_containers() {
    let before = Before::new().await;
    let record = before.dir.path().join("data/node.json");
    let text = std::fs::read_to_string(&record).unwrap();
    let mut record_of_old: serde_json::Value = serde_json::from_str(&text).unwrap();
    record_of_old["engine"] = serde_json::json!({ "id": "old", "root": "/" });
    std::fs::write(&record, record_of_old.to_string()).unwrap();
    before.runtime.set_id("new");
    let server = FakeServer::listen(&socket(&before.dir));
    let agent = Agent::start(&before.dir, &before.runtime);
    server
        .until("a session stands", |reports| reports.sessions == 1)
        .await;
    server.snapshot(&[node(), pod("web").into()]).await;
    server.status(&uid("web"), "it runs on", is_ready).await;
    assert_eq!(before.runtime.calls().0, 1);
    agent.stop().await;
}

#[tokio::test]
async fn a_bridge_that_was_pruned_is_there_again_within_seconds() {
    let scene = scene(&[]).await;
    until("the bridge is there", || scene.runtime.networks() == 1).await;
    scene.runtime.prune_networks();
    until("it is made anew without a pod", || scene.runtime.networks() == 1).await;
    scene.server.upsert(&[pod("web").into()]).await;
    let status = scene.server.status(&uid("web"), "it runs", is_ready).await;
    assert_eq!(status.container_statuses[0].restart_count, 0);
    scene.agent.stop().await;
}

/// The network of an earlier cluster, with this node's addresses.
fn left_network() -> Network {
    Network {
        name: "skep-n1-earlier".to_owned(),
        cidr: "10.9.0.0/24".to_owned(),
        labels: node_labels("earlier-cluster", "n1"),
        ..Network::default()
    }
}

#[tokio::test]
async fn an_earlier_clusters_network_without_containers_is_removed() {
    let dir = tempfile::tempdir().unwrap();
    let runtime = Arc::new(FakeRuntime::new(&["web:v1"]));
    runtime.ensure_network(&left_network()).await.unwrap();
    let server = FakeServer::listen(&socket(&dir));
    let agent = Agent::start(&dir, &runtime);
    server
        .until("a session stands", |reports| reports.sessions == 1)
        .await;
    server.snapshot(&[node(), pod("web").into()]).await;
    server.status(&uid("web"), "it runs", is_ready).await;
    assert_eq!(runtime.network_names(), ["skep-n1-testclus"]);
    agent.stop().await;
}

#[tokio::test]
async fn a_network_with_an_earlier_clusters_containers_is_shared_with_them() {
    // The data directory is deleted under a running pod, and the node starts over.
    let before = Before::new().await;
    std::fs::remove_dir_all(before.dir.path().join("data")).unwrap();
    let server = FakeServer::listen_as(&socket(&before.dir), "next-cluster");
    let agent = Agent::start(&before.dir, &before.runtime);
    server
        .until("a session stands", |reports| reports.sessions == 1)
        .await;
    server.snapshot(&[node(), pod("next").into()]).await;
    server.status(&uid("next"), "it runs", is_ready).await;
    assert_eq!(before.runtime.running().len(), 2, "the old one runs on");
    let old = before.runtime.address("c1");
    let new = before.runtime.address("c2");
    assert!(old.is_some() && old != new, "{old:?} {new:?}");
    let reports = server
        .until("the old one is reported", |reports| {
            reports
                .events
                .iter()
                .any(|event| event.reason == "LeftoverContainers")
        })
        .await;
    let mut events = reports.events.iter();
    let event = events.find(|event| event.reason == "LeftoverContainers").unwrap();
    assert!(
        event.message.contains("skep_main_web_default_uidweb_0"),
        "{event:?}"
    );
    agent.stop().await;
}

#[tokio::test]
async fn a_pod_that_the_agent_cannot_read_is_left_as_it_is() {
    let scene = scene(&[pod("web").into()]).await;
    scene.server.status(&uid("web"), "it runs", is_ready).await;
    let mut newer = serde_json::to_value(Object::from(pod("web"))).unwrap();
    newer["spec"]["restartPolicy"] = "WhenItRains".into();
    let node = serde_json::to_value(node()).unwrap();
    let documents = vec![node, newer];
    scene.server.snapshot_of(documents.clone()).await;
    let reports = |reports: &Reports| reports.events.iter().any(|event| event.reason == "FailedDecode");
    scene.server.until("it is reported", reports).await;
    assert_eq!(scene.runtime.running().len(), 1);
    scene.agent.stop().await;

    let agent = Agent::start(&scene.dir, &scene.runtime);
    scene
        .server
        .until("a second session stands", |reports| reports.sessions == 2)
        .await;
    scene.server.snapshot_of(documents).await;
    scene.server.upsert(&[pod("next").into()]).await;
    scene
        .server
        .status(&uid("next"), "what is read runs", is_ready)
        .await;
    assert_eq!(scene.runtime.running().len(), 2, "and the other one runs on");
    agent.stop().await;
    let (_, saved) = skep_agent_node::checkpoint::Disk::open_once_closed(
        &skep_agent_node::checkpoint::Location::new(&scene.dir.path().join("data"), &[]),
    )
    .unwrap();
    let kept = saved.objects.iter().any(|object| object.key().name == "web");
    assert!(kept, "it is still in the checkpoint");
}

#[tokio::test]
async fn containers_of_a_version_that_kept_no_record_are_adopted_without_a_restart() {
    let before = Before::new().await;
    std::fs::remove_file(before.dir.path().join("data/node.json")).unwrap();
    let data = before.dir.path().join("data");
    let name = tokio::task::spawn_blocking(move || crate::remembered_node_name(&data, &[]));
    assert_eq!(
        name.await.unwrap().as_deref(),
        Some("n1"),
        "the checkpoint knows it"
    );
    let server = FakeServer::listen(&socket(&before.dir));
    let agent = Agent::start(&before.dir, &before.runtime);
    server
        .until("a session stands", |reports| reports.sessions == 1)
        .await;
    server.snapshot(&[node(), pod("web").into()]).await;
    server.status(&uid("web"), "it runs on", is_ready).await;
    assert_eq!(before.runtime.calls().0, 1);
    let labels: BTreeMap<String, String> = before.runtime.all()[0].labels.clone();
    assert!(!labels.contains_key(label::DATA_DIR));
    agent.stop().await;
}
