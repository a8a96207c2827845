//! Upgrades skep itself, and rolls back when the new program fails.
//!
//! The cluster's side is pure: [`plan`] chooses the machines that restart next, and [`order`] derives each machine's instruction.
//! On a machine, [`follow`] carries the orders out. The installed program is never replaced: new ones are kept in the data
//! directory, and the installed one hands over to them in [`launch`], where it also supervises their trial.
//! A program passes that once it has stayed ready, and each [`Feature`] that worked before works again.

mod daemon;
mod fetch;
mod follow;
mod handover;
mod host;
mod launch;
mod machine;
mod plan;
mod programs;
mod record;
mod supervise;
mod trial;
mod watchdog;

pub use daemon::Daemon;
pub use follow::follow;
pub use host::Host;
pub use launch::launch;
pub use machine::{MANUAL_INSTALL, Machine, Role, SERVER_NAME_ANNOTATION};
pub use plan::{Cluster, order, plan, rollback_obstacle};
pub use trial::{Feature, Finding, Prober, accompany};
pub use watchdog::{sd_notify, start_watchdog};
