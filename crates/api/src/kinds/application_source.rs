//! The source from which the cluster pulls the releases of an application.

use std::{collections::BTreeMap, time::Duration};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::marks;
use crate::{
    ChartSource, DirectoryOptions, GitSource, HelmOptions, Kind, NotationTrust, ObjectKey, Schedule,
    SourceType, SubstituteReference, Time, duration, is_default,
};

/// Where the cluster fetches releases: one of `git`, `oci`, `chart`, `bundle`, `channel` and `folder`. A source that is away or empty deletes nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ApplicationSource {
    /// A Git repository.
    #[serde(skip_serializing_if = "is_default")]
    pub git: Option<GitSource>,
    /// An artifact in a registry with a gzipped tar file, such as a Helm chart: `NAME:TAG` or `NAME@DIGEST`.
    #[serde(skip_serializing_if = "is_default")]
    pub oci: String,
    /// A chart in a repository. It may stand beside `git` or `oci`, which then has its `valuesFiles`.
    #[serde(skip_serializing_if = "is_default")]
    pub chart: Option<ChartSource>,
    /// An artifact in the cluster's registry, as `NAME@DIGEST`, with all that `git`, `oci` and `chart` would fetch. Nothing is then
    /// fetched from outside. A bundle sets it.
    #[serde(skip_serializing_if = "is_default")]
    pub snapshot: String,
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
    /// For `oci`: the signers of `notation sign`. With `keys` too, one signature of either program is enough.
    #[serde(skip_serializing_if = "is_default")]
    pub notation: Option<NotationTrust>,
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
    /// How `path` is read. By default, its files decide that at the first release, and later ones keep to it.
    #[serde(skip_serializing_if = "is_default")]
    pub r#type: Option<SourceType>,
    /// The namespace of the Helm release, or of the objects that state none; the application's by default.
    #[serde(skip_serializing_if = "is_default")]
    pub target_namespace: String,
    /// How a chart is installed.
    #[serde(skip_serializing_if = "is_default")]
    pub helm: Option<HelmOptions>,
    /// Fields of a kustomization that is laid over the objects: `namespace`, `namePrefix`, `nameSuffix`, `labels`, `commonLabels`,
    /// `commonAnnotations`, `images`, `replicas`, `patches` and `components`.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-strategy" = "replace")))]
    pub kustomize: Option<Value>,
    /// Selects the files of manifests.
    #[serde(skip_serializing_if = "is_default")]
    pub directory: Option<DirectoryOptions>,
    /// Variables, which replace `${NAME}` in the objects. They win over those of `substituteFrom`.
    #[serde(skip_serializing_if = "is_default")]
    pub substitute: BTreeMap<String, String>,
    /// ConfigMaps and Secrets of the application's namespace with variables; later ones win.
    #[serde(skip_serializing_if = "is_default")]
    pub substitute_from: Vec<SubstituteReference>,
    /// A Secret whose keys that end in `.agekey` decrypt the files of SOPS.
    #[serde(skip_serializing_if = "is_default")]
    pub decryption_secret_name: String,
    /// The applications that have to be synced and healthy before a release is installed.
    #[serde(skip_serializing_if = "is_default")]
    pub depends_on: Vec<ApplicationReference>,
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

/// Names another application.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ApplicationReference {
    /// The name of the application.
    pub name: String,
    /// By default, that of the application that names it.
    #[serde(skip_serializing_if = "is_default")]
    pub namespace: String,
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
    /// How `path` was read for the last release.
    #[serde(skip_serializing_if = "is_default")]
    pub r#type: Option<SourceType>,
    /// Why that revision has failed.
    #[serde(skip_serializing_if = "is_default")]
    pub failure: String,
    /// When that revision was made, if it is signed. An older one is refused, as it may be a replay.
    #[serde(skip_serializing_if = "is_default")]
    pub signed_at: Option<Time>,
    /// With `git.version`: the `signedAt` of the first installed tag of this minor version. A higher minor version has to be newer.
    #[serde(skip_serializing_if = "is_default")]
    pub series_signed_at: Option<Time>,
    /// A revision on the server's disk that waits for the window or for a sync wave.
    #[serde(skip_serializing_if = "is_default")]
    pub fetched: String,
    /// A hash of the settings and values with which that was fetched.
    #[serde(skip_serializing_if = "is_default")]
    pub fetched_settings: String,
    /// The first objects that differ from the last release.
    #[serde(skip_serializing_if = "is_default")]
    pub drift: Vec<String>,
    /// The last value of the annotation `skep.io/sync` that was acted on.
    #[serde(skip_serializing_if = "is_default")]
    pub request: String,
}

