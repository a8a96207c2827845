//! One conversation with one agent, from its hello to its end.

use std::{sync::Arc, time::Duration};

use futures::{StreamExt, stream::FuturesOrdered};
use skep_api::{Node, NodeAddressType, convert, marks::ACCEPTED_GENERATION, tunnels::Tunnels};
use skep_controllers::{EventNote, is_taken_for_lost};
use skep_pki::Certificate;
use skep_proto::{
    AgentMessage, GenerationRecorded, ServerMessage, TellAgain, agent_message::Message as Up,
    server_message::Message,
};
use skep_state::{Change, State};
use tokio::sync::{mpsc, oneshot, watch};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};

use super::{
    addresses,
    changes::{note, pod_change},
    copies,
    generation::Record,
    limits,
    node_status::status_merge,
    register::{node_in, register, reported_node},
    tunnels,
    updates::{send, send_updates},
    volumes::volume_change,
};
use crate::{
    agent_registry::{
        self, Resend, SERVER_ANNOTATION, Writes,
        registry::{Down, LastContact, Registration},
    },
    agent_sessions::Sessions,
    alerts,
    authorize::check_own_node,
    failure::Failure,
    join,
    network::{Follower, subscribe},
    usage,
};

/// Timeout for the `Hello` of a new session.
const HELLO_TIMEOUT: Duration = Duration::from_secs(10);

/// Messages from one agent that are not on the log yet; beyond that the session stops reading.
const IN_FLIGHT_MAX: usize = 64;

/// Messages to one agent that may wait.
const WAITING_MAX: usize = 8;

/// Begins a session: registers the node, which must be the one of the caller's certificate, then lets the conversation run
/// by itself.
pub(crate) async fn converse(
    sessions: Arc<Sessions>,
    caller: Option<Arc<Certificate>>,
    mut up: Streaming<AgentMessage>,
) -> Result<ReceiverStream<Result<ServerMessage, Status>>, Status> {
    let first = tokio::time::timeout(HELLO_TIMEOUT, up.message())
        .await
        .map_err(|_| Status::deadline_exceeded("no hello came in time"))??;
    let Some(Up::Hello(hello)) = first.and_then(|message| message.message) else {
        return Err(Failure::BadRequest("the first message must be hello".to_owned()).into());
    };
    if sessions.membership.is_witness {
        return Err(Failure::Unavailable("this server is a witness: dial another one".to_owned()).into());
    }
    let mut node = reported_node(&hello)?;
    let identity = caller.as_ref().and_then(|caller| caller.identity.as_ref());
    check_own_node(identity, &node.metadata.name)?;
    // Before anybody takes the node for alive because another machine has its name.
    let generation = {
        let state = sessions.replica.read(false).await?;
        if let Some(caller) = &caller {
            join::check_own(&state, &node.metadata.name, caller)?;
        }
        copies::admit(&sessions, &state, &hello, &node)?
    };
    if let Some(generation) = &generation {
        generation.annotate(&mut node);
    }
    sessions.agents.record_heartbeat(&node.metadata.name);
    if sessions.membership.peers.is_some() {
        // The leader must not mark the node as lost again before the next regular heartbeat; and a server that
        // is cut off takes no agents.
        agent_registry::flush_heartbeats(&sessions.agents, vec![node.metadata.name.clone()]).await?;
        let server = sessions.replica.store.server_id().to_string();
        node.metadata
            .annotations
            .insert(SERVER_ANNOTATION.to_owned(), server);
    }
    tunnels::drop_foreign_keys(sessions.replica.view().list(None), &mut node);
    register(&sessions.membership, &node, caller.as_deref()).await?;
    let follower = hello.network.then(|| sessions.network.progress.enter_node());
    let (down, messages) = mpsc::channel(WAITING_MAX);
    let registration =
        sessions
            .agents
            .sessions
            .enter(&node.metadata.name, &copies::run(&hello, &node), down.clone());
    tracing::info!(
        node = node.metadata.name,
        agent = hello.version,
        "agent connected"
    );
    let session = Session {
        sessions,
        node,
        down,
        follower,
        serves_ingresses: crate::network::serves_ingresses(&hello),
        sends_evidence: false,
        checked_address: None,
        resend: Resend::default(),
        generation,
        confirmed_token: None,
    };
    tokio::spawn(session.run(up, registration));
    Ok(ReceiverStream::new(messages))
}

struct Session {
    sessions: Arc<Sessions>,
    /// As the agent last reported it.
    node: Node,
    down: Down,
    /// Where the agent runs the pods' network itself.
    follower: Option<Follower>,
    serves_ingresses: bool,
    /// False for an agent of 1.0.0, of which only its presence is known.
    sends_evidence: bool,
    /// The node's address when it was last compared with those of other nodes.
    checked_address: Option<String>,
    resend: Resend,
    /// The latest that the agent has presented; `None` for an agent of 1.0.0.
    generation: Option<Record>,
    /// Of the last generation that the agent was told to be on the log.
    confirmed_token: Option<u64>,
}

