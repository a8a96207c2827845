//! The messages between a site and its channel, and the site's decisions about them.
//!
//! Sites and channels run different releases of skep, so fields are only added, and each is optional.

mod crashes;
mod ledger;
mod report;
mod request;
mod work;

pub use crashes::{Crashes, Restarts};
pub use ledger::Ledger;
pub use report::{Cause, Details, Room, Share, SiteFinding, SiteReport};
pub use request::{Answer, Errand, Request, RequestOutcome, RequestState};
pub use work::{SiteWork, Suspect, site_secret_name};
