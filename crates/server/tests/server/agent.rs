//! A simulated agent, which reports assigned pods as running and ready, and deleted ones as gone.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex},
};

use serde_json::{Value, json};
use skep_api::convert;
use skep_grpc::node_client::NodeClient;
use skep_proto::{
    AgentMessage, Heartbeat, Hello, PodReport, PodReports, TunnelUp, agent_message::Message as Up,
    open_tunnel::Purpose, server_message::Message as Down, tunnel_down, tunnel_up,
};
use tokio::{
    sync::{mpsc, watch},
    task::JoinHandle,
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming, transport::Channel};

use crate::harness::within;

/// A session with a server, and the received assignments.
pub(crate) struct Agent {
    up: mpsc::Sender<AgentMessage>,
    pub seen: watch::Receiver<Received>,
    task: JoinHandle<Result<(), Status>>,
}

/// The messages that the server has sent to an agent.
#[derive(Clone, Debug, Default)]
pub(crate) struct Received {
    /// Assigned documents by `Kind/namespace/name`.
    pub assigned: BTreeMap<String, Value>,
    pub acked: u64,
    pub snapshots: usize,
    /// Number of requests for the status of all pods.
    pub resyncs: usize,
    /// The network objects, keyed like `assigned`.
    pub network: BTreeMap<String, Value>,
    /// The revision of that.
    pub revision: u64,
    /// The revision that all agents have.
    pub settled: u64,
    pub settings: Value,
}

/// How the agent reacts to assignments.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Behaviour {
    /// Reports pods as running and ready at once.
    Runs,
    /// Records pods without reporting anything.
    Watches,
    /// The same, by an agent that runs the network itself.
    Networks,
}

impl Agent {
    /// Connects a node with 4 CPUs that runs its assignments.
    pub(crate) async fn connect(channel: &Channel, node: &str) -> Self {
        Self::connect_as(channel, node_document(node, "4"), Behaviour::Runs)
            .await
            .unwrap()
    }

    pub(crate) async fn connect_as(
        channel: &Channel,
        node: Value,
        behaviour: Behaviour,
    ) -> Result<Self, Status> {
        let (up, messages) = mpsc::channel(64);
        let hello = Hello {
            node_name: node["metadata"]["name"].as_str().unwrap_or_default().to_owned(),
            version: "test".to_owned(),
            format: skep_api::format::NEWEST,
            node: convert::struct_from_value(node),
            network: behaviour == Behaviour::Networks,
            server_name: String::new(),
            generation: None,
            process: 0,
        };
        up.send(AgentMessage {
            message: Some(Up::Hello(hello)),
        })
        .await
        .unwrap();
        let mut client = NodeClient::new(channel.clone()).max_decoding_message_size(usize::MAX);
        let down = within(client.session(ReceiverStream::new(messages)))
            .await?
            .into_inner();
        let (recorder, seen) = watch::channel(Received::default());
        let task = tokio::spawn(listen(down, up.downgrade(), recorder, client, behaviour));
        Ok(Self { up, seen, task })
    }

    pub(crate) async fn heartbeat(&self) {
        self.send(Up::Heartbeat(Heartbeat::default())).await;
    }

    pub(crate) async fn send(&self, message: Up) {
        self.up
            .send(AgentMessage {
                message: Some(message),
            })
            .await
            .unwrap();
    }

    pub(crate) async fn report(&self, pod: &Value, status: Value) {
        self.send(Up::Pods(PodReports {
            pods: vec![pod_report(pod, Some(status))],
        }))
        .await;
    }

    /// Waits until the received assignments satisfy a condition.
    pub(crate) async fn until(&mut self, wanted: impl FnMut(&Received) -> bool) -> Received {
        within(self.seen.wait_for(wanted))
            .await
            .expect("the session goes on")
            .clone()
    }

    /// Ends the session, and waits until the server has noticed.
    pub(crate) async fn leave(self) {
        let Self { up, seen, task } = self;
        drop((up, seen));
        within(task).await.unwrap().unwrap();
    }

    /// The final status of the session.
    pub(crate) async fn ended(self) -> Result<(), Status> {
        within(self.task).await.unwrap()
    }
}

pub(crate) fn node_document(name: &str, cpu: &str) -> Value {
    let amounts = json!({ "cpu": cpu, "memory": "8Gi", "pods": "110" });
    json!({
        "apiVersion": "v1", "kind": "Node",
        "metadata": { "name": name, "labels": { "kubernetes.io/hostname": name } },
        "status": {
            "capacity": amounts, "allocatable": amounts,
            "conditions": [{ "type": "Ready", "status": "True", "reason": "AgentReady" }],
        },
    })
}

async fn listen(
    mut down: Streaming<skep_proto::ServerMessage>,
    up: mpsc::WeakSender<AgentMessage>,
    recorder: watch::Sender<Received>,
    client: NodeClient<Channel>,
    behaviour: Behaviour,
) -> Result<(), Status> {
    let reported = Arc::new(Mutex::new(BTreeSet::new()));
    while let Some(message) = down.message().await? {
        match message.message {
            Some(Down::Assignments(assignments)) => {
                let reports = take(&recorder, assignments, &mut reported.lock().unwrap());
                if behaviour == Behaviour::Runs
                    && !reports.is_empty()
                    && let Some(up) = up.upgrade()
                {
                    let message = Up::Pods(PodReports { pods: reports });
                    drop(
                        up.send(AgentMessage {
                            message: Some(message),
                        })
                        .await,
                    );
                }
            }
            Some(Down::TellAgain(_)) => recorder.send_modify(|seen| seen.resyncs += 1),
            Some(Down::Ack(ack)) => recorder.send_modify(|seen| seen.acked = ack.messages),
            Some(Down::OpenTunnel(open)) => {
                tokio::spawn(answer(client.clone(), open));
            }
            Some(Down::Network(facts)) => recorder.send_modify(|seen| take_facts(seen, facts)),
            Some(Down::NetworkSettled(settled)) => {
                recorder.send_modify(|seen| seen.settled = settled.revision);
            }
            Some(Down::Welcome(_) | Down::GenerationRecorded(_)) | None => {}
        }
    }
    Ok(())
}

