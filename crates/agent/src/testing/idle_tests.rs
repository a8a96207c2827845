//! Idle pods sleep through the engine's lists, unless a list has news.

use std::{sync::Arc, time::Duration};

use skep_agent_node::{clock, config::AgentConfig};
use skep_agent_runtime::RunState;

use super::{
    FakeRuntime, FakeServer,
    scene::{Agent, config, is_ready, node, pod, socket, uid, until},
};

#[tokio::test]
async fn an_idle_pod_learns_of_an_exit_whose_event_was_lost() {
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
    server.snapshot(&[node(), pod("web").into()]).await;
    server.status(&uid("web"), "it runs", is_ready).await;

    let mut container = runtime.all().remove(0);
    container.state = RunState::Exited {
        code: 1,
        oom_killed: false,
        message: String::new(),
        started: Some(clock::now()),
        finished: clock::now(),
    };
    runtime.put(container);
    until("it runs again", || {
        runtime.running() == ["skep_main_web_default_uidweb_1"]
    })
    .await;
    agent.stop().await;
}
