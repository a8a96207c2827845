//! Applications: the record of what is installed.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::marks;
use crate::{
    ApplicationSource, Condition, ConditionStatus, Kind, ObjectKey, ObjectMeta, SourceStatus, Time,
    is_default,
};

/// The objects that a bundle, chart, stack or set of manifests has installed, with its last releases. The installing commands write it;
/// with a `source`, the cluster pulls its releases.
/// Deleting it deletes none of its objects: `skep app rm` does.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Application {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// The source, the releases and their objects.
    pub spec: ApplicationSpec,
    /// Observed state.
    #[serde(skip_serializing_if = "is_default")]
    pub status: ApplicationStatus,
}

/// The source of an application, and the record of its releases and objects. `apply` and `replace` of a manifest leave the record as it is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ApplicationSpec {
    /// Where the cluster fetches its releases. Besides `historyLimit`, the only field that people write.
    #[serde(skip_serializing_if = "is_default")]
    pub source: Option<ApplicationSource>,
    /// The origin that its releases have in common, such as `bundle shop`. A later release finds its application by this.
    #[serde(skip_serializing_if = "is_default")]
    pub origin: String,
    /// How many releases are kept, from 1 to 50; 5 by default. The last one that was deployed is always kept.
    pub history_limit: i32,
    /// The kept releases, oldest first.
    #[serde(skip_serializing_if = "is_default")]
    pub releases: Vec<ApplicationRelease>,
    /// The objects that releases have applied, and none has deleted; sorted.
    #[serde(skip_serializing_if = "is_default")]
    pub objects: Vec<ApplicationObject>,
    /// Its Helm releases as `NAMESPACE/NAME`, in the order of installation.
    #[serde(skip_serializing_if = "is_default")]
    pub charts: Vec<String>,
}

/// One version of an application, with the site's values.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ApplicationRelease {
    /// Counts up; for the method `Helm`, it is Helm's revision.
    pub number: i32,
    /// How it is applied.
    pub method: ReleaseMethod,
    /// Its progress.
    pub phase: ReleasePhase,
    /// Where it comes from, for people.
    #[serde(skip_serializing_if = "is_default")]
    pub source: String,
    /// When it was begun, by the clock of the installing machine.
    #[serde(skip_serializing_if = "is_default")]
    pub time: Option<Time>,
    /// Why it has failed.
    #[serde(skip_serializing_if = "is_default")]
    pub message: String,
    /// The digest of its content.
    #[serde(skip_serializing_if = "is_default")]
    pub digest: String,
    /// The number of Secrets `skep.app.NAME.vNUMBER.PART` that hold its content.
    #[serde(skip_serializing_if = "is_default")]
    pub parts: i32,
    /// True if its content has patches or variables of the site, which the next release gets too.
    #[serde(skip_serializing_if = "is_default")]
    pub has_site_values: bool,
    /// Its images, which count as in use.
    #[serde(skip_serializing_if = "is_default")]
    pub images: Vec<String>,
}

/// How a release is applied.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum ReleaseMethod {
    /// As a bundle: first the manifests, then the charts.
    #[default]
    Manifests,
    /// By Helm alone, which also keeps the content.
    Helm,
    /// As the objects of a Compose file.
    Stack,
}

/// The progress of a release.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum ReleasePhase {
    /// It is being installed, or its installation was cut off.
    #[default]
    Pending,
    /// It is the last one that was installed completely.
    Deployed,
    /// It could not be installed, or did not become ready.
    Failed,
    /// It was deployed, and a later one has replaced it.
    Superseded,
}

/// An object of an application.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ApplicationObject {
    /// The API group; empty for the core group.
    #[serde(skip_serializing_if = "is_default")]
    pub group: String,
    /// Such as `Deployment`.
    pub kind: String,
    /// Empty for a kind without namespaces.
    #[serde(skip_serializing_if = "is_default")]
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// The Helm release that manages it, as `NAMESPACE/NAME`.
    #[serde(skip_serializing_if = "is_default")]
    pub chart: String,
    /// True if the last release no longer has it, and it was not deleted; also for a hook that need not exist.
    #[serde(skip_serializing_if = "is_default")]
    pub dropped: bool,
}

/// Observed state of an application.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ApplicationStatus {
    /// The generation that the conditions are about.
    #[serde(skip_serializing_if = "is_default")]
    pub observed_generation: i64,
    /// `Ready`, with the reason `Healthy`, `Empty`, `Installing`, `Failed`, `Incomplete`, `Degraded` or `Progressing`. With a source
    /// also `Synced`, with `Synced`, `Drifted`, `Progressing`, `DependencyNotReady`, `Waiting`, `Upgrading`, `Absent`, `Unreachable`, `Failed`,
    /// `Rejected`, `Misconfigured` or `Suspended`. With other applications among its objects also `Prunable`.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "type")))]
    pub conditions: Vec<Condition>,
    /// The progress of pulling the source.
    #[serde(skip_serializing_if = "is_default")]
    pub source: Option<SourceStatus>,
}

