//! One conversation with one agent, from its hello to its end.

use std::{sync::Arc, time::Duration};

use futures::{StreamExt, stream::FuturesOrdered};
use skep_api::{Kind, Node, NodeAddressType, convert, tunnels::Tunnels};
use skep_controllers::{EventNote, heartbeat, is_taken_for_lost};
use skep_pki::Certificate;
use skep_proto::{
    Ack, AgentMessage, ServerMessage, TellAgain, agent_message::Message as Up, server_message::Message,
};
use skep_state::{Change, State};
use tokio::{
    sync::{mpsc, oneshot, watch},
    time::Instant,
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};

use super::{
    addresses,
    assignments::Assignments,
    changes::{note, pod_change},
    limits,
    node_status::status_merge,
    register::{node_in, register, reported_node},
    tunnels,
    volumes::volume_change,
    wakes::{Dirty, Subscriber},
};
use crate::{
    agent_registry::{
        self, Agents, Resend, SERVER_ANNOTATION, Writes,
        registry::{Down, LastContact, Registration, SessionConflict},
    },
    agent_sessions::Sessions,
    alerts,
    authorize::{Authorizer, audit_delivery, check_own_node},
    failure::Failure,
    join,
    network::{Follower, Subscription, subscribe},
    usage,
};

/// Timeout for the `Hello` of a new session.
const HELLO_TIMEOUT: Duration = Duration::from_secs(10);

/// A heartbeat may be so late.
const HEARTBEAT_LATE: Duration = Duration::from_secs(2);

/// Messages from one agent that are not on the log yet; beyond that the session stops reading.
const IN_FLIGHT_MAX: usize = 64;

/// Messages to one agent that may wait.
const WAITING_MAX: usize = 8;

/// Acknowledgements of one session are so far apart: one of them speaks for all messages before it.
const ACKS_APART: Duration = Duration::from_secs(1);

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
    if let Some(caller) = &caller {
        // Before anybody takes the node for alive because another machine has its name.
        join::check_own(&sessions.replica.read(false).await?, &node.metadata.name, caller)?;
    }
    check_not_duplicate(&sessions.agents, &node)?;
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
    let boot_id = &node.status.node_info.boot_id;
    let registration = sessions
        .agents
        .sessions
        .enter(&node.metadata.name, boot_id, down.clone());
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
    };
    tokio::spawn(session.run(up, registration));
    Ok(ReceiverStream::new(messages))
}

/// Refuses a copy of a running machine: it has the same certificate.
fn check_not_duplicate(agents: &Agents, node: &Node) -> Result<(), Status> {
    let grace = heartbeat(agents.replica.view().count(Kind::Node)) + HEARTBEAT_LATE;
    let name = &node.metadata.name;
    let taken = agents
        .sessions
        .check_takeover(name, &node.status.node_info.boot_id, grace);
    taken.map_err(|taken| match taken {
        SessionConflict::Alive => Failure::BadRequest(format!(
            "node {name} is connected from another machine, of which this one may be a copy: remove this agent's data directory and join \
             under another --node-name"
        )),
        SessionConflict::Silent => Failure::Unavailable(format!(
            "node {name} was connected a moment ago, before it was started again or from another machine: this is known within \
             {grace:?}"
        )),
    })?;
    Ok(())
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
        Ok(Writes {
            // After a conflict, the next heartbeat writes it.
            changes: Vec::from_iter(tunnels::change(stored, &self.node).map(Change::update)),
            merges: Vec::from_iter(status_merge(state, &self.node)),
            notes: Vec::new(),
        })
    }
}

