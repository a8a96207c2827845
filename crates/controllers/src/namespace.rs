//! Namespace deletion: the pods are deleted first, then the other contents, then the namespace.

use std::{collections::BTreeMap, time::Duration};

use skep_api::{
    APIService, Condition, ConditionStatus, Kind, Namespace, Object, ObjectKey, Resource,
    well_known::IN_EVERY_NAMESPACE,
};
use skep_state::{Change, DeleteOptions, State, StateEvent};

use crate::{Context, Controller, Reconciled, pods::status_change};

/// The finalizer that is removed once the contents are gone.
const CONTENTS: &str = "kubernetes";

/// The condition by which the leader reports that it has deleted a namespace's objects in the extension servers.
pub const EXTENSIONS_EMPTIED: &str = "NamespaceExtensionContentDeleted";

/// How long the contents stay after the deletion of their namespace, as in Kubernetes. `kubectl delete -f` of a manifest that
/// begins with its namespace counts on that: it fails for each object that is gone before its turn.
const GRACE: Duration = Duration::from_secs(5);

/// The most objects deleted in one pass; the next one continues.
const OBJECTS_PER_PASS_MAX: usize = 500;

/// The first format in which namespaces have conditions.
const CONDITIONS_SINCE: u32 = 8;

/// The most kinds or finalizers that a condition names.
const ITEMS_MAX: usize = 20;

/// Conditions and reasons of failures that cannot happen here. Scripts expect them all the same.
const NO_FAILURES: [(&str, &str); 3] = [
    ("NamespaceDeletionDiscoveryFailure", "ResourcesDiscovered"),
    (
        "NamespaceDeletionGroupVersionParsingFailure",
        "ParsedGroupVersions",
    ),
    ("NamespaceDeletionContentFailure", "ContentDeleted"),
];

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
            Kind::APIService => return self.all(state),
            _ if event.after.is_none() || changes_finalizers(event) => &event.key.namespace,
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
        result.again_in = grace_left(ctx, namespace);
        if result.again_in.is_some() {
            return result;
        }
        let mut contents = contents(ctx.state, &key.name).peekable();
        if contents.peek().is_none() {
            // Other finalizers may keep the namespace, whose conditions would then name contents that are gone.
            if !namespace.status.conditions.is_empty()
                && let Some(change) = explain(ctx, namespace)
            {
                result.changes.push(change);
                return result;
            }
            if awaited_extensions(ctx.state, namespace).next().is_some() {
                return result;
            }
            let mut namespace = namespace.clone();
            namespace
                .spec
                .finalizers
                .retain(|finalizer| finalizer != CONTENTS);
            result.changes.push(Change::update(namespace));
            return result;
        }
        let mut undeleted = contents.filter(|object| !object.meta().is_deleting());
        let deletions = undeleted.by_ref().take(OBJECTS_PER_PASS_MAX);
        result
            .changes
            .extend(deletions.map(|object| Change::delete(object, DeleteOptions::default())));
        if undeleted.next().is_some() {
            result.again_in = Some(Duration::ZERO);
        } else if result.changes.is_empty() {
            result.changes.extend(explain(ctx, namespace));
        }
        result
    }
}

/// The extension servers that may still have objects of a namespace that is being deleted.
///
/// One that is not available holds no namespace: in Kubernetes, a broken metrics server is the usual cause of one that never goes.
pub fn awaited_extensions<'a>(
    state: &'a State,
    namespace: &Namespace,
) -> impl Iterator<Item = &'a APIService> {
    let holds = |conditions: &[Condition], name| {
        Condition::find(conditions, name).is_some_and(|one| one.status == ConditionStatus::True)
    };
    let is_due = namespace.metadata.is_deleting() && !holds(&namespace.status.conditions, EXTENSIONS_EMPTIED);
    let services = state.list::<APIService>(None);
    services
        .filter(move |one| is_due && one.spec.service.is_some() && holds(&one.status.conditions, "Available"))
}

/// The rest of [`GRACE`], unless the namespace has only what the cluster has put there, or the clock was set back.
fn grace_left(ctx: &Context<'_>, namespace: &Namespace) -> Option<Duration> {
    let deleted = namespace.metadata.deletion_timestamp?;
    let left = deleted.plus(GRACE).since(ctx.now);
    let is_users = |object: &Object| {
        object.kind() != Kind::Event
            && !IN_EVERY_NAMESPACE.contains(&(object.kind(), object.meta().name.as_str()))
    };
    let lasts = !left.is_zero() && deleted <= ctx.now;
    (lasts && contents(ctx.state, &namespace.metadata.name).any(is_users)).then_some(left)
}

fn changes_finalizers(event: &StateEvent) -> bool {
    let both = event.before.as_deref().zip(event.after.as_deref());
    both.is_some_and(|(before, after)| {
        after.meta().is_deleting()
            && (!before.meta().is_deleting() || before.meta().finalizers != after.meta().finalizers)
    })
}

/// Writes in the namespace's conditions what holds up its deletion; `None` if they are up to date.
fn explain(ctx: &Context<'_>, namespace: &Namespace) -> Option<Change> {
    if ctx.state.format() < CONDITIONS_SINCE {
        return None;
    }
    let mut kinds = BTreeMap::new();
    let mut finalizers = BTreeMap::new();
    for object in contents(ctx.state, &namespace.metadata.name) {
        *kinds.entry(object.kind()).or_insert(0_usize) += 1;
        for finalizer in &object.meta().finalizers {
            *finalizers.entry(finalizer).or_insert(0_usize) += 1;
        }
    }
    let kinds = kinds.iter().map(|(kind, count)| {
        format!(
            "{}.{} has {count} resource instances",
            kind.plural(),
            kind.group()
        )
    });
    let finalizers = finalizers
        .iter()
        .map(|(name, count)| format!("{name} in {count} resource instances"));
    let remaining = [
        remaining(
            "NamespaceContentRemaining",
            ("SomeResourcesRemain", "ContentRemoved"),
            "Some resources are remaining",
            kinds,
        ),
        remaining(
            "NamespaceFinalizersRemaining",
            ("SomeFinalizersRemain", "ContentHasNoFinalizers"),
            "Some finalizers are remaining",
            finalizers,
        ),
    ];
    let no_failures =
        NO_FAILURES.map(|(name, reason)| Condition::new(name, ConditionStatus::False, reason, ""));
    let mut explained = namespace.clone();
    for mut condition in no_failures.into_iter().chain(remaining) {
        condition.last_transition_time = Some(ctx.now.whole_secs());
        Condition::set(&mut explained.status.conditions, condition);
    }
    (explained != *namespace).then(|| status_change(explained))
}

/// A condition that is true, with the first of the reasons, if there are items.
fn remaining(
    name: &str,
    (some, none): (&str, &str),
    intro: &str,
    items: impl Iterator<Item = String>,
) -> Condition {
    let items: Vec<String> = items.take(ITEMS_MAX).collect();
    if items.is_empty() {
        return Condition::new(name, ConditionStatus::False, none, "");
    }
    Condition::new(
        name,
        ConditionStatus::True,
        some,
        format!("{intro}: {}", items.join(", ")),
    )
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
