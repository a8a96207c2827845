//! The pure part of pulling an application: the server's state machine, [`Reconcile::step`], and the messages between the server and
//! the process in `skep-deploy-pull`, [`PullSpec`] and [`PullResponse`].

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
mod site_report;
mod snapshot;
mod sync_condition;

pub use action::{Action, Event, Now, Observation, Requeue, Step};
pub use chart_version::ChartVersion;
pub use dependencies::unmet_dependency;
pub use memory::Memory;
pub use protocol::{Access, Outcome, PullResponse, PullSpec, PullWork, Work};
pub use reconcile::Reconcile;
pub use request::{POLL_REQUEST, is_sync_requested, open_request};
pub use revision::{PINNED_COMMIT, choose_revision, offer_with_chart, short_revision, tree_revision};
pub use site_report::SiteReport;
pub use sync_condition::{Reason, SyncCondition};