/// Sends assignments and acknowledgements, at the pace at which the agent takes them.
async fn send_updates(
    sessions: &Sessions,
    node: &str,
    down: &Down,
    acked: watch::Receiver<u64>,
    mut network: Option<Subscription>,
) -> Result<(), Status> {
    sessions.greeting.refresh(&sessions.membership);
    let mut greeting = sessions.greeting.subscribe();
    let welcome = greeting.borrow_and_update().clone();
    send(down, Message::Welcome((*welcome).clone())).await?;
    // Before the first pod starts, the agent knows who may talk to it.
    for part in network.as_mut().map(Subscription::snapshot).unwrap_or_default() {
        send(down, Message::Network(part)).await?;
    }
    let mut subscriber = sessions.wakes.enter(node);
    let mut assignments = Assignments::new(node);
    let mut acks = Acks::new(acked);
    bring_up_to_date(
        &sessions.authorizer,
        node,
        &mut assignments,
        &mut subscriber,
        &mut acks,
        down,
    )
    .await?;
    loop {
        tokio::select! {
            () = subscriber.woken() => {
                bring_up_to_date(&sessions.authorizer, node, &mut assignments, &mut subscriber, &mut acks, down).await?;
            }
            Ok(()) = greeting.changed() => {
                let welcome = greeting.borrow_and_update().clone();
                send(down, Message::Welcome((*welcome).clone())).await?;
            }
            message = next(&mut network) => send(down, message).await?,
            Ok(messages) = acks.due() => send(down, Message::Ack(Ack { messages })).await?,
        }
    }
}

async fn next(network: &mut Option<Subscription>) -> Message {
    match network {
        Some(network) => network.next().await,
        None => std::future::pending().await,
    }
}

/// Acknowledges the agent's messages once they are committed.
struct Acks {
    acked: watch::Receiver<u64>,
    next_at: Instant,
}

impl Acks {
    fn new(acked: watch::Receiver<u64>) -> Self {
        Self {
            acked,
            next_at: Instant::now(),
        }
    }

    /// The count of committed messages, to piggyback on an outgoing message; 0 if it is unchanged.
    fn piggyback(&mut self) -> u64 {
        if !self.acked.has_changed().unwrap_or(false) {
            return 0;
        }
        self.mark_sent()
    }

    /// The count of committed messages, once it has changed and no outgoing message has carried it in time.
    async fn due(&mut self) -> Result<u64, watch::error::RecvError> {
        tokio::time::sleep_until(self.next_at).await;
        self.acked.changed().await?;
        Ok(self.mark_sent())
    }

    fn mark_sent(&mut self) -> u64 {
        self.next_at = Instant::now() + ACKS_APART;
        *self.acked.borrow_and_update()
    }
}

/// Sends the agent its assignments, if they have changed.
async fn bring_up_to_date(
    authorizer: &Authorizer,
    node: &str,
    assignments: &mut Assignments,
    subscriber: &mut Subscriber,
    acks: &mut Acks,
    down: &Down,
) -> Result<(), Status> {
    let mut dirty = subscriber.dirty();
    while !dirty.is_none() {
        let message = assignments.next(&authorizer.replica.view(), dirty);
        if let Some(mut message) = message {
            message.acknowledged = acks.piggyback();
            audit_delivery(authorizer, node, &message);
            send(down, Message::Assignments(message)).await?;
        }
        let named = assignments.take_named();
        dirty = named.map_or_else(Dirty::none, |named| subscriber.listen_for(named));
    }
    Ok(())
}

async fn send(down: &Down, message: Message) -> Result<(), Status> {
    let gone = |_| Status::cancelled("the agent is gone");
    down.send(Ok(ServerMessage {
        message: Some(message),
    }))
    .await
    .map_err(gone)
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn what_goes_along_is_not_acknowledged_again() {
        let (count, acked) = watch::channel(0);
        let mut acks = Acks::new(acked);
        assert_eq!(acks.piggyback(), 0, "nothing is on the log yet");
        count.send_replace(2);
        assert_eq!(acks.piggyback(), 2);
        assert_eq!(acks.piggyback(), 0);
        assert!(tokio::time::timeout(ACKS_APART * 3, acks.due()).await.is_err());
        count.send_replace(3);
        assert_eq!(
            acks.due().await.unwrap(),
            3,
            "nothing came for it to go along with"
        );
        count.send_replace(4);
        assert!(acks.due().now_or_never().is_none(), "another one is too soon");
        assert_eq!(acks.due().await.unwrap(), 4);
    }
}