impl Session {
    async fn run(self, up: Streaming<AgentMessage>, registration: Registration) {
        let (acks, acked) = watch::channel(0);
        let sessions = self.sessions.clone();
        let down = self.down.clone();
        let name = self.node.metadata.name.clone();
        let last_contact = registration.last_contact.clone();
        let network = self
            .follower
            .as_ref()
            .map(|_| subscribe(&sessions.network, self.serves_ingresses));
        let end = tokio::select! {
            end = self.listen(up, acks, last_contact) => end,
            end = send_updates(&sessions, &name, &down, acked, network) => end,
            () = registration.replaced.cancelled() => Err(Status::aborted("a newer session of this node has begun")),
            () = registration.removed.cancelled() => Err(Status::permission_denied("this node was removed from the cluster")),
            () = registration.redirected.cancelled() => Err(Status::unavailable("this server is cut off: dial another one")),
            () = sessions.replica.shutdown.cancelled() => Err(Status::unavailable("the server is shutting down")),
        };
        tracing::info!(
            node = name,
            end = end.as_ref().err().map(Status::message),
            "agent disconnected"
        );
        if let Err(status) = end {
            // An agent that does not listen any more needs no farewell.
            drop(tokio::time::timeout(Duration::from_secs(1), down.send(Err(status))).await);
        }
    }

    /// Takes messages in, in order, and counts those that are on the log.
    async fn listen(
        mut self,
        mut up: Streaming<AgentMessage>,
        acks: watch::Sender<u64>,
        last_contact: LastContact,
    ) -> Result<(), Status> {
        let mut in_flight = FuturesOrdered::new();
        loop {
            tokio::select! {
                message = up.message(), if in_flight.len() < IN_FLIGHT_MAX => {
                    let Some(message) = message? else { return Ok(()) };
                    self.sessions.agents.record_heartbeat(&self.node.metadata.name);
                    last_contact.renew();
                    in_flight.push_back(self.take(message).await?);
                }
                Some(written) = in_flight.next() => {
                    let ended = |_| Failure::Unavailable("the server is shutting down".to_owned());
                    written.map_err(ended).flatten()?;
                    acks.send_modify(|count| *count += 1);
                    self.confirm_generation().await?;
                }
            }
        }
    }

    async fn take(
        &mut self,
        message: AgentMessage,
    ) -> Result<oneshot::Receiver<Result<(), Failure>>, Status> {
        let state = self.sessions.replica.view();
        let mut writes = Writes::default();
        let mut bytes = 0;
        match message.message {
            Some(Up::Hello(_)) => {
                return Err(Failure::BadRequest("hello may be sent only once".to_owned()).into());
            }
            Some(Up::Node(document)) => {
                let value = convert::value_from_struct(document);
                match limits::document(&value) {
                    Ok(size) => {
                        let sent = node_in(value).map_err(Failure::BadRequest)?;
                        let report = sent.metadata.annotations.get(Tunnels::ANNOTATION);
                        tunnels::take_report(report, &mut self.node);
                        tunnels::drop_foreign_keys(state.list(None), &mut self.node);
                        self.node.status = sent.status;
                        bytes = size;
                    }
                    Err(why) => self.refuse("the node's status", &why),
                }
                writes = self.node_writes(&state)?;
            }
            Some(Up::NetworkApplied(applied)) => {
                if let Some(follower) = &self.follower {
                    follower.applied(applied.revision);
                }
            }
            Some(Up::IngressTraffic(mut traffic)) => {
                self.check_count(traffic.routes.len());
                traffic.routes.truncate(limits::REPORTS_MAX);
                self.sessions.network.requests.add(&state, traffic);
            }
            Some(Up::Usage(report)) => {
                if let Err(why) = usage::take_report(&self.sessions.usage, &self.node.metadata.name, report) {
                    self.refuse("the usage", &why);
                }
                // An agent of 1.0.0 that reports often enough sends no heartbeats.
                if !self.sends_evidence {
                    usage::take_evidence(&self.sessions.usage, &self.node.metadata.name, None);
                }
                writes = self.heartbeat(&state).await?;
            }
            Some(Up::Heartbeat(heartbeat)) => {
                if let (Some(own), Some(held)) = (&mut self.generation, &heartbeat.generation) {
                    *own = own.advanced(held);
                }
                self.sends_evidence = heartbeat.evidence.is_some();
                usage::take_evidence(&self.sessions.usage, &self.node.metadata.name, heartbeat.evidence);
                writes = self.heartbeat(&state).await?;
            }
            None => writes = self.heartbeat(&state).await?,
            Some(Up::Pods(reports)) => {
                let node = &self.node.metadata.name;
                self.check_count(reports.pods.len());
                for report in reports.pods.into_iter().take(limits::REPORTS_MAX) {
                    let pod = format!("{}/{}", report.namespace, report.name);
                    let before = bytes;
                    match pod_change(&state, node, report, &mut bytes) {
                        Ok(merge) => writes
                            .merges
                            .extend(merge.map(|merge| merge.tracked(bytes - before, &self.resend))),
                        Err(why) => self.refuse(&format!("the status of pod {pod}"), &why),
                    }
                }
            }
            Some(Up::Volume(report)) => match volume_change(&state, &self.node.metadata.name, report) {
                Ok(change) => writes.changes.extend(change),
                Err(why) => self.refuse("the status of a volume", &why),
            },
            Some(Up::Events(reports)) => {
                let node = &self.node.metadata.name;
                self.check_count(reports.events.len());
                for report in reports.events.into_iter().take(limits::REPORTS_MAX) {
                    match limits::event(&report) {
                        Ok(()) => {
                            alerts::forward(&self.sessions.alerts, node, &report);
                            writes.notes.extend(note(&state, node, report));
                        }
                        Err(why) => self.refuse("an event", &why),
                    }
                }
            }
        }
        writes.notes.extend(self.check_address(&state));
        Ok(self
            .sessions
            .reports
            .submit_report(&self.node.metadata.name, writes, bytes)
            .await)
    }

