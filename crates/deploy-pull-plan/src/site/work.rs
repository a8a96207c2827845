//! [`SiteWork`]: the server's order to the process that talks to a channel.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use skep_api::{Kind, ObjectKey};

use super::{Answer, SiteReport};
use crate::Access;

/// The process adds only what the source's ServiceAccount may read: whoever writes an Application chooses where reports go.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct SiteWork {
    /// False sends the report. True carries out the requests of `answer`, and sends the copy.
    pub is_errand: bool,
    /// The report, as far as the server knows it.
    pub report: SiteReport,
    /// The object that fails.
    pub suspect: Option<Suspect>,
    /// The channel's last answer.
    pub answer: Answer,
    /// The texts in the Secret of [`site_secret_name`], which the server has also without a quorum.
    pub stored: BTreeMap<String, String>,
    /// `None` without the ServiceAccount.
    pub access: Option<Access>,
}

/// A pod or an application that explains the failure of a release.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Suspect {
    /// `Pod` or `Application`.
    pub kind: Kind,
    /// The object's namespace and name.
    pub key: ObjectKey,
    /// Not masked yet.
    pub summary: String,
    /// The details that differ from site to site, if no container has any last lines. Not masked yet.
    pub details: String,
    /// The failing container, and whether its previous run has the last words.
    pub log: Option<(String, bool)>,
}

/// The Secret beside a site's application, with its key and its ledger.
pub fn site_secret_name(application: &str) -> String {
    format!("skep.site.{application}")
}
