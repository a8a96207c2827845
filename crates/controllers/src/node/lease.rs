//! The Leases of nodes in `kube-node-lease`, for programs that read them.
//!
//! Heartbeats stay out of the log, so a Lease is written only when its node is lost or comes back. Its term means the same as a
//! kubelet's: `renewTime` plus `leaseDurationSeconds` lies in the future as long as the node counts as alive.

use std::sync::Arc;

use serde_json::json;
use skep_api::{
    CustomObject, Kind, Node, NodeCondition, NodeConditionType, Object, ObjectKey, Resource, Time,
};
use skep_state::{Change, State, StateEvent};

use super::health::is_lost;
use crate::{Context, Controller, Reconciled, creation::is_open, pods::versions};

/// The namespace of the Leases.
pub const LEASE_NAMESPACE: &str = "kube-node-lease";

/// The term of a node that is alive: ten years.
const OPEN_SECS: u64 = 10 * 365 * 24 * 60 * 60;

/// The interval at which a kubelet renews its Lease.
const RENEWAL_MILLIS: i64 = 10_000;

/// The term of a kubelet's Lease.
const KUBELET_TERM_SECS: u64 = 40;

/// The object as a list shows it: the Lease of a node that counts as alive has just been renewed. It keeps its long term, since
/// a list fills caches that see no further renewals.
pub fn with_renewal(object: Arc<Object>, now: Time) -> Arc<Object> {
    renewed(object, now, OPEN_SECS)
}

/// As [`with_renewal`], for a get: its client asks again to see the next renewal.
pub fn with_kubelet_term(object: Arc<Object>, now: Time) -> Arc<Object> {
    renewed(object, now, KUBELET_TERM_SECS)
}

fn renewed(object: Arc<Object>, now: Time, term_secs: u64) -> Arc<Object> {
    let Object::Custom(lease) = &*object else {
        return object;
    };
    if lease.kind != Kind::Lease || lease.metadata.namespace != LEASE_NAMESPACE || !is_running(lease) {
        return object;
    }
    let mut document = object.to_value();
    document["spec"]["leaseDurationSeconds"] = term_secs.into();
    document["spec"]["renewTime"] = json!(Time::from_millis(
        now.as_millis() - now.as_millis() % RENEWAL_MILLIS
    ));
    Object::from_value(document).map_or(object, Arc::new)
}

fn is_running(lease: &CustomObject) -> bool {
    lease.field("spec.leaseDurationSeconds") == Some(&json!(OPEN_SECS))
}

/// Keeps a Lease for each node.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NodeLeaseController;

impl Controller for NodeLeaseController {
    fn name(&self) -> &'static str {
        "node-lease-controller"
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::Node)
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        let node = || vec![ObjectKey::cluster(&event.key.name)];
        match versions::<Node>(event) {
            Some((before, after)) if before.map(is_lost) != after.map(is_lost) => node(),
            None if event.kind == Kind::Lease && event.key.namespace == LEASE_NAMESPACE => node(),
            None if event.kind == Kind::Namespace && event.key.name == LEASE_NAMESPACE => self.all(state),
            _ => Vec::new(),
        }
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        state.list::<Node>(None).map(Resource::key).collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let is_wanted = ctx.state.format() >= 8 && is_open(ctx.state, LEASE_NAMESPACE);
        let node = ctx.state.get::<Node>(key).filter(|_| is_wanted);
        Reconciled {
            changes: node.and_then(|node| next(ctx, node)).into_iter().collect(),
            ..Reconciled::default()
        }
    }
}

fn next(ctx: &Context<'_>, node: &Node) -> Option<Change> {
    let key = ObjectKey::new(LEASE_NAMESPACE, &node.metadata.name);
    let Some(Object::Custom(live)) = ctx.state.object(Kind::Lease, &key).map(AsRef::as_ref) else {
        return Some(Change::create(lease(ctx, node)));
    };
    // That of an earlier node of this name goes with its owner. One that a client has created is the client's.
    let is_own = live
        .metadata
        .owner_references
        .iter()
        .any(|owner| owner.uid == node.metadata.uid);
    (is_own && is_running(live) == is_lost(node)).then(|| {
        let mut lease = lease(ctx, node);
        lease.meta_mut().clone_from(&live.metadata);
        Change::update(lease)
    })
}

fn lease(ctx: &Context<'_>, node: &Node) -> Object {
    let meta = &node.metadata;
    let (renewed, seconds) = if is_lost(node) {
        let seconds = ctx.settings.lease(ctx.state.count(Kind::Node)).as_secs().max(1);
        let ready = NodeCondition::find(&node.status.conditions, NodeConditionType::Ready);
        let lost = ready
            .and_then(|ready| ready.last_transition_time)
            .unwrap_or(ctx.now);
        (
            Time::from_millis(
                lost.as_millis()
                    .saturating_sub_unsigned(seconds.saturating_mul(1000)),
            ),
            seconds,
        )
    } else {
        (ctx.now, OPEN_SECS)
    };
    let owner = json!({ "apiVersion": "v1", "kind": "Node", "name": meta.name, "uid": meta.uid });
    Object::from_value(json!({
        "apiVersion": Kind::Lease.api_version(),
        "kind": "Lease",
        "metadata": { "name": meta.name, "namespace": LEASE_NAMESPACE, "ownerReferences": [owner] },
        "spec": { "holderIdentity": meta.name, "leaseDurationSeconds": seconds, "renewTime": renewed },
    }))
    .expect("the document is a Lease")
}
