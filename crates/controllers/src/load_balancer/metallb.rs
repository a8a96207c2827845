//! Keeps an AddressPool for each IPAddressPool, so that controllers and agents know one kind of pool.

use std::{collections::BTreeSet, time::Duration};

use serde_json::json;
use skep_admission::load_balancer::metallb::{
    self, ADVERTISEMENTS, GROUP, POOLS, advertisement, is_trusted, pool,
};
use skep_api::marks::IP_ADDRESS_POOL;
use skep_api::{
    AddressPool, CustomObject, Deployment, EventType, IpFamily, Kind, Namespace, Node, Object, ObjectKey,
    custom::METALLB_SINCE, validate,
};
use skep_state::{Change, DeleteOptions, Handover, State, StateEvent};

use super::pool::usage;
use crate::{Context, Controller, EventNote, Reconciled, events::is_recorded, pods::versions};

/// How often a key that waits for a newer format is reconciled: no event announces a raise.
pub(super) const FORMAT_POLL: Duration = Duration::from_secs(30);

const NAME: &str = "metallb-pool-controller";

/// How long a new pool may lack an advertisement without a warning: manifests have the pool first.
const ADVERTISEMENT_GRACE: Duration = Duration::from_secs(10);

/// Serves MetalLB's IPAddressPools and L2Advertisements while MetalLB does not run. It has a single key.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MetallbPoolController;

impl Controller for MetallbPoolController {
    fn name(&self) -> &'static str {
        NAME
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        let relabels_node = versions::<Node>(event).is_some_and(|(before, after)| {
            before.map(|node| &node.metadata.labels) != after.map(|node| &node.metadata.labels)
        });
        let concerns = event.kind == Kind::AddressPool
            || event.kind.group() == GROUP
            || versions::<Namespace>(event).is_some()
            || relabels_node
            || concerns(event);
        if concerns { self.all(state) } else { Vec::new() }
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        let has_work = copies(state).next().is_some()
            || [POOLS, ADVERTISEMENTS]
                .into_iter()
                .any(|kind| !objects(state, kind).is_empty());
        Vec::from_iter(has_work.then(|| ObjectKey::cluster(GROUP)))
    }

    fn reconcile(&self, ctx: &Context<'_>, _: &ObjectKey) -> Reconciled {
        let state = ctx.state;
        let mut result = Reconciled::default();
        if state.format() < METALLB_SINCE {
            result.again_in = Some(FORMAT_POLL);
            return result;
        }
        let mut sources = objects(state, POOLS);
        let advertisements = objects(state, ADVERTISEMENTS);
        for object in sources.iter().chain(&advertisements) {
            let problems = metallb::warnings(state, object).into_iter();
            result
                .events
                .extend(problems.map(|problem| warning(object, "NotHonoured", problem)));
        }
        let runs = metallb::runs(state);
        sources.retain(|source| {
            !runs && is_trusted(state, &source.metadata.namespace) && !goes_with_metallb(state, source)
        });
        for copy in copies(state).filter(|copy| !sources.iter().any(|source| is_copy_of(copy, source))) {
            result
                .changes
                .push(Change::delete(&copy.clone().into(), DeleteOptions::default()));
        }
        let mut created = BTreeSet::new();
        for source in sources {
            let live = state.get::<AddressPool>(&ObjectKey::cluster(&source.metadata.name));
            match live {
                Some(live) if !is_copy_of(live, source) => {
                    let message = format!(
                        "there is another AddressPool {}: rename one of them",
                        live.metadata.name
                    );
                    result.events.push(warning(source, "NameTaken", message));
                }
                None if !created.insert(&source.metadata.name) => {}
                _ => follow(ctx, source, &advertisements, live, &mut result),
            }
        }
        result.events.retain(|note| !is_recorded(state, note));
        result
    }
}

/// MetalLB's manifest has its namespace, so its removal deletes the pools too. A copy would hold the Services' addresses for a moment,
/// and then take them with it.
fn goes_with_metallb(state: &State, source: &CustomObject) -> bool {
    let namespace = state.get::<Namespace>(&ObjectKey::cluster(&source.metadata.namespace));
    namespace.is_some_and(|namespace| namespace.metadata.is_deleting())
}

