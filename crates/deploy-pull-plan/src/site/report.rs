//! [`SiteReport`]: the state that a site sends to its channel.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use skep_api::{Application, Time, marks};

use super::RequestOutcome;

/// The release of a site, its health, and as much of the reasons as the site shares.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct SiteReport {
    /// The version of the server that reports.
    pub version: String,
    /// The id of the site's cluster.
    pub cluster: String,
    /// Changes with each start of the reporting server, and with each election. Unlike the cluster's id, it is not copied with a disk.
    pub reporter: String,
    /// The last revision that was installed, was rejected, or keeps failing to apply, as `NAME@ID`.
    pub revision: String,
    /// Why that revision does not run.
    pub rejection: String,
    /// The reason of the application's condition `Ready`; empty until it is judged.
    pub health: String,
    /// Why the application is not synced, or not healthy.
    pub problem: String,
    /// The number of nodes.
    pub nodes: usize,
    /// The number of ready nodes.
    pub ready_nodes: usize,
    /// Its name in the channel. This and the later fields are missing from a site of 1.0.0.
    #[serde(skip_serializing_if = "is_default")]
    pub site: String,
    /// Changes when the cluster is restored or recovered.
    #[serde(skip_serializing_if = "is_default")]
    pub lineage: String,
    /// When the report was made, by the site's clock.
    #[serde(skip_serializing_if = "is_default")]
    pub made: Option<Time>,
    /// The revision of the site's state, which orders reports also if the clock is wrong.
    #[serde(skip_serializing_if = "is_default")]
    pub sequence: u64,
    /// Until the next report.
    #[serde(skip_serializing_if = "is_default")]
    pub interval_seconds: u64,
    /// The revision that is being downloaded or applied.
    #[serde(skip_serializing_if = "is_default")]
    pub installing: String,
    /// See [`super::Crashes`].
    #[serde(skip_serializing_if = "is_default")]
    pub crashes: usize,
    /// True while the site takes no release.
    #[serde(skip_serializing_if = "is_default")]
    pub is_suspended: bool,
    /// The level that the site has chosen.
    #[serde(skip_serializing_if = "is_default")]
    pub share: Share,
    /// The public key that has signed the report.
    #[serde(skip_serializing_if = "is_default")]
    pub key: String,
    /// Empty on a stick, which other sites may read.
    #[serde(skip_serializing_if = "is_default")]
    pub details: Details,
    /// On a stick: the details, encrypted for the channel, in Base64.
    #[serde(skip_serializing_if = "is_default")]
    pub encrypted_details: String,
}

/// How much a site tells its channel. Each level includes those before it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Share {
    /// The release and its health.
    #[default]
    Health,
    /// Findings, drift, and the cause of a failure with a container's last lines.
    Findings,
    /// A masked copy of the objects and events.
    State,
    /// The end of each container's log; also the levels of later releases.
    #[serde(other)]
    Logs,
}

/// The reasons behind a report. All texts are masked.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Details {
    /// The first of those that are not silenced, causes before their effects.
    #[serde(skip_serializing_if = "is_default")]
    pub findings: Vec<SiteFinding>,
    /// The first objects that differ from their release, by application.
    #[serde(skip_serializing_if = "is_default")]
    pub drift: BTreeMap<String, Vec<String>>,
    /// The applications that do not follow their source.
    #[serde(skip_serializing_if = "is_default")]
    pub suspended: Vec<String>,
    /// Why the release fails.
    #[serde(skip_serializing_if = "is_default")]
    pub cause: Option<Cause>,
    /// The parts that the site would share, and could not read.
    #[serde(skip_serializing_if = "is_default")]
    pub gaps: Vec<String>,
    /// Free space, for rehearsals.
    #[serde(skip_serializing_if = "is_default")]
    pub room: Option<Room>,
    /// The kinds of requests that the site takes.
    #[serde(skip_serializing_if = "is_default")]
    pub accepts: Vec<String>,
    /// The keys that the site trusts, each a point on P-256 in Base64. Empty unless the list is complete.
    #[serde(skip_serializing_if = "is_default")]
    pub keys: Vec<String>,
    /// The outcomes of the requests that the channel still lists.
    #[serde(skip_serializing_if = "is_default")]
    pub outcomes: Vec<RequestOutcome>,
}

/// The fields of a finding of `skep status` that travel.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct SiteFinding {
    /// Such as `DiskFailing`.
    pub code: String,
    /// `critical` or `warning`.
    pub severity: String,
    /// Such as `node/m1`.
    pub subject: String,
    /// When it began, by the site's clock.
    pub since: Option<Time>,
    /// The finding's message, masked.
    pub problem: String,
    /// The next step at the site.
    pub remedy: String,
}

/// The deepest reason why a release fails.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Cause {
    /// The release that has failed.
    pub revision: String,
    /// Names no pod, so that sites with the same fault have the same text.
    pub summary: String,
    /// The end of the failing container's log, or the scheduler's reasons.
    #[serde(skip_serializing_if = "is_default")]
    pub lines: Vec<String>,
}

/// Free space at a site.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Room {
    /// Free bytes in the directory of downloads.
    pub download_bytes: u64,
    /// Free bytes for images on the fullest node; `None` if a node does not answer.
    pub image_bytes: Option<u64>,
}

impl SiteReport {
    /// True if the revision runs. An application that only upgrades skep is `Empty`.
    pub fn is_healthy(&self) -> bool {
        self.rejection.is_empty() && matches!(&*self.health, "Healthy" | "Empty")
    }

    /// True if waiting does not make the revision healthy.
    pub fn has_failed(&self) -> bool {
        !self.rejection.is_empty() || matches!(&*self.health, "Degraded" | "Incomplete")
    }
}

impl Share {
    /// The names of the levels, in their order.
    pub const NAMES: [&str; 4] = ["health", "findings", "state", "logs"];

    /// `None` for a text that names no level.
    pub fn parse(text: &str) -> Option<Self> {
        let levels = [Self::Health, Self::Findings, Self::State, Self::Logs];
        levels.into_iter().find(|level| level.name() == text.trim())
    }

    /// A mistyped annotation shares the least.
    pub fn of(app: &Application) -> Self {
        let stated = app.metadata.annotations.get(marks::SHARE);
        stated.and_then(|text| Self::parse(text)).unwrap_or_default()
    }

    /// As in the annotation.
    pub fn name(self) -> &'static str {
        Self::NAMES[self as usize]
    }
}

impl SiteFinding {
    /// True if users or data suffer now.
    pub fn is_critical(&self) -> bool {
        self.severity == "critical"
    }
}

pub(super) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
