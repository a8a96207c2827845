//! The source from which the cluster pulls the releases of an application.

use std::time::Duration;

use semver::VersionReq;
use serde::{Deserialize, Serialize};

use crate::{Schedule, Time, duration, is_default};

/// Where the cluster fetches releases: one of `git`, `oci`, `bundle`, `channel` and `folder`. A source that is away or empty deletes nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ApplicationSource {
    /// A Git repository.
    #[serde(skip_serializing_if = "is_default")]
    pub git: Option<GitSource>,
    /// An artifact in a registry whose first layer is a gzipped tar file, such as a Helm chart: `NAME:TAG` or `NAME@DIGEST`.
    #[serde(skip_serializing_if = "is_default")]
    pub oci: String,
    /// The URL of a bundle.
    #[serde(skip_serializing_if = "is_default")]
    pub bundle: String,
    /// The URL of a channel, which `skep fleet serve` provides. The cluster reports its state there, and gets its bundle.
    #[serde(skip_serializing_if = "is_default")]
    pub channel: String,
    /// This cluster's name in the channel. With `folder`, the stick is one that `skep fleet stick` has written.
    #[serde(skip_serializing_if = "is_default")]
    pub site: String,
    /// A directory of a server, such as a mounted stick. Without `site`, its newest bundle is installed.
    #[serde(skip_serializing_if = "is_default")]
    pub folder: String,
    /// The server that fetches; the leader by default. Name the one that has the directory.
    #[serde(skip_serializing_if = "is_default")]
    pub server: String,
    /// In a repository or artifact: a chart, a kustomization, a Compose project, or manifests; the root by default. In a directory or
    /// channel: a pattern for the names with which its bundles were created, such as `shop-*`.
    #[serde(skip_serializing_if = "is_default")]
    pub path: String,
    /// Public keys, of which one must have signed: those of SSH or OpenPGP for commits, PEM for artifacts and bundles. Bundles need one.
    #[serde(skip_serializing_if = "is_default")]
    pub keys: Vec<String>,
    /// A Secret with `username` and `password`, or `identity` and `known_hosts`; with `ca.crt`; with the token `webhook`.
    #[serde(skip_serializing_if = "is_default")]
    pub secret_name: String,
    /// A Secret with the site's values: `values.yaml` for a chart, `RELEASE.yaml` for a chart of a bundle, `patches.yaml` for manifests,
    /// `variables.env` for a Compose file.
    #[serde(skip_serializing_if = "is_default")]
    pub values_secret_name: String,
    /// A chart's values files, from the root of the repository or artifact; later ones win.
    #[serde(skip_serializing_if = "is_default")]
    pub values_files: Vec<String>,
    /// The ServiceAccount with whose rights releases are installed.
    pub service_account_name: String,
    /// How often the source is polled, from `1s` to `720h`; `3m` by default, and `10s` for a directory.
    #[serde(skip_serializing_if = "is_default")]
    pub interval: String,
    /// With `rollbackOnFailure`: how long each workload has to become ready, up to `1h`; `5m` by default. Also for Helm's hooks.
    #[serde(skip_serializing_if = "is_default")]
    pub timeout: String,
    /// When releases may be switched and drift corrected; always by default. They are fetched at once.
    #[serde(skip_serializing_if = "is_default")]
    pub window: Option<ReleaseWindow>,
    /// True stops looking at the source.
    #[serde(skip_serializing_if = "is_default")]
    pub suspend: bool,
    /// True undoes changes to the objects; else they are only reported.
    #[serde(skip_serializing_if = "is_default")]
    pub mend_drift: bool,
    /// True waits for the workloads, and goes back to the deployed release if they do not become ready.
    #[serde(skip_serializing_if = "is_default")]
    pub rollback_on_failure: bool,
    /// True first upgrades the servers and agents to a bundle's skep, unless that is an older version.
    #[serde(skip_serializing_if = "is_default")]
    pub upgrade_skep: bool,
    /// True keeps all objects that a release drops.
    #[serde(skip_serializing_if = "is_default")]
    pub keep_dropped: bool,
    /// True also deletes the claims and namespaces that a release drops, with their data.
    #[serde(skip_serializing_if = "is_default")]
    pub delete_claims: bool,
    /// True also deletes the CustomResourceDefinitions that a release drops, with all their objects.
    #[serde(skip_serializing_if = "is_default")]
    pub delete_definitions: bool,
}

/// A repository, and at most one of `branch`, `tag` and `version`; its default branch without any.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct GitSource {
    /// `https://`, `http://`, `ssh://` or `USER@HOST:PATH`.
    pub url: String,
    /// A branch.
    #[serde(skip_serializing_if = "is_default")]
    pub branch: String,
    /// A tag.
    #[serde(skip_serializing_if = "is_default")]
    pub tag: String,
    /// A range such as `1.x`, `~1.4` or `>=1.2, <2`: the highest tag in it, with or without a leading `v`.
    #[serde(skip_serializing_if = "is_default")]
    pub version: String,
}

