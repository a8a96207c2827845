//! A channel's [`Answer`] to a report, and the [`Request`]s in it.

use std::{collections::BTreeMap, fmt};

use serde::{Deserialize, Serialize};
use skep_api::Time;

use super::report::is_default;

/// A channel's word to one site. Only the requests are signed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Answer {
    /// The revision that the site is to run; empty for none.
    pub revision: String,
    /// False from a channel of 1.0.0.
    #[serde(skip_serializing_if = "is_default")]
    pub takes_copies: bool,
    /// The digest of the channel's copy of the site.
    #[serde(skip_serializing_if = "is_default")]
    pub copy: String,
    /// The open [`Request`]s, each as signed JSON.
    #[serde(skip_serializing_if = "is_default")]
    pub requests: Vec<String>,
    /// On a stick: the public key for which the site encrypts.
    #[serde(skip_serializing_if = "is_default")]
    pub recipient: String,
    /// On a stick: for the id of a delta, that of the bundle which has its layers.
    #[serde(skip_serializing_if = "is_default")]
    pub bases: BTreeMap<String, String>,
}

impl Answer {
    /// The most that a site reads of one.
    pub const BYTES_MAX: usize = 256 << 10;
}

/// An errand for one cluster, from the holder of a key that signs its releases.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Request {
    /// Random.
    pub id: String,
    /// The site's name.
    pub site: String,
    /// The id of its cluster: another channel of the same signer may have a site of that name.
    pub cluster: String,
    /// That of the site's last report. A restore takes the ledger back, so it has to end all earlier requests.
    #[serde(default, skip_serializing_if = "is_default")]
    pub lineage: String,
    /// The last time at which the site may begin it, by the site's clock.
    pub expires: Time,
    /// The login of the person who has asked, for the site's events.
    pub author: String,
    /// The work.
    pub errand: Errand,
}

/// The closed set of things that a channel can ask for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum Errand {
    /// The logs of the pods whose names begin with `prefix`.
    Logs {
        /// The pods' namespace.
        namespace: String,
        /// Empty for all.
        prefix: String,
        /// The number of lines of each container.
        lines: i64,
    },
    /// As `skep support-bundle`, without the machine's files.
    SupportBundle,
    /// Replaces the pods of a Deployment, StatefulSet or DaemonSet.
    Restart {
        /// The workload's namespace.
        namespace: String,
        /// The workload's name.
        name: String,
    },
    /// Has a backup made now.
    Backup {
        /// Empty for the only one.
        schedule: String,
    },
    /// Replaces the keys that may sign releases and requests.
    Trust {
        /// Public keys, in PEM.
        keys: Vec<String>,
    },
    /// A request that a later version of skep has added.
    #[serde(other)]
    Unknown,
}

/// A site's word on a request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct RequestOutcome {
    /// The request's id.
    pub id: String,
    /// The request's progress.
    pub state: RequestState,
    /// One line on the result, or the reason of a failure.
    pub message: String,
    /// The digest of the file that is its result.
    #[serde(skip_serializing_if = "is_default")]
    pub file: String,
}

/// The progress of a request at its site.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum RequestState {
    /// The work is done.
    Done,
    /// The work was begun, and has failed or was cut off.
    Failed,
    /// The work was not begun.
    Refused,
    /// The work has begun; also the states of later releases.
    #[default]
    #[serde(other)]
    Running,
}

impl Errand {
    /// The kinds that a site has to list. Whoever signs its releases could replace its keys by a release too.
    pub const OPTIONAL: [&str; 4] = ["logs", "support-bundle", "restart", "backup"];

    /// As in the site's list.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Logs { .. } => "logs",
            Self::SupportBundle => "support-bundle",
            Self::Restart { .. } => "restart",
            Self::Backup { .. } => "backup",
            Self::Trust { .. } => "trust",
            Self::Unknown => "unknown",
        }
    }

    /// True if a site with this list takes it.
    pub fn is_among(&self, accepts: &[String]) -> bool {
        match self {
            Self::Trust { .. } => true,
            Self::Unknown => false,
            _ => accepts.iter().any(|kind| kind == self.kind()),
        }
    }
}

impl fmt::Display for Errand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.kind())?;
        match self {
            Self::Logs {
                namespace, prefix, ..
            } => write!(f, " {namespace}/{prefix}*"),
            Self::Restart { namespace, name } => write!(f, " {namespace}/{name}"),
            Self::Backup { schedule } if !schedule.is_empty() => write!(f, " {schedule}"),
            Self::Trust { keys } if keys.len() == 1 => f.write_str(" 1 key"),
            Self::Trust { keys } => write!(f, " {} keys", keys.len()),
            _ => Ok(()),
        }
    }
}

impl RequestOutcome {
    /// An outcome without a file.
    pub fn new(id: &str, state: RequestState, message: impl Into<String>) -> Self {
        Self {
            id: id.to_owned(),
            state,
            message: message.into(),
            file: String::new(),
        }
    }
}