/// Records assignments; returns the reports about them.
fn take(
    recorder: &watch::Sender<Received>,
    assignments: skep_proto::Assignments,
    reported: &mut BTreeSet<String>,
) -> Vec<PodReport> {
    let mut reports = Vec::new();
    recorder.send_modify(|seen| {
        if assignments.snapshot {
            seen.assigned.clear();
            seen.snapshots += 1;
        }
        for gone in &assignments.removals {
            seen.assigned
                .remove(&format!("{}/{}/{}", gone.kind, gone.namespace, gone.name));
        }
        for document in assignments.upserts {
            let document = convert::value_from_struct(document);
            if document["kind"] == "Pod" {
                let uid = document["metadata"]["uid"].as_str().unwrap().to_owned();
                if !document["metadata"]["deletionTimestamp"].is_null() {
                    reports.push(pod_report(&document, None));
                } else if reported.insert(uid) {
                    reports.push(pod_report(&document, Some(ready_status(&document))));
                }
            }
            seen.assigned.insert(name_of(&document), document);
        }
    });
    reports
}

fn take_facts(seen: &mut Received, facts: skep_proto::NetworkFacts) {
    if facts.snapshot {
        seen.network.clear();
    }
    if let Some(settings) = facts.settings {
        seen.settings = json!({ "podCidr": settings.pod_cidr, "serviceCidr": settings.service_cidr });
    }
    for gone in &facts.removals {
        let name = format!("{}/{}/{}", gone.kind, gone.namespace, gone.name);
        seen.network.remove(&name);
    }
    let documents = facts.upserts.into_iter().map(convert::value_from_struct);
    seen.network
        .extend(documents.map(|document| (name_of(&document), document)));
    seen.revision = facts.revision;
}

fn name_of(document: &Value) -> String {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let meta = &document["metadata"];
    format!(
        "{}/{}/{}",
        text(&document["kind"]),
        text(&meta["namespace"]),
        text(&meta["name"])
    )
}

/// The report of a pod: its status, or that it is gone.
pub(crate) fn pod_report(pod: &Value, status: Option<Value>) -> PodReport {
    let text = |name: &str| pod["metadata"][name].as_str().unwrap_or_default().to_owned();
    PodReport {
        namespace: text("namespace"),
        name: text("name"),
        uid: text("uid"),
        gone: status.is_none(),
        status: status.and_then(convert::struct_from_value),
    }
}

pub(crate) fn ready_status(pod: &Value) -> Value {
    let since = "2026-01-01T00:00:00Z";
    let conditions: Vec<Value> = ["Initialized", "ContainersReady", "Ready"]
        .iter()
        .map(|name| json!({ "type": name, "status": "True", "lastTransitionTime": since }))
        .collect();
    let container = |container: &Value| {
        json!({
            "name": container["name"], "image": container["image"], "imageID": "sha256:0", "ready": true,
            "restartCount": 0, "state": { "running": { "startedAt": since } },
        })
    };
    let containers: Vec<Value> = pod["spec"]["containers"]
        .as_array()
        .unwrap()
        .iter()
        .map(container)
        .collect();
    json!({
        "phase": "Running", "podIP": "10.244.0.9", "conditions": conditions, "startTime": since,
        "containerStatuses": containers,
    })
}

/// Logs consist of three lines; a command returns its input and exits with 3. A log that is followed, and the command
/// `vanish`, break off.
async fn answer(mut client: NodeClient<Channel>, open: skep_proto::OpenTunnel) {
    let (up, messages) = mpsc::channel(16);
    let emit = |message| TunnelUp {
        message: Some(message),
    };
    up.send(emit(tunnel_up::Message::Accept(open.tunnel_id)))
        .await
        .unwrap();
    let Ok(response) = client.tunnel(ReceiverStream::new(messages)).await else {
        return;
    };
    let mut down = response.into_inner();
    match open.purpose {
        Some(Purpose::Logs(logs)) => {
            for line in 1..=3 {
                let text = format!("{} line {line}\n", logs.container);
                drop(up.send(emit(tunnel_up::Message::Stdout(text.into()))).await);
            }
            if !logs.follow {
                drop(up.send(emit(tunnel_up::Message::ExitCode(0))).await);
            }
        }
        Some(Purpose::Exec(start)) if start.command[0] == "echo" => {
            while let Ok(Some(message)) = down.message().await {
                match message.message {
                    Some(tunnel_down::Message::Stdin(data)) => {
                        drop(up.send(emit(tunnel_up::Message::Stdout(data))).await);
                    }
                    Some(tunnel_down::Message::StdinClosed(_)) => break,
                    _ => {}
                }
            }
            drop(up.send(emit(tunnel_up::Message::ExitCode(3))).await);
        }
        Some(Purpose::Exec(start)) if start.command[0] == "vanish" => {}
        Some(Purpose::Exec(start)) => {
            let message = format!("exec: \"{}\": executable file not found", start.command[0]);
            let error = skep_proto::TunnelError {
                reason: "BadRequest".to_owned(),
                message,
            };
            drop(up.send(emit(tunnel_up::Message::Error(error))).await);
        }
        _ => {}
    }
    drop(up);
    // Dropping a call cancels it, including unsent messages.
    while let Ok(Some(_)) = down.message().await {}
}
