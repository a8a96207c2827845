//! How pods get their network, and keep it: with and without a server, under other programs, and from earlier releases.

use std::{net::IpAddr, sync::Arc};

use skep_agent_node::config::{AgentConfig, PodNetwork};
use skep_api::{ConditionStatus, NodeConditionType, Object};
use skep_net_kernel::{Difference, Memory, Notice};
use tempfile::TempDir;

use super::{
    FakeRuntime, FakeServer,
    agent_tests::condition,
    scene::{self, Agent, Scene, is_ready, node, pod, scene_on, socket, uid, until},
    server::Reports,
};

/// Ready pods of the server's view, by name.
async fn ready(scene: &Scene, name: &str) {
    scene.server.status(&uid(name), "it runs", is_ready).await;
}

#[tokio::test]
async fn a_network_that_cannot_be_had_shows_on_the_node_until_it_can() {
    let scene = own_scene(&[]).await;
    scene.network.refuse(Some("no such device"));
    scene.network.interfere(Notice::NodeTouched);
    scene.server.upsert(&[pod("web").into()]).await;
    let has_condition = |wanted: ConditionStatus, words: &'static str| {
        move |reports: &Reports| {
            condition(reports.node.as_ref(), NodeConditionType::NetworkUnavailable)
                .is_some_and(|(status, why)| status == wanted && why.contains(words))
        }
    };
    let failed = has_condition(ConditionStatus::True, "no such device");
    scene.server.until("the node says why", failed).await;
    scene.network.refuse(None);
    ready(&scene, "web").await;
    let well = has_condition(ConditionStatus::False, "has set up");
    scene.server.until("the node is well", well).await;
    scene.agent.stop().await;
}

#[tokio::test]
async fn flushed_rules_and_lost_interfaces_are_restored() {
    let scene = own_scene(&[pod("web").into()]).await;
    ready(&scene, "web").await;
    let before = scene.network.replaced();
    scene.network.interfere(Notice::RulesTouched);
    until("the rules are there again", || scene.network.replaced() > before).await;
    scene.network.lose_interfaces();
    until("the pod is connected again", || {
        scene.network.connected().len() == 1
    })
    .await;
    scene.agent.stop().await;
}

#[tokio::test]
async fn an_end_leaves_pods_their_network_and_nothing_where_there_are_none() {
    let scene = own_scene(&[pod("web").into()]).await;
    ready(&scene, "web").await;
    scene.agent.stop().await;
    assert_eq!(scene.network.connected().len(), 1);

    let agent = Agent::start_on(config(&scene.dir), &scene.runtime, &scene.network);
    scene
        .server
        .until("a second session stands", |reports| reports.sessions == 2)
        .await;
    scene.server.snapshot(&[node()]).await;
    until("the orphan is gone", || scene.runtime.all().is_empty()).await;
    agent.stop().await;
    assert_eq!(scene.network.node(), None);
}

/// The agent's settings where it connects pods itself.
fn config(dir: &TempDir) -> AgentConfig {
    AgentConfig {
        pod_network: PodNetwork::Own,
        ..scene::config(dir)
    }
}

async fn own_scene(objects: &[Object]) -> Scene {
    scene_on(PodNetwork::Own, objects).await
}

#[tokio::test]
async fn a_pod_on_the_engines_bridge_leaves_it_and_keeps_its_address() {
    let pod = pod("web");
    let mut scene = scene_on(PodNetwork::Engine, &[pod.clone().into()]).await;
    ready(&scene, "web").await;
    scene.agent.stop().await;
    assert!(scene.network.connected().is_empty() && scene.runtime.networks() == 1);
    scene.agent = Agent::start_on(config(&scene.dir), &scene.runtime, &scene.network);
    scene
        .server
        .until("a second session stands", |reports| reports.sessions == 2)
        .await;
    scene.server.snapshot(&[node(), pod.into()]).await;
    until("it is connected", || scene.network.connected().len() == 1).await;
    assert_eq!(scene.network.connected()[0].to_string(), "10.9.0.2");
    until("the bridge is gone", || scene.runtime.network_names().is_empty()).await;
    assert_eq!(scene.runtime.calls().0, 1, "nothing was made anew");
    scene.agent.stop().await;
}

