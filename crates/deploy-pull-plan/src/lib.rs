//! The pure part of pulling an application: the messages between a server and the process in `skep-deploy-pull`.

mod protocol;
mod revision;
mod site_report;

pub use protocol::{Access, Outcome, PullSpec, Work};
pub use revision::{choose_revision, short_revision};
pub use site_report::SiteReport;