/// A recurring time window for releases.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ReleaseWindow {
    /// When it opens, as a CronJob's schedule.
    pub schedule: String,
    /// How long it stays open, at least `1m`. An installation that has begun is completed.
    pub duration: String,
    /// That of the schedule; UTC by default.
    #[serde(skip_serializing_if = "is_default")]
    pub time_zone: String,
}

/// The progress of pulling an application's source.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct SourceStatus {
    /// A hash of the `source` that the condition `Synced` is about.
    #[serde(skip_serializing_if = "is_default")]
    pub observed: String,
    /// The last revision that was installed, or has failed and is not tried again.
    #[serde(skip_serializing_if = "is_default")]
    pub revision: String,
    /// A hash of the settings and values with which that was done.
    #[serde(skip_serializing_if = "is_default")]
    pub settings: String,
    /// Why that revision has failed.
    #[serde(skip_serializing_if = "is_default")]
    pub failure: String,
    /// When that revision was made, if it is signed. An older one is refused, as it may be a replay.
    #[serde(skip_serializing_if = "is_default")]
    pub signed_at: Option<Time>,
    /// The first objects that differ from the last release.
    #[serde(skip_serializing_if = "is_default")]
    pub drift: Vec<String>,
    /// The last value of the annotation `skep.io/sync` that was acted on.
    #[serde(skip_serializing_if = "is_default")]
    pub request: String,
}

impl ApplicationSource {
    /// Annotation of an Application: a new value has the source polled now.
    pub const CHECK: &str = "skep.io/check";
    /// Annotation: a new value has the source's revision installed now, regardless of the window and earlier attempts.
    pub const SYNC: &str = "skep.io/sync";

    /// The field with the source's location, and its value.
    pub fn location(&self) -> (&'static str, &str) {
        match &self.git {
            Some(git) => ("git.url", &git.url),
            None if !self.oci.is_empty() => ("oci", &self.oci),
            None if !self.bundle.is_empty() => ("bundle", &self.bundle),
            None if !self.channel.is_empty() => ("channel", &self.channel),
            None => ("folder", &self.folder),
        }
    }

    /// True if its revisions are bundles.
    pub fn has_bundles(&self) -> bool {
        self.git.is_none() && self.oci.is_empty()
    }

    /// Changes with any of its fields. The application's generation would not do: each release raises that.
    pub fn fingerprint(&self) -> String {
        let json = serde_json::to_vec(self).expect("all keys are strings");
        format!("{:016x}", crate::hash::fnv(&[&json]))
    }

    /// The interval, or its default.
    pub fn every(&self) -> Duration {
        let default = Duration::from_secs(if self.folder.is_empty() { 180 } else { 10 });
        duration::parse(&self.interval).unwrap_or(default)
    }

    /// The timeout, or its default.
    pub fn time_limit(&self) -> Duration {
        duration::parse(&self.timeout).unwrap_or(Duration::from_mins(5))
    }
}

impl GitSource {
    /// Parses `version`. As in Helm and npm, a version without an operator stands for itself, and spaces may separate comparisons.
    pub fn version_range(&self) -> Result<VersionReq, semver::Error> {
        let mut comparisons = Vec::new();
        let mut operator = "";
        for word in self.version.split([' ', ',']).filter(|word| !word.is_empty()) {
            let version = word.trim_start_matches(['<', '>', '=', '~', '^']);
            if version.len() < word.len() {
                operator = &word[..word.len() - version.len()];
            }
            if !version.is_empty() {
                let is_exact = operator.is_empty() && !version.contains(['x', 'X', '*']);
                comparisons.push(format!(
                    "{}{}",
                    if is_exact { "=" } else { operator },
                    version.trim_start_matches('v')
                ));
                operator = "";
            }
        }
        comparisons.extend((!operator.is_empty()).then(|| operator.to_owned()));
        VersionReq::parse(&comparisons.join(", "))
    }
}

impl ReleaseWindow {
    /// When it opens next, in time and in words; `None` while it is open.
    pub fn closed_until(&self, now: Time) -> Option<(Time, String)> {
        let schedule = Schedule::new(&self.schedule, &self.time_zone).ok()?;
        let length = i64::try_from(duration::parse(&self.duration).ok()?.as_millis()).ok()?;
        let since = Time::from_millis(now.as_millis().saturating_sub(length));
        let opening = schedule.next(since, since).filter(|opening| *opening > now)?;
        Some((opening, schedule.format_time(opening)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_window_is_open_from_its_start_until_before_its_end() {
        let window = ReleaseWindow {
            schedule: "0 23 * * *".to_owned(),
            duration: "2h".to_owned(),
            time_zone: String::new(),
        };
        let closed_until = |minute: i64| {
            window
                .closed_until(Time::from_secs(minute * 60))
                .map(|(time, _)| time.as_millis() / 3_600_000)
        };
        assert_eq!(
            [23 * 60 - 1, 23 * 60, 25 * 60 - 1, 25 * 60].map(closed_until),
            [Some(23), None, None, Some(47)]
        );
    }
}
