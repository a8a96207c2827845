//! Namespace deletion: the pods are deleted first, then the other contents, then the namespace.

use std::time::Duration;

use skep_api::{Kind, Namespace, Object, ObjectKey, Resource};
use skep_state::{Change, DeleteOptions, State, StateEvent};

use crate::{Context, Controller, Reconciled};

/// The finalizer that is removed once the contents are gone.
const CONTENTS: &str = "kubernetes";

/// The most objects deleted in one pass; the next one continues.
const OBJECTS_PER_PASS_MAX: usize = 500;

/// Deletes the contents of namespaces that are being deleted, then removes their finalizer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NamespaceController;

impl Controller for NamespaceController {
    fn name(&self) -> &'static str {
        "namespace-controller"
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::Namespace)
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        let name = match event.kind {
            Kind::Namespace => &event.key.name,
            _ if event.after.is_none() => &event.key.namespace,
            _ => return Vec::new(),
        };
        let key = ObjectKey::cluster(name);
        if going(state, &key).is_some() {
            vec![key]
        } else {
            Vec::new()
        }
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        let keys = state.list::<Namespace>(None).map(Resource::key);
        keys.filter(|key| going(state, key).is_some()).collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        let Some(namespace) = going(ctx.state, key) else {
            return result;
        };
        let mut contents = contents(ctx.state, &key.name).peekable();
        if contents.peek().is_none() {
            let mut namespace = namespace.clone();
            namespace
                .spec
                .finalizers
                .retain(|finalizer| finalizer != CONTENTS);
            result.changes.push(Change::update(namespace));
            return result;
        }
        let mut standing = contents.filter(|object| !object.meta().is_deleting());
        let deletions = standing.by_ref().take(OBJECTS_PER_PASS_MAX);
        result
            .changes
            .extend(deletions.map(|object| Change::delete(object, DeleteOptions::default())));
        if standing.next().is_some() {
            result.again_in = Some(Duration::ZERO);
        }
        result
    }
}

/// The namespace, if it is being deleted and still has contents.
fn going<'a>(state: &'a State, key: &ObjectKey) -> Option<&'a Namespace> {
    state.get::<Namespace>(key).filter(|namespace| {
        let held = namespace
            .spec
            .finalizers
            .iter()
            .any(|finalizer| finalizer == CONTENTS);
        namespace.metadata.is_deleting() && held
    })
}

/// The contents that are due for deletion. While there are pods, only those: policies guard them to their end, and their hooks
/// may need any other object. Then the rest in reverse order of creation, so that owners are deleted before the objects that
/// they would recreate. Events come last: there are many, and they create nothing.
fn contents<'a>(state: &'a State, namespace: &'a str) -> impl Iterator<Item = &'a Object> {
    let has_pods = state.objects(Kind::Pod, Some(namespace)).next().is_some();
    let makers = state.stored_kinds().rev();
    let makers = makers.filter(|kind| kind.namespaced() && *kind != Kind::Event);
    makers
        .chain([Kind::Event])
        .filter(move |kind| !has_pods || *kind == Kind::Pod)
        .flat_map(move |kind| state.objects(kind, Some(namespace)))
        .map(AsRef::as_ref)
}
