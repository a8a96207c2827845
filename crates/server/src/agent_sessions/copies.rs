//! Refuses a machine that is a copy of a node, or whose node is newer than the state, and reports that while the machine keeps trying.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    net::IpAddr,
    sync::{Arc, Mutex},
    time::Duration,
};

use skep_api::{Kind, Node, NodeAddressType, ObjectKey, marks::ACCEPTED_GENERATION};
use skep_controllers::{EventNote, heartbeat};
use skep_proto::{Hello, Part};
use skep_state::State;
use skep_sys::Locked;
use tokio::time::{Instant, sleep};

use super::{
    Sessions, addresses,
    generation::{Known, Outdated, Record},
};
use crate::{
    agent_registry::{SERVER_ANNOTATION, Writes, registry::SessionConflict},
    failure::Failure,
};

/// A heartbeat may be so late.
const HEARTBEAT_LATE: Duration = Duration::from_secs(2);

/// A refusal is reported for so long after the last attempt. An agent tries each server at least every 10 s in turn.
const REPORTED_FOR: Duration = Duration::from_secs(45);
const POLL: Duration = Duration::from_secs(1);

/// The last refused attempt for each node.
#[derive(Default)]
pub(crate) struct Refusals(Mutex<BTreeMap<String, Instant>>);

/// Returns the generation to record, if the agent keeps one. `state` must be a linearizable read.
///
/// # Errors
/// If the machine may not have the node's session; with the ways to go on.
pub(super) fn admit(
    sessions: &Arc<Sessions>,
    state: &State,
    hello: &Hello,
    node: &Node,
) -> Result<Option<Record>, Failure> {
    let name = &node.metadata.name;
    let stored = state.get::<Node>(&node.metadata.key());
    let store = &sessions.replica.store;
    let mut known = Known::of(state, stored, store.lineage());
    let is_with_server = !hello.server_name.is_empty() || sessions.membership.identity.is_none();
    if is_with_server && store.peers().borrow().len() <= 1 {
        known = known.accepting();
    }
    let machine = match addresses::address(node, NodeAddressType::InternalIP).map(str::parse::<IpAddr>) {
        Some(Ok(address)) => format!("the machine at {address}"),
        _ => "the connecting machine".to_owned(),
    };
    let as_new = "stop skep there, run `skep reset`, and join under another name";
    let refuse = |part, problem: String, remedy: String| {
        let message = format!("node {name}: {problem}. {remedy}");
        // After a reboot, an agent that is refused for good starts no pods: on a copy, they would begin a second history.
        let refusal = match part {
            Part::State => Failure::Unavailable(message),
            _ => Failure::BadRequest(message),
        };
        report(sessions, name, part, problem);
        refusal
    };
    let record = hello
        .generation
        .as_ref()
        .map(|held| known.admit(held))
        .transpose();
    let record = record.map_err(|outdated| match outdated {
        Outdated::Machine => refuse(
            Part::NodeCopy,
            format!("{machine} has an older copy of its disk, and is refused"),
            format!("If that is the original, with the data to go on with: `skep node accept {name}` on a server. If it is a new one: {as_new}"),
        ),
        Outdated::State => refuse(
            Part::State,
            "it knows a later state than the servers, which have gone back to an older disk; it keeps its pods as they are".to_owned(),
            "Restore a later snapshot, or go on with this state: `skep node accept --all`".to_owned(),
        ),
    })?;
    let grace = heartbeat(state.count(Kind::Node)) + HEARTBEAT_LATE;
    match sessions
        .agents
        .sessions
        .check_takeover(name, &run(hello, node), grace)
    {
        Err(SessionConflict::Alive) => Err(refuse(
            Part::NodeCopy,
            format!("it is connected from another machine, of which {machine} may be a copy"),
            format!("Stop one of the two; to make it a new node, {as_new}"),
        )),
        Ok(()) if !stored.is_some_and(|stored| is_heard_elsewhere(sessions, stored, node)) => Ok(record),
        _ => Err(Failure::Unavailable(format!(
            "node {name} was connected a moment ago, before it was started again or from another machine: this is known shortly"
        ))),
    }
}

/// Tells two agents of one node apart. Empty if that cannot be done.
pub(super) fn run(hello: &Hello, node: &Node) -> String {
    let boot_id = &node.status.node_info.boot_id;
    match hello.process {
        0 => boot_id.clone(),
        process => format!("{boot_id}/{process}"),
    }
}

/// True if another server has just heard the node, from another boot or address. That server can tell a reboot from a copy, and is dialled in turn.
fn is_heard_elsewhere(sessions: &Sessions, stored: &Node, node: &Node) -> bool {
    let own = sessions.replica.store.server_id().to_string();
    let peers = sessions.replica.store.peers().borrow().clone();
    let holder = stored.metadata.annotations.get(SERVER_ANNOTATION);
    let holder = holder.filter(|id| **id != own);
    let holder = holder.and_then(|id| peers.iter().find(|member| member.id.to_string() == *id));
    let sightings = &sessions.usage.sightings;
    let address = |node| addresses::address(node, NodeAddressType::InternalIP);
    (stored.status.node_info.boot_id != node.status.node_info.boot_id || address(stored) != address(node))
        && holder.is_some()
        && sightings
            .of_node(&stored.metadata.name)
            .is_some_and(|sighting| sighting.is_fresh())
}

/// Makes the refusal a fault in this server's evidence, until the attempts end or a person has settled it.
fn report(sessions: &Arc<Sessions>, node: &str, part: Part, why: String) {
    match sessions.refusals.0.locked().entry(node.to_owned()) {
        Entry::Occupied(mut last) => {
            last.insert(Instant::now());
            return;
        }
        Entry::Vacant(first) => first.insert(Instant::now()),
    };
    let sessions = Arc::clone(sessions);
    let key = ObjectKey::cluster(node);
    tokio::spawn(async move {
        let Sessions {
            replica, refusals, ..
        } = &*sessions;
        let witness = replica.evidence.witness(part, &key.name, Duration::MAX);
        witness.fails(&why);
        let note = |node| EventNote::warning(node, "node-controller", "Refused", why);
        let writes = Writes {
            notes: Vec::from_iter(replica.view().get::<Node>(&key).map(note)),
            ..Writes::default()
        };
        drop(sessions.reports.submit_report(&key.name, writes, 0).await);
        let acceptance = || {
            let state = replica.view();
            let node = state.get::<Node>(&key);
            node.map(|node| node.metadata.annotations.get(ACCEPTED_GENERATION).cloned())
        };
        let before = acceptance();
        let is_trying = || {
            refusals
                .0
                .locked()
                .get(&key.name)
                .is_some_and(|last| last.elapsed() < REPORTED_FOR)
        };
        while is_trying() && acceptance() == before && !replica.shutdown.is_cancelled() {
            sleep(POLL).await;
        }
        refusals.0.locked().remove(&key.name);
    });
}
