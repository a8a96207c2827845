//! The protocol of an agent's session: registration, assignments down, reports up, and tunnels on demand.

mod addresses;
mod assignments;
mod changes;
mod copies;
mod generation;
mod greeting;
mod labels;
mod limits;
mod node_status;
mod references;
mod register;
mod session;
mod tunnels;
mod updates;
mod volumes;
mod wakes;

use std::sync::Arc;

pub(crate) use copies::Refusals;
pub(crate) use generation::is_of_former_lineage;
pub(crate) use greeting::{Greeting, refresh_greeting};
pub(crate) use session::converse;
pub(crate) use wakes::{Wakes, wake_sessions};

pub(crate) use self::greeting::follow_policies;
use crate::{
    agent_registry::{Agents, Reports},
    alerts::Alerts,
    authorize::Authorizer,
    membership::Membership,
    network::Network,
    replica::Replica,
    usage::Usage,
};

/// Handles and shared state of the agent sessions.
pub(crate) struct Sessions {
    pub replica: Arc<Replica>,
    pub membership: Arc<Membership>,
    pub authorizer: Arc<Authorizer>,
    pub agents: Arc<Agents>,
    pub reports: Reports,
    pub network: Arc<Network>,
    pub usage: Arc<Usage>,
    pub alerts: Arc<Alerts>,
    pub greeting: Greeting,
    pub wakes: Wakes,
    pub refusals: Refusals,
}