    /// Tells the agent once that its generation is on the log.
    async fn confirm_generation(&mut self) -> Result<(), Status> {
        let own = self.generation.as_ref();
        let Some(own) = own.filter(|own| Some(own.token) != self.confirmed_token) else {
            return Ok(());
        };
        let key = self.node.metadata.key();
        if self
            .sessions
            .replica
            .view()
            .get(&key)
            .and_then(Record::of)
            .as_ref()
            != Some(own)
        {
            return Ok(());
        }
        let Record { token, number, .. } = *own;
        self.confirmed_token = Some(token);
        send(
            &self.down,
            Message::GenerationRecorded(GenerationRecorded { token, number }),
        )
        .await
    }

    fn check_address(&mut self, state: &State) -> Vec<EventNote> {
        let address = addresses::address(&self.node, NodeAddressType::InternalIP);
        if address == self.checked_address.as_deref() {
            return Vec::new();
        }
        self.checked_address = address.map(str::to_owned);
        addresses::conflicts(state, &self.node)
    }

    async fn heartbeat(&self, state: &State) -> Result<Writes, Status> {
        self.resync_pods(state).await?;
        Ok(self.node_writes(state)?)
    }

    fn check_count(&self, count: usize) {
        if count > limits::REPORTS_MAX {
            let why = format!("it has {count} reports, and {} are allowed", limits::REPORTS_MAX);
            self.refuse("the end of a message", &why);
        }
    }

    /// One report is left out; the session goes on.
    fn refuse(&self, what: &str, why: &str) {
        let node = &self.node.metadata.name;
        tracing::warn!(node, "refused {what} that the agent reports: {why}");
    }

    /// A leader that was cut off may mark the node as lost after its agent has reconnected. The agent has reported everything
    /// by then, so the server requests the statuses again, as it does after it has abandoned a report.
    async fn resync_pods(&self, state: &State) -> Result<(), Status> {
        let mut pods = state.pods_on(&self.node.metadata.name);
        if !self.resend.take() && !pods.any(is_taken_for_lost) {
            return Ok(());
        }
        send(&self.down, Message::TellAgain(TellAgain {})).await
    }

    /// The writes that make the stored node match the agent's last report.
    fn node_writes(&self, state: &State) -> Result<Writes, Failure> {
        let key = self.node.metadata.key();
        let stored = state.get::<Node>(&key).ok_or_else(|| {
            Failure::Unavailable(format!("node \"{}\" was deleted: register again", key.name))
        })?;
        let mut changed = tunnels::change(stored, &self.node);
        let recorded = Record::of(stored);
        if let Some(own) = self
            .generation
            .as_ref()
            .filter(|own| recorded.as_ref() != Some(own))
        {
            if recorded.is_some_and(|recorded| own.is_superseded_by(&recorded)) {
                let why = format!(
                    "a copy of node \"{}\" has connected from another machine",
                    key.name
                );
                return Err(Failure::Unavailable(why));
            }
            own.annotate(changed.get_or_insert_with(|| stored.clone()));
        }
        // An acceptance is for one connection. Left in place, it would let an old image pass later.
        if self.generation.is_some() && stored.metadata.annotations.contains_key(ACCEPTED_GENERATION) {
            let node = changed.get_or_insert_with(|| stored.clone());
            node.metadata.annotations.remove(ACCEPTED_GENERATION);
        }
        Ok(Writes {
            // After a conflict, the next heartbeat writes it.
            changes: Vec::from_iter(changed.map(Change::update)),
            merges: Vec::from_iter(status_merge(state, &self.node)),
            notes: Vec::new(),
        })
    }
}
