//! Servers and nodes, as far as an upgrade depends on them.

use std::time::Duration;

pub use skep_api::marks::SERVER_NAME as SERVER_NAME_ANNOTATION;
use skep_api::{
    Kind, MachineUpgrade, Node, NodeCondition, NodeConditionType, Time, Upgrade, UpgradeSpec, UpgradeStep,
    well_known,
};

/// The instructions for the administrator of a machine that cannot upgrade itself.
pub const MANUAL_INSTALL: &str =
    "run `tar xf BUNDLE install.sh && sh install.sh BUNDLE` there and restart skep";

const MESSAGE_CHARS_MAX: usize = 300;

/// The daemon of a machine. `skep up` counts as a server if it runs one that others can join, else as a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// `skep server`.
    Server,
    /// `skep agent` or `skep up`.
    Node,
}

/// A server or node in an upgrade.
#[derive(Clone, Debug)]
pub struct Machine {
    /// Its daemon.
    pub role: Role,
    /// `server/NAME` or `node/NAME`.
    pub id: String,
    /// The pool of a node; may be empty.
    pub pool: String,
    /// True for a server that counts towards the quorum.
    pub votes: bool,
    /// True for the leading server.
    pub leads: bool,
    /// How long it is known to be unreachable or not ready; `None` while it is ready.
    pub away: Option<Duration>,
    /// How far it is.
    pub step: UpgradeStep,
    /// Its progress, or the cause of its failure.
    pub message: String,
}

impl Role {
    /// `server/NAME` or `node/NAME`.
    pub fn id(self, name: &str) -> String {
        match self {
            Self::Server => format!("server/{name}"),
            Self::Node => format!("node/{name}"),
        }
    }
}

impl Machine {
    /// A reachable server without a vote.
    pub fn server(upgrade: &Upgrade, name: &str) -> Self {
        Self::new(upgrade, Role::Server, name, upgrade.status.servers.get(name))
    }

    /// A node, as its object describes it.
    pub fn node(upgrade: &Upgrade, node: &Node, now: Time) -> Self {
        let meta = &node.metadata;
        let ready = NodeCondition::find(&node.status.conditions, NodeConditionType::Ready);
        let since = ready
            .and_then(|ready| ready.last_transition_time)
            .unwrap_or_default();
        let mut machine = Self {
            pool: meta.labels.get(well_known::POOL).cloned().unwrap_or_default(),
            away: (!node.is_ready()).then(|| now.since(since)),
            ..Self::new(upgrade, Role::Node, &meta.name, node.status.upgrade.as_ref())
        };
        if !node.supports_format(Kind::Upgrade.since()) {
            machine.step = UpgradeStep::Manual;
            machine.message = format!("its release cannot upgrade itself: {MANUAL_INSTALL}");
        }
        machine
    }

    fn new(upgrade: &Upgrade, role: Role, name: &str, report: Option<&MachineUpgrade>) -> Self {
        let report = report.filter(|report| report.uid == upgrade.metadata.uid);
        let MachineUpgrade { step, message, .. } = report.cloned().unwrap_or_default();
        // A node's own text goes into the upgrade's status, and to terminals.
        let message = message
            .chars()
            .filter(|c| !c.is_control())
            .take(MESSAGE_CHARS_MAX)
            .collect();
        Self {
            role,
            id: role.id(name),
            pool: String::new(),
            votes: false,
            leads: false,
            away: None,
            step,
            message,
        }
    }

    /// Pools go in the order of this number, then of their names.
    pub fn pool_position(&self, spec: &UpgradeSpec) -> usize {
        spec.pools
            .iter()
            .position(|pool| *pool == self.pool)
            .unwrap_or(usize::MAX)
    }

    /// The id with the machine's state, such as `node/a (Fetching: 40%)`.
    pub(crate) fn describe(&self) -> String {
        match (self.away, self.message.as_str()) {
            (Some(_), _) if self.step != UpgradeStep::Failed => format!("{} (not ready)", self.id),
            (_, "") => format!("{} ({:?})", self.id, self.step),
            (_, message) => {
                format!("{} ({:?}: {message})", self.id, self.step)
            }
        }
    }
}