impl Application {
    /// The type of the condition with its health.
    pub const READY: &str = "Ready";
    /// The type of the condition about its source.
    pub const SYNCED: &str = "Synced";
    /// The type of the condition that its own objects are healthy, and all its children are [settled](Self::is_settled).
    pub const PRUNABLE: &str = "Prunable";
    /// Annotation: the number of a pulled release that has yet to prune.
    pub const PRUNE_PENDING: &str = marks::PRUNE_PENDING;
    /// Annotation: how far the waves and hooks of an unfinished release have got.
    pub const SYNC_PROGRESS: &str = marks::SYNC_PROGRESS;
    /// Annotation: the application that has dropped this one, as `NAMESPACE/NAME`.
    pub const DROPPED_BY: &str = marks::DROPPED_BY;
    /// The annotations that are part of the record.
    pub const RECORD_ANNOTATIONS: [&str; 4] = [
        Self::PRUNE_PENDING,
        Self::SYNC_PROGRESS,
        Self::DROPPED_BY,
        crate::marks::RELEASE_BACKUPS,
    ];

    /// A subcommand of `skep app` for this application, to quote in advice.
    pub fn command(&self, verb: &str) -> String {
        format!(
            "`skep app {verb} {} -n {}`",
            self.metadata.name, self.metadata.namespace
        )
    }

    /// Its health; `None` until the leader has judged this generation.
    pub fn health(&self) -> Option<&Condition> {
        Condition::find(&self.status.conditions, Self::READY)
            .filter(|_| self.status.observed_generation >= self.metadata.generation)
    }

    /// True if the last release has dropped objects that are deleted once it is healthy.
    pub fn has_pending_pruning(&self) -> bool {
        let noted = self.metadata.annotations.get(Self::PRUNE_PENDING);
        noted
            .zip(self.spec.releases.last())
            .is_some_and(|(noted, last)| noted.parse() == Ok(last.number))
    }

    /// True if that release is healthy; its children only have to be settled.
    pub fn is_pruning_due(&self) -> bool {
        let prunable = Condition::find(&self.status.conditions, Self::PRUNABLE);
        let is_due = |health| prunable.unwrap_or(health).status == ConditionStatus::True;
        self.has_pending_pruning() && self.health().is_some_and(is_due)
    }
}

impl Default for ApplicationSpec {
    fn default() -> Self {
        Self {
            source: None,
            origin: String::new(),
            history_limit: 5,
            releases: Vec::new(),
            objects: Vec::new(),
            charts: Vec::new(),
        }
    }
}

impl ApplicationSpec {
    /// The last release that was installed completely.
    pub fn deployed(&self) -> Option<&ApplicationRelease> {
        let mut releases = self.releases.iter();
        releases.rfind(|release| release.phase == ReleasePhase::Deployed)
    }

    /// Where an object is in the list, or else where it belongs.
    ///
    /// # Errors
    /// If it is not listed.
    pub fn position(&self, identity: ObjectIdentity<'_>) -> Result<usize, usize> {
        self.objects
            .binary_search_by(|object| object.identity().cmp(&identity))
    }
}

/// Namespace, kind, name and group: the identity of an object, in sort order.
pub type ObjectIdentity<'a> = (&'a str, &'a str, &'a str, &'a str);

impl ApplicationObject {
    /// The entry of an object.
    pub fn new(kind: Kind, namespace: &str, name: &str) -> Self {
        Self {
            group: kind.group().to_owned(),
            kind: kind.as_str().to_owned(),
            namespace: namespace.to_owned(),
            name: name.to_owned(),
            ..Self::default()
        }
    }

    /// Without the version of its kind, which a release may change.
    pub fn identity(&self) -> ObjectIdentity<'_> {
        (&self.namespace, &self.kind, &self.name, &self.group)
    }

    /// Its namespace and name.
    pub fn key(&self) -> ObjectKey {
        ObjectKey::new(&self.namespace, &self.name)
    }

    /// True if it is of this kind.
    pub fn is_of(&self, kind: Kind) -> bool {
        self.kind == kind.as_str() && self.group == kind.group()
    }
}

impl fmt::Display for ApplicationObject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.kind.to_lowercase(), self.name)?;
        if self.namespace.is_empty() {
            return Ok(());
        }
        write!(f, " in {}", self.namespace)
    }
}

impl ApplicationRelease {
    /// In the `source` of a rollback, before the number of the release that it restores.
    const RESTORES: &str = ", as release ";

    /// The `source` of a release from the bundle with this name and short id.
    pub fn bundle_source(name: &str, short_id: &str) -> String {
        format!("bundle {name} ({short_id})")
    }

    /// True if it installs or restores the bundle with this short id.
    pub fn is_of_bundle(&self, short_id: &str) -> bool {
        let source = self.restored_source().unwrap_or(&self.source);
        source.starts_with("bundle ") && source.ends_with(&format!(" ({short_id})"))
    }

    /// The `source` of a rollback to this release.
    pub fn rollback_source(&self) -> String {
        let source = self.restored_source().unwrap_or(&self.source);
        format!("{source}{}{}", Self::RESTORES, self.number)
    }

    /// True if it restores an earlier release.
    pub fn is_rollback(&self) -> bool {
        self.restored_source().is_some()
    }

    fn restored_source(&self) -> Option<&str> {
        let (source, number) = self.source.rsplit_once(Self::RESTORES)?;
        number.parse::<i32>().is_ok().then_some(source)
    }

    /// The most Secrets of one release.
    pub const PARTS_MAX: i32 = 32;
}