impl ApplicationSource {
    /// Annotation of an Application: a new value has the source polled now.
    pub const CHECK: &str = marks::CHECK;
    /// Annotation: a new value has the source's revision installed now, regardless of the window and earlier attempts.
    pub const SYNC: &str = marks::SYNC;

    /// The field with the source's location, and its value.
    pub fn location(&self) -> (&'static str, &str) {
        match (&self.git, &self.chart) {
            (Some(git), _) => ("git.url", &git.url),
            _ if !self.oci.is_empty() => ("oci", &self.oci),
            (_, Some(chart)) => ("chart.repository", &chart.repository),
            _ if !self.bundle.is_empty() => ("bundle", &self.bundle),
            _ if !self.channel.is_empty() => ("channel", &self.channel),
            _ => ("folder", &self.folder),
        }
    }

    /// As [`Self::location`], and the repository of a chart beside it.
    pub fn locations(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let chart = self.chart.as_ref().filter(|_| self.has_tree());
        std::iter::once(self.location()).chain(chart.map(|chart| ("chart.repository", &*chart.repository)))
    }

    /// True if this entry of `skep.io/allow-sources` allows the location.
    pub fn is_allowed_by(entry: &str, location: &str) -> bool {
        // Dots could lead up again: also encoded ones, and those with a tab or line break between them, which parsers of URLs drop.
        let is_disguised = |letter: char| letter == '%' || letter.is_control();
        let is_below =
            |rest: &str| entry.ends_with('/') && !rest.contains(is_disguised) && !location.contains("..");
        entry == "*"
            || entry == location
            || entry.strip_suffix('/') == Some(location)
            || location.strip_prefix(entry).is_some_and(is_below)
    }

    /// The objects of the application's namespace that a pull reads.
    pub fn references(&self) -> impl Iterator<Item = (Kind, &str)> {
        let secrets = [
            &self.secret_name,
            &self.values_secret_name,
            &self.decryption_secret_name,
        ];
        let secrets = secrets
            .into_iter()
            .chain(self.chart.iter().map(|chart| &chart.secret_name));
        let values = self.helm.iter().flat_map(|helm| &helm.values_from);
        secrets
            .map(|name| (Kind::Secret, name.as_str()))
            .chain(values.map(|one| (one.kind.into(), one.name.as_str())))
            .chain(
                self.substitute_from
                    .iter()
                    .map(|one| (one.kind.into(), one.name.as_str())),
            )
            .chain([(Kind::ServiceAccount, self.service_account_name.as_str())])
            .filter(|(_, name)| !name.is_empty())
    }

    /// `targetNamespace`, or else the application's.
    pub fn namespace_or<'a>(&'a self, own: &'a str) -> &'a str {
        if self.target_namespace.is_empty() {
            own
        } else {
            &self.target_namespace
        }
    }

    /// True if variables are substituted; else `${NAME}` stays as it is.
    pub fn substitutes(&self) -> bool {
        !self.substitute.is_empty() || !self.substitute_from.is_empty()
    }

    /// True if its revisions have the files of a Git repository or an artifact.
    pub fn has_tree(&self) -> bool {
        self.git.is_some() || !self.oci.is_empty()
    }

    /// True if its revisions are bundles.
    pub fn has_bundles(&self) -> bool {
        !self.has_tree() && self.chart.is_none()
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

impl ApplicationReference {
    /// Takes the namespace of the application that has the reference.
    pub fn key(&self, own: &str) -> ObjectKey {
        ObjectKey::new(
            if self.namespace.is_empty() {
                own
            } else {
                &self.namespace
            },
            &self.name,
        )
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
