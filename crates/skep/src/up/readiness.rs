//! Logs whether this machine's node is ready, and if not, why.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use serde_json::Value;
use skep_agent::{ServerAddress, TlsFiles};
use skep_api::{Kind, convert::value_from_struct};
use skep_client::target::Target;
use skep_grpc::cluster_client::ClusterClient;
use skep_proto::{WatchEvent, WatchRequest, watch_event::Type};
use tokio::time::{Instant, sleep, timeout_at};
use tonic::Streaming;

/// A node is not ready at first; that is only logged if it lasts this long.
const WARNING_DELAY: Duration = Duration::from_secs(8);

/// Delay before asking the server again.
const PAUSE: Duration = Duration::from_secs(2);

/// The state of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
enum State {
    Ready,
    /// With the reason, for people.
    NotReady(String),
}

/// Logs changes between ready and not ready, for ever.
pub(super) async fn log_changes(socket: PathBuf, node: String, server: ServerAddress) {
    let mut log = ReadinessLog::new(node);
    if let ServerAddress::Tls { files, .. } = server {
        log.identity = Some(files);
    }
    loop {
        if let Ok(stream) = watch(&socket, &log.node).await {
            log.follow(stream).await;
        }
        // The server is stopping or overloaded; it logs that itself.
        sleep(PAUSE).await;
    }
}

async fn watch(socket: &Path, node: &str) -> anyhow::Result<Streaming<WatchEvent>> {
    let channel = Target::socket(socket).channel(Duration::ZERO).await?;
    let request = WatchRequest {
        kind: Kind::Node.as_str().to_owned(),
        field_selector: format!("metadata.name={node}"),
        ..WatchRequest::default()
    };
    Ok(ClusterClient::new(channel).watch(request).await?.into_inner())
}

/// Remembers what was logged.
struct ReadinessLog {
    node: String,
    /// The node's certificate, if it needs one. Until it has that, a Node of its name is another machine's.
    identity: Option<TlsFiles>,
    now: State,
    logged: Option<State>,
    /// When the current state is to be logged.
    due: Instant,
}

impl ReadinessLog {
    fn new(node: String) -> Self {
        Self {
            now: State::NotReady("it has not registered with the server: its agent says why".to_owned()),
            node,
            identity: None,
            logged: None,
            due: Instant::now() + WARNING_DELAY,
        }
    }

    /// Processes changes until the stream ends.
    async fn follow(&mut self, mut stream: Streaming<WatchEvent>) {
        loop {
            let event = if self.logged.as_ref() == Some(&self.now) {
                stream.message().await
            } else {
                match timeout_at(self.due, stream.message()).await {
                    Ok(event) => event,
                    Err(_) => {
                        self.log_state();
                        continue;
                    }
                }
            };
            let Ok(Some(event)) = event else { return };
            self.handle_event(event);
        }
    }

    fn handle_event(&mut self, event: WatchEvent) {
        let state = match event.r#type() {
            _ if self.identity.as_ref().is_some_and(|files| !files.has_joined()) => return,
            Type::Deleted => State::NotReady("the Node was deleted".to_owned()),
            Type::Added | Type::Modified => state(&value_from_struct(event.object.unwrap_or_default())),
            Type::Unspecified | Type::Bookmark => return,
        };
        if state == State::Ready {
            self.due = Instant::now();
        } else if self.now == State::Ready {
            self.due = Instant::now() + WARNING_DELAY;
        }
        self.now = state;
    }

    fn log_state(&mut self) {
        match &self.now {
            State::Ready => tracing::info!("node {} is ready", self.node),
            State::NotReady(why) => {
                tracing::warn!("node {} is not ready, so no pod starts on it: {why}", self.node);
            }
        }
        self.logged = Some(self.now.clone());
    }
}

/// The state in a Node's conditions.
fn state(node: &Value) -> State {
    let conditions = node["status"]["conditions"].as_array();
    let text = |condition: &Value, field: &str| condition[field].as_str().unwrap_or_default().to_owned();
    let is_ready = |condition: &&Value| condition["type"] == "Ready" && condition["status"] == "True";
    let conditions: Vec<&Value> = conditions.into_iter().flatten().collect();
    if conditions.iter().any(is_ready) {
        return State::Ready;
    }
    let mut reasons: Vec<String> = Vec::new();
    for condition in conditions {
        let is_bad = (condition["type"] == "Ready") != (condition["status"] == "True");
        let message = text(condition, "message");
        if is_bad && !message.is_empty() && !reasons.iter().any(|listed| listed.contains(&message)) {
            reasons.retain(|listed| !message.contains(listed.as_str()));
            reasons.push(message);
        }
    }
    if reasons.is_empty() {
        reasons.push("its agent has not reported its status".to_owned());
    }
    State::NotReady(reasons.join("; "))
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use skep_api::convert::struct_from_value;

    use super::*;

    fn node(conditions: &[(&str, &str, &str)]) -> Value {
        let conditions: Vec<Value> = conditions
            .iter()
            .map(|(name, status, message)| json!({ "type": name, "status": status, "message": message }))
            .collect();
        json!({ "status": { "conditions": conditions } })
    }

    #[test]
    fn the_conditions_explain_why_a_node_is_not_ready() {
        let not_ready = |conditions: &[(&str, &str, &str)]| match state(&node(conditions)) {
            State::NotReady(why) => why,
            State::Ready => "ready".to_owned(),
        };
        assert_eq!(not_ready(&[("Ready", "True", "fine")]), "ready");
        assert_eq!(not_ready(&[]), "its agent has not reported its status");
        assert_eq!(
            not_ready(&[
                ("MemoryPressure", "False", "enough"),
                ("NetworkUnavailable", "True", "Pool overlaps"),
                ("Ready", "False", "no bridge: Pool overlaps"),
                ("DiskPressure", "True", "disk is full"),
            ]),
            "no bridge: Pool overlaps; disk is full"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_starting_node_has_a_grace_period_and_a_ready_one_is_logged_at_once() {
        let event = |node: Value| WatchEvent {
            r#type: Type::Modified.into(),
            object: struct_from_value(node),
            ..WatchEvent::default()
        };
        let mut log = ReadinessLog::new("a".to_owned());
        let wait = |log: &ReadinessLog| log.due.saturating_duration_since(Instant::now());
        assert_eq!(wait(&log), WARNING_DELAY);
        sleep(Duration::from_secs(3)).await;
        log.handle_event(event(node(&[("Ready", "False", "starting")])));
        assert_eq!(
            wait(&log),
            WARNING_DELAY - Duration::from_secs(3),
            "the time goes on"
        );
        log.handle_event(event(node(&[("Ready", "True", "")])));
        assert_eq!(wait(&log), Duration::ZERO);
        log.log_state();
        log.handle_event(event(node(&[("Ready", "False", "the engine is away")])));
        assert_eq!(wait(&log), WARNING_DELAY);
        assert_ne!(log.logged.as_ref(), Some(&log.now));
    }
}
