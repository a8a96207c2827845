//! Applications as their parents and dependents see them. A child is an Application among the objects of another one.

use crate::{Application, ApplicationObject, Condition, Kind, ObjectKey, health::Health};

impl Application {
    /// The other applications in its last release.
    pub fn children(&self) -> impl Iterator<Item = ObjectKey> {
        let current = self.spec.objects.iter().filter(|object| !object.dropped);
        current
            .filter(|object| self.is_child(object))
            .map(ApplicationObject::key)
    }

    /// This application, and then all that descend from it, parents first.
    pub fn family<'a>(&'a self, find: &dyn Fn(&ObjectKey) -> Option<&'a Self>) -> Vec<&'a Self> {
        let mut family = vec![self];
        let mut seen = std::collections::BTreeSet::from([self.metadata.key()]);
        let mut next = 0;
        while let Some(&parent) = family.get(next) {
            family.extend(
                parent
                    .children()
                    .filter(|key| seen.insert(key.clone()))
                    .filter_map(|key| find(&key)),
            );
            next += 1;
        }
        family
    }

    /// True for the entry of an Application other than this one: a root may list itself.
    pub fn is_child(&self, object: &ApplicationObject) -> bool {
        object.is_of(Kind::Application) && object.key() != self.metadata.key()
    }

    /// The applications in `dependsOn`.
    pub fn dependencies(&self) -> impl Iterator<Item = ObjectKey> {
        let references = self.spec.source.iter().flat_map(|source| &source.depends_on);
        references.map(|reference| reference.key(&self.metadata.namespace))
    }

    /// True if its parent has dropped it, and has yet to remove it. It is not pulled, and others may take its objects over.
    pub fn is_dropped(&self) -> bool {
        self.metadata.annotations.contains_key(Self::DROPPED_BY)
    }

    /// The reason of `Synced`: empty until a server has acted on the present source, and `Synced` without a source.
    pub fn sync_reason(&self) -> &str {
        let Some(source) = &self.spec.source else {
            return "Synced";
        };
        let status = self.status.source.as_ref();
        Condition::find(&self.status.conditions, Self::SYNCED)
            .filter(|_| status.is_some_and(|status| status.observed == source.fingerprint()))
            .map_or("", |synced| &synced.reason)
    }

    /// Both `Ready` and `Synced`, for the health of its parent. A lost link or a closed window does not count against it.
    pub fn overall_health(&self) -> Health {
        let ready = self.health().map_or("", |health| &health.reason);
        match (self.sync_reason(), ready) {
            ("Rejected", _) => Health::Failed,
            ("" | "Progressing" | "DependencyNotReady" | "Upgrading" | "Failed" | "Misconfigured", _) => {
                Health::Updating
            }
            (_, "Failed" | "Degraded" | "Incomplete") => Health::Failed,
            (_, "Healthy") | ("Synced" | "Absent" | "Suspended", "Empty") => Health::Healthy,
            _ => Health::Updating,
        }
    }

    /// True if it is healthy, and not known or suspected to be behind its source.
    pub fn is_ready(&self) -> bool {
        self.overall_health() == Health::Healthy && !matches!(self.sync_reason(), "Waiting" | "Unreachable")
    }

    /// True if it and its descendants list all objects of their sources, so that pruning can tell which objects have moved there.
    pub fn is_settled(&self) -> bool {
        let is_installed = match self.sync_reason() {
            "Synced" | "Drifted" => true,
            "Absent" | "Suspended" => self.spec.deployed().is_some(),
            _ => false,
        };
        let is_prunable =
            self.health().is_some() && Condition::is_true(&self.status.conditions, Self::PRUNABLE);
        is_installed && (is_prunable || self.children().next().is_none())
    }
}
