//! The pure part of pulling an application: the server's state machine, [`Reconcile::step`], and the messages between the server and
//! the process in `skep-deploy-pull`, [`PullSpec`] and [`PullResponse`]. [`site`] has those between a site and its channel.

mod access;
mod action;
mod chart_version;
mod dependencies;
mod memory;
mod offer;
mod protocol;
mod reconcile;
mod references;
mod request;
mod revision;
pub mod site;
mod snapshot;
mod sync_condition;

pub use access::Access;
pub use action::{Action, Event, Now, Observation, Requeue, Step};
pub use chart_version::ChartVersion;
pub use dependencies::unmet_dependency;
pub use memory::Memory;
pub use protocol::{Outcome, PullResponse, PullSpec, PullWork, Work};
pub use reconcile::Reconcile;
pub use references::ReferenceError;
pub use request::{POLL_REQUEST, is_sync_requested, open_request};
pub use revision::{PINNED_COMMIT, choose_revision, offer_with_chart, short_revision, tree_revision};
pub use sync_condition::{Reason, SyncCondition};