#[tokio::test]
async fn a_node_without_a_server_goes_on_with_what_it_knew() {
    let scene = own_scene(&[]).await;
    scene.server.network(&[database()], 7).await;
    scene
        .server
        .until("its rules are reported", |reports| reports.network_applied == 7)
        .await;
    scene.server.upsert(&[pod("web").into()]).await;
    ready(&scene, "web").await;
    let has_link = |name: &str| {
        let variables = scene.runtime.environment(name);
        variables.contains(&"DB_SERVICE_HOST=10.96.0.7".to_owned())
    };
    assert!(has_link("skep_main_web_default_uidweb_0"));
    scene.agent.stop().await;
    drop(scene.server);
    std::fs::remove_file(socket(&scene.dir)).unwrap();
    scene.runtime.reboot();

    let config = AgentConfig {
        offline_after: std::time::Duration::from_millis(50),
        ..config(&scene.dir)
    };
    let agent = Agent::start_with(config, &scene.runtime);
    let name = "skep_main_web_default_uidweb_1";
    until("it runs again", || scene.runtime.running() == [name]).await;
    assert!(has_link(name));
    agent.stop().await;
}

#[tokio::test]
async fn rules_follow_the_cluster_while_connections_are_swept() {
    let scene = own_scene(&[pod("web").into()]).await;
    ready(&scene, "web").await;
    let apply = async |objects: &[Object], revision| {
        scene.server.network(objects, revision).await;
        scene
            .server
            .until("the rules are changed", |reports| {
                reports.network_applied == revision
            })
            .await;
    };
    apply(&[], 7).await;
    let sweep = scene.network.stall_next_sweep();
    apply(&[database()], 8).await;
    sweep.await.unwrap();

    apply(&[], 9).await;
    scene.agent.stop().await;
}

#[tokio::test]
async fn a_pod_waits_for_an_additional_block_and_keeps_its_address_without_a_server() {
    let dir = tempfile::tempdir().unwrap();
    let runtime = Arc::new(FakeRuntime::new(&["web:v1"]));
    let server = FakeServer::listen(&socket(&dir));
    let network = Arc::new(Memory::default());
    let agent = Agent::start_on(config(&dir), &runtime, &network);
    server
        .until("a session stands", |reports| reports.sessions == 1)
        .await;
    let mut small = skep_test_kit::node("n1").pod_cidr("10.9.0.0/29").build();
    let mut objects: Vec<Object> = vec![small.clone().into()];
    objects.extend((0..6).map(|number| Object::from(pod(&format!("web{number}")))));
    server.snapshot(&objects).await;
    until("the first block is full", || network.connected().len() == 5).await;

    small.spec.additional_pod_cidrs = vec!["10.9.255.0/24".to_owned()];
    server.upsert(&[small.into()]).await;
    for number in 0..6 {
        server
            .status(&uid(&format!("web{number}")), "it runs", is_ready)
            .await;
    }
    agent.stop().await;
    drop(server);
    std::fs::remove_file(socket(&dir)).unwrap();
    runtime.reboot();

    let config = AgentConfig {
        offline_after: std::time::Duration::from_millis(50),
        ..config(&dir)
    };
    let network = Arc::new(Memory::default());
    let agent = Agent::start_on(config, &runtime, &network);
    until("all are connected again", || network.connected().len() == 6).await;
    assert!(network.connected().contains(&IpAddr::from([10, 9, 255, 2])));
    agent.stop().await;
}

fn database() -> Object {
    serde_json::from_value(serde_json::json!({
        "apiVersion": "v1", "kind": "Service",
        "metadata": { "name": "db", "namespace": "default", "uid": "uid-db" },
        "spec": { "clusterIP": "10.96.0.7", "ports": [{ "port": 5432 }] },
    }))
    .unwrap()
}

#[tokio::test]
async fn a_difference_that_causes_no_notice_is_repaired() {
    let scene = own_scene(&[pod("web").into()]).await;
    ready(&scene, "web").await;
    let before = scene.network.replaced();
    scene.network.differ(vec![Difference {
        what: "a route is missing".to_owned(),
        notice: Notice::NodeTouched,
    }]);
    until("the network is set again", || scene.network.replaced() > before).await;
    scene.agent.stop().await;
}
