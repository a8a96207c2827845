//! The pure part of pulling an application: the server's state machine, [`Reconcile::step`], and the messages between the server and
//! the process in `skep-deploy-pull`, [`PullSpec`] and [`PullResponse`].

mod action;
mod memory;
mod offer;
mod protocol;
mod reconcile;
mod references;
mod revision;
mod site_report;
mod sync_condition;

pub use action::{Action, Event, Now, Observation, Requeue, Step};
pub use memory::Memory;
pub use protocol::{Access, Outcome, PullResponse, PullSpec, Work};
pub use reconcile::Reconcile;
pub use revision::{choose_revision, short_revision};
pub use site_report::SiteReport;
pub use sync_condition::{Reason, SyncCondition};