/// Brings the copy up to date. An invalid source leaves it as it is, and the Services at their addresses.
fn follow(
    ctx: &Context<'_>,
    source: &CustomObject,
    advertisements: &[&CustomObject],
    live: Option<&AddressPool>,
    result: &mut Reconciled,
) {
    result
        .changes
        .extend(live.and_then(|live| status(ctx.state, source, live)));
    let Some(mut wanted) = pool::translate(source).pool else {
        return;
    };
    let selectors = advertisement::node_selectors(advertisements, source);
    let due = source
        .metadata
        .creation_timestamp
        .unwrap_or(ctx.now)
        .plus(ADVERTISEMENT_GRACE);
    if selectors.is_empty() && due > ctx.now {
        result.again_at(ctx.now, due);
    } else if selectors.is_empty() {
        let message = "no node announces its addresses: add an L2Advertisement for it; skep has no BGP";
        result
            .events
            .push(warning(source, "NotAdvertised", message.to_owned()));
    }
    wanted.spec.node_selector = advertisement::union(ctx.state, &selectors);
    if let Some(error) = validate::object(&wanted.clone().into()).first() {
        let message = format!("the nodeSelectors of its L2Advertisement are invalid: {error}");
        return result.events.push(warning(source, "NotHonoured", message));
    }
    wanted
        .metadata
        .annotations
        .insert(IP_ADDRESS_POOL.to_owned(), source.metadata.key().to_string());
    match live {
        None => result.changes.push(Change::create(wanted)),
        Some(live) if live.spec != wanted.spec => {
            result.changes.push(Change::update(AddressPool {
                spec: wanted.spec,
                ..live.clone()
            }));
        }
        Some(_) => {}
    }
}

fn status(state: &State, source: &CustomObject, copy: &AddressPool) -> Option<Change> {
    let [ipv4, ipv6] = IpFamily::ALL.map(|family| usage(state, copy.spec.ranges_of(family)));
    let status = json!({
        "assignedIPv4": ipv4.assigned,
        "availableIPv4": ipv4.free,
        "assignedIPv6": ipv6.assigned,
        "availableIPv6": ipv6.free,
    });
    (source.kind.has_status() && source.field("status") != Some(&status)).then(|| {
        let mut source = source.clone();
        source.fields.insert("status".to_owned(), status);
        Change::update_status(Object::from(source))
    })
}

fn copies(state: &State) -> impl Iterator<Item = &AddressPool> {
    let pools = state.list::<AddressPool>(None);
    pools.filter(|pool| {
        pool.metadata.annotations.contains_key(IP_ADDRESS_POOL) && !pool.metadata.is_deleting()
    })
}

fn is_copy_of(pool: &AddressPool, source: &CustomObject) -> bool {
    pool.metadata.annotations.get(IP_ADDRESS_POOL) == Some(&source.metadata.key().to_string())
}

fn warning(object: &CustomObject, reason: &str, message: String) -> EventNote {
    EventNote::new(
        (object.kind, &object.metadata),
        EventType::Warning,
        NAME,
        reason,
        message,
    )
}

/// True if the event may change whether MetalLB is installed or runs.
pub(super) fn concerns(event: &StateEvent) -> bool {
    let is_metallb = |one: &Deployment| {
        one.spec
            .template
            .metadata
            .labels
            .values()
            .any(|value| value == "metallb")
    };
    match versions::<Deployment>(event) {
        Some((before, after)) => {
            before.into_iter().chain(after).any(is_metallb)
                && before.map(|one| &one.spec) != after.map(|one| &one.spec)
        }
        None => Handover::concerns(event),
    }
}

/// The objects of a definition that are not being deleted.
fn objects<'a>(state: &'a State, definition: &str) -> Vec<&'a CustomObject> {
    let kind = state.catalog().defined_by(definition);
    let all = kind.into_iter().flat_map(|kind| state.objects(kind, None));
    all.filter_map(|object| match &**object {
        Object::Custom(custom) if !custom.metadata.is_deleting() => Some(&**custom),
        _ => None,
    })
    .collect()
}
