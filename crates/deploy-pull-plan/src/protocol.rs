//! The messages between a server and the process that pulls an application.
//!
//! Both ends are the same program, also during an upgrade (`/proc/self/exe`), so the messages have no versions.

use std::{collections::BTreeMap, path::PathBuf};

use serde::{Deserialize, Deserializer, Serialize};
use skep_api::{ApplicationSource, FromValue, SourceType, Time};

use crate::{
    Access,
    site::{Answer, SiteWork},
};

/// One line of JSON on the standard input of the process, which ends when that is closed.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct PullSpec {
    /// Of the application.
    pub namespace: String,
    /// Of the application.
    pub name: String,
    /// Its source.
    #[serde(deserialize_with = "decode_source")]
    pub source: ApplicationSource,
    /// The texts in the source's Secret, by key.
    pub credentials: BTreeMap<String, String>,
    /// The texts in the Secret with the site's values, if there is one.
    pub values: Option<BTreeMap<String, String>>,
    /// The texts in the Secret of the chart's repository, by key.
    pub chart_credentials: BTreeMap<String, String>,
    /// The text for each entry of `helm.valuesFrom`; `None` for an optional object that is missing.
    pub values_from: Vec<Option<String>>,
    /// Those of `substituteFrom` and `substitute`, merged.
    pub variables: BTreeMap<String, String>,
    /// The files of age identities in the Secret of `decryptionSecretName`.
    pub age_keys: Vec<String>,
    /// The variables and values that come from Secrets, and so are hidden in messages.
    pub secret_texts: Vec<String>,
    /// The locations that the source's files may name besides its own, as entries of `skep.io/allow-sources`: those of the namespace,
    /// or `*` if the account is an administrator.
    pub allowed_sources: Vec<String>,
    /// True at a site of a channel that has rejected its last revision, or rolled it back.
    pub has_refused: bool,
    /// In place of `work`, for a source that names a site.
    pub site_work: Option<Box<SiteWork>>,
    /// For the process alone; it keeps a revision there that waits for its window.
    pub directory: PathBuf,
    /// `None` only asks what the source offers.
    pub work: Option<(Work, Access)>,
}

/// The task of a process that writes to the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Work {
    /// Fetches a revision, and installs it unless the window is closed.
    Pull(PullWork),
    /// Installs the deployed bundle's stored content with the site's present values.
    ChangeValues,
    /// Compares the objects with the last release.
    Compare {
        /// True to undo the differences.
        self_heal: bool,
    },
}

/// The revision of a pull, and the limits on installing it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PullWork {
    /// As the source offers it.
    pub revision: String,
    /// False while the window is closed.
    pub may_switch: bool,
    /// A signed revision from before this time is refused.
    pub not_before: Option<Time>,
    /// True for a sync, which also applies the content of the deployed or the rejected release.
    pub is_forced: bool,
    /// True if somebody has changed the location or the path since the last revision: the path may be of another type.
    pub has_new_origin: bool,
    /// True if the last pull was stopped for this one, before it could roll its release back.
    pub supersedes: bool,
}

/// The standard output of a process that has succeeded. Any other writes its causes to standard error.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PullResponse {
    /// The result of the work.
    pub outcome: Outcome,
    /// The warnings of an installation: sorted, redacted, and with control characters escaped. Empty for other outcomes.
    pub warnings: Vec<String>,
}

/// The result of a process's work.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// A revision, or the references of a repository; nothing for a directory without bundles.
    Offered(String),
    /// A site's report or errands are done; with the channel's answer.
    Answered(Answer),
    /// The revision is ready for the window.
    Fetched,
    /// The revision waits for the upgrade of skep that it has started; with the upgrade's progress.
    Upgrading(String),
    /// The release is pending, and waits for this wave.
    Progressing(String),
    /// With the time at which it was made, if it is signed; and with the way in which its path was read.
    Installed(Option<Time>, Option<SourceType>),
    /// The revision did not become ready or can never be accepted, for this reason, and is not tried again.
    Rejected(String),
    /// The revision is fetched, but cannot be rendered or applied, for this reason. It is tried again, as the cause may be in the cluster.
    Unapplied(String),
    /// The objects were compared with the last release.
    Compared {
        /// The first of those that differ.
        drift: Vec<String>,
        /// The first of those that were restored.
        healed: Vec<String>,
        /// The first lines of a pruning that was due.
        pruned: Vec<String>,
    },
}

/// The decoder of an API type is compiled only in `api`.
fn decode_source<'de, D: Deserializer<'de>>(deserializer: D) -> Result<ApplicationSource, D::Error> {
    ApplicationSource::from_value(serde_json::Value::deserialize(deserializer)?)
        .map_err(serde::de::Error::custom)
}
