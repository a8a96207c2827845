//! Collects what this server knows beside the state. It works without a quorum too.

use std::time::Duration;

use skep_api::{Node, Time};
use skep_observe_metrics::summary::{Space, StoreHealth};
use skep_observe_verdict::{Observed, Server, Sighting};
use skep_state::State;
use skep_store::Role;
use tokio::time::{Instant, timeout};

use crate::{agent_sessions::is_of_former_lineage, clock::now, join, replica::Replica, usage::Usage};

const STORE_TIMEOUT: Duration = Duration::from_secs(3);

/// A slow disk may hold a server up for this long.
const STALL_MAX: Duration = Duration::from_secs(15);

/// The members as the leader sees them.
pub(super) struct RollCall {
    servers: Vec<Server>,
    /// The duration of a linearizable read; `None` without a quorum.
    read: Option<Duration>,
}

impl RollCall {
    pub(super) async fn take(replica: &Replica) -> Self {
        let answered = timeout(STORE_TIMEOUT, Self::ask_leader(replica)).await;
        answered.ok().flatten().unwrap_or_else(|| {
            let members = replica.store.peers().borrow().clone().into_iter();
            let servers = members.map(|member| Server {
                is_reached: member.id == replica.store.server_id(),
                name: member.name,
                ..Server::default()
            });
            Self {
                servers: servers.collect(),
                read: None,
            }
        })
    }

    async fn ask_leader(replica: &Replica) -> Option<Self> {
        let start = Instant::now();
        replica.read(false).await.ok()?;
        let read = Some(start.elapsed());
        let members = replica.store.roll_call().await.ok()?.into_iter();
        let servers = members.map(|status| Server {
            name: status.member.name,
            votes: status.role == Role::Voter,
            is_reached: status.leads || status.reached.is_some(),
            stalled: status.stalled.filter(|stalled| *stalled > STALL_MAX),
            sighting: None,
        });
        Some(Self {
            servers: servers.collect(),
            read,
        })
    }

    pub(super) fn health(&self) -> StoreHealth {
        let helps = |server: &Server| (server.name.clone(), server.is_reached && server.stalled.is_none());
        StoreHealth {
            servers: self.servers.iter().map(helps).collect(),
            voters: self
                .servers
                .iter()
                .filter(|server| server.votes)
                .map(helps)
                .collect(),
            read_millis: self.read.map(|read| read.as_secs_f64() * 1000.0),
        }
    }
}

pub(super) fn observe(usage: &Usage, state: &State, roll_call: RollCall, now: Time) -> Observed {
    let server = own_name(&usage.replica);
    let mut servers = roll_call.servers;
    for one in &mut servers {
        one.sighting = if one.name == server {
            Some(own_sighting(&usage.replica))
        } else {
            usage.sightings.of_server(&one.name)
        };
    }
    let window = usage.window();
    let names = state.list::<Node>(None).map(|node| &node.metadata.name);
    let measured = names.filter(|name| window.report(name, now).is_some());
    let lineage = usage.replica.store.lineage();
    let absent = state
        .list(None)
        .filter(|node| is_of_former_lineage(node, lineage));
    Observed {
        server,
        absent_since_restore: absent.map(|node| node.metadata.name.clone()).collect(),
        has_quorum: roll_call.read.is_some(),
        servers,
        is_joinable: usage.membership.identity.is_some(),
        nodes: usage.sightings.of_nodes(),
        node_disks: measured
            .map(|name| (name.clone(), Space::of_node(&window, name, now)))
            .collect(),
        claims: Space::of_claims(state, &window, now),
        certificates: Vec::from_iter(join::expiries(&usage.membership, state)),
        parsed: Vec::new(),
    }
}

/// Empty until the server has joined.
pub(super) fn own_name(replica: &Replica) -> String {
    let members = replica.store.peers();
    let members = members.borrow();
    let own = members
        .iter()
        .find(|member| member.id == replica.store.server_id());
    own.map_or_default(|member| member.name.clone())
}

fn own_sighting(replica: &Replica) -> Sighting {
    Sighting {
        age: Duration::ZERO,
        clock_ahead_millis: Some(0),
        evidence: replica.evidence.evidence(now()).into(),
        evidence_age: None,
    }
}
