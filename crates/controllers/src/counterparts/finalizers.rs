//! Removes the finalizers of a program that is gone from the objects that are being deleted.

use skep_admission::load_balancer::cloud::is_on_cloud;
use skep_api::{Counterpart, Object, ObjectKey, merge::managed::ManagedFieldsEntry};
use skep_state::{Handover, State, StateEvent};

use crate::{
    Context, Controller, Reconciled, garbage::without_finalizer, load_balancer::is_published_by_another,
};

/// k3s and the managers of clouds put it on Services, which keep it in their exported manifests and backups.
const BALANCER_CLEANUP: &str = "service.kubernetes.io/load-balancer-cleanup";

/// Reconciles by uid, as the objects are of any kind.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LeftFinalizers;

impl Controller for LeftFinalizers {
    fn name(&self) -> &'static str {
        "counterpart-finalizer-controller"
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        if event.kind == skep_api::Kind::Namespace && Handover::concerns(event) {
            return self.all(state);
        }
        Vec::from_iter(event.after.as_deref().and_then(|object| key(state, object)))
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        state
            .all_objects()
            .filter_map(|object| key(state, object))
            .collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let object = ctx.state.by_uid(&key.name);
        let change = object.and_then(|object| Some(without_finalizer(object, left(ctx.state, object)?)));
        Reconciled {
            changes: Vec::from_iter(change),
            ..Reconciled::default()
        }
    }
}

fn key(state: &State, object: &Object) -> Option<ObjectKey> {
    left(state, object).map(|_| ObjectKey::cluster(&object.meta().uid))
}

fn left<'a>(state: &State, object: &'a Object) -> Option<&'a str> {
    let meta = Some(object.meta()).filter(|meta| meta.is_deleting())?;
    meta.finalizers.iter().map(String::as_str).find(|name| {
        let mut programs = Counterpart::ALL.into_iter();
        programs.any(|one| one.finalizers().contains(name) && !state.is_handed_over(one))
            || *name == BALANCER_CLEANUP && !may_be_foreign(state, object)
    })
}

/// True if a program may have made a balancer for the Service, and so has to clean up.
fn may_be_foreign(state: &State, object: &Object) -> bool {
    let Object::Service(service) = object else {
        return true;
    };
    let has_foreign_class = service.spec.load_balancer_class.is_some() && !service.has_own_balancer();
    has_foreign_class
        || is_on_cloud(state)
        || is_published_by_another(state, service)
        || service.metadata.managed_fields.iter().any(is_balancers)
}

/// True for a client that has added the finalizer to somebody else's Service. With a manifest, it comes from the author of the spec.
fn is_balancers(entry: &ManagedFieldsEntry) -> bool {
    let paths = entry.fields_v1.paths();
    paths.contains(&format!(".metadata.finalizers[={BALANCER_CLEANUP:?}]"))
        && !paths.iter().any(|path| path.starts_with(".spec"))
}
