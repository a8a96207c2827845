//! Objects that two applications share, or that a revision of their common source moves from one to the other.

use std::collections::BTreeSet;

use anyhow::bail;
use serde_json::Value;
use skep_api::{Application, ApplicationObject, Kind};
use skep_client::{ResourceId, live};

use super::Installation;
use crate::{app, sync_order::is_of};

/// Renders other applications from the revision that is being installed. Each pulls at its own time, so their records may be behind.
pub trait Siblings {
    /// `None` for an application of another source, and for one that takes over no objects: a chart or a stack.
    fn manifests(&self, app: &Application) -> Option<anyhow::Result<Vec<Value>>>;
}

impl Installation<'_> {
    /// Judges the siblings by the objects that they will have at this revision, so that the order of their pulls does not matter.
    pub(super) fn anticipate_siblings(&mut self, wanted: &[ApplicationObject]) {
        let Some(siblings) = self.siblings else { return };
        let identities = BTreeSet::from_iter(wanted.iter().map(ApplicationObject::identity));
        let is_wanted = |object: &ApplicationObject| identities.contains(&object.identity());
        let drops_any = !self.record.app().spec.objects.iter().all(is_wanted);
        // Their paths may be gone at this revision.
        let mut outdated = self.record.dropped_children(wanted);
        // The pruning waits until these children have pulled.
        let own = self.announced(&self.wanted.manifests, self.session.ctx.namespace());
        outdated.extend(own.iter().map(|child| child.metadata.key()));
        for index in 0.. {
            let Some(other) = self.record.others.get_mut(index) else {
                break;
            };
            if other.is_dropped() || outdated.contains(&other.metadata.key()) {
                continue;
            }
            if !drops_any && !other.spec.objects.iter().any(is_wanted) {
                continue;
            }
            match siblings.manifests(other) {
                Some(Ok(manifests)) => {
                    let mut next = entries(&manifests, &other.metadata.namespace);
                    // An object that both declare stays with the one that has it.
                    next.retain(|object| {
                        !is_wanted(object)
                            || other
                                .spec
                                .position(object.identity())
                                .is_ok_and(|at| !other.spec.objects[at].dropped)
                    });
                    let past = std::mem::take(&mut other.spec.objects).into_iter();
                    next.extend(past.map(|object| ApplicationObject {
                        dropped: true,
                        ..object
                    }));
                    next.sort_by(|a, b| a.identity().cmp(&b.identity()));
                    next.dedup_by(|a, b| a.identity() == b.identity());
                    other.spec.objects = next;
                    // An object may move to an application that its parent has yet to create.
                    let namespace = other.metadata.namespace.clone();
                    let announced = self.announced(&manifests, &namespace);
                    self.record.others.extend(announced);
                }
                // Any dropped object may have moved there.
                Some(Err(_)) if other.spec.deployed().is_some() => {
                    if drops_any && !self.pruning.is_off {
                        self.session.ctx.warn(format_args!(
                            "nothing is pruned, as the path of the application {} in {} cannot be read",
                            other.metadata.name, other.metadata.namespace
                        ));
                    }
                    self.pruning.is_off = true;
                }
                Some(Err(_)) | None => {}
            }
        }
    }

    /// The other applications among the manifests that are new, or get another path or repository; without any record.
    fn announced(&self, manifests: &[Value], namespace: &str) -> Vec<Application> {
        let place = |app: &Application| {
            let source = app.spec.source.as_ref();
            (
                app.metadata.key(),
                source.map(|source| (source.path.clone(), source.git.clone(), source.oci.clone())),
            )
        };
        let mut announced = Vec::new();
        for manifest in manifests.iter().filter(|one| is_of(one, Kind::Application)) {
            let Ok(stated) = live::typed::<Application>(manifest.clone()) else {
                continue;
            };
            let mut app = Application {
                metadata: stated.metadata,
                ..Application::default()
            };
            app.spec.source = stated.spec.source;
            if app.metadata.namespace.is_empty() {
                namespace.clone_into(&mut app.metadata.namespace);
            }
            let is_it =
                |other: &Application| other.metadata.name == app.metadata.name && place(other) == place(&app);
            if app.metadata.key() != self.record.app().metadata.key() && !self.record.others.iter().any(is_it)
            {
                announced.push(app);
            }
        }
        announced
    }

    /// Applications commonly share namespaces and definitions. Any other shared object is whatever the last one has applied.
    pub(super) fn check_sharing(&self, wanted: &[ApplicationObject]) -> anyhow::Result<()> {
        let is_common = |object: &ApplicationObject| {
            object.is_of(Kind::Namespace) || object.is_of(Kind::CustomResourceDefinition)
        };
        let mut shared = wanted
            .iter()
            .filter(|object| !is_common(object))
            .filter_map(|object| {
                let other = self
                    .record
                    .sharer(object)
                    .filter(|other| !app::is_absorbed(other, &object.chart))?;
                Some((object, &other.metadata))
            });
        let Some((object, other)) = shared.next() else {
            return Ok(());
        };
        let more = match shared.count() {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        let name = &other.name;
        let namespace = &other.namespace;
        if self.is_exclusive {
            bail!(
                "the application {name} in {namespace} has {object}{more} already: remove it from one of the two"
            );
        }
        self.session.ctx.warn(format_args!(
            "the application {name} in {namespace} has {object}{more} too; if this is its next release, pass `--app {name} -n {namespace}`"
        ));
        Ok(())
    }
}

/// For plans: the scope of a kind may not be known yet, so each manifest has an entry for either.
pub(crate) fn entries<'a>(
    manifests: impl IntoIterator<Item = &'a Value>,
    namespace: &str,
) -> Vec<ApplicationObject> {
    let both = |id: ResourceId| {
        let stated = if id.namespace.is_empty() {
            namespace
        } else {
            &id.namespace
        };
        ["", stated].map(|namespace| ApplicationObject::new(id.kind, namespace, &id.name))
    };
    manifests
        .into_iter()
        .filter_map(ResourceId::of_document)
        .flat_map(both)
        .collect()
}
