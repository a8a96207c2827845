//! Publishes the drivers that a node reports, where the sidecars expect them: its CSINode, topology labels and node ids.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use skep_api::{Kind, Node, NodeCsiDriver, ObjectKey, ObjectMeta, OwnerReference, Resource, csi};
use skep_state::{Change, State, StateEvent};

use super::custom;
use crate::{
    Context, Controller, EventNote, Reconciled,
    pods::{controlled_by, versions},
    storage::transaction,
};

const NAME: &str = "csi-node-controller";

/// Annotation of a node: its id at each driver, as JSON.
const NODE_IDS: &str = "csi.volume.kubernetes.io/nodeid";

/// Keeps the CSINode of each node that has had a driver. Labels stay when a driver goes, as its volumes select them.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CsiNodeController;

impl Controller for CsiNodeController {
    fn name(&self) -> &'static str {
        NAME
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::Node)
    }

    fn wakes(&self, _: &State, event: &StateEvent) -> Vec<ObjectKey> {
        let has_drivers = |node: Option<&Node>| node.is_some_and(|node| !node.status.csi_drivers.is_empty());
        let matters = event.kind == Kind::CSINode
            || versions::<Node>(event)
                .is_some_and(|(before, after)| has_drivers(before) || has_drivers(after));
        matters.then(|| (*event.key).clone()).into_iter().collect()
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        let reporting = state
            .list::<Node>(None)
            .filter(|node| !node.status.csi_drivers.is_empty());
        let listed = state.objects(Kind::CSINode, None).map(|object| object.key());
        reporting.map(Resource::key).chain(listed).collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        let Some(node) = ctx.state.get::<Node>(key) else {
            return result;
        };
        let stored = ctx.state.object(Kind::CSINode, key);
        if node.status.csi_drivers.is_empty()
            && stored.is_none_or(|one| !controlled_by(one.meta(), &node.metadata.uid))
        {
            return result;
        }
        let mut labelled = node.clone();
        let mut drivers = BTreeMap::new();
        for driver in &node.status.csi_drivers {
            if let Some(problem) = driver.problem(&labelled.metadata.labels) {
                let message = format!("The CSI driver {:?} is not listed: {problem}", driver.name);
                result
                    .events
                    .push(EventNote::warning(node, NAME, "FailedRegistration", message));
            } else {
                labelled.metadata.labels.extend(driver.topology.clone());
                drivers.insert(&driver.name, driver);
            }
        }
        annotate(&mut labelled, &drivers);
        let mut metadata = stored.map_or_default(|one| one.meta().clone());
        own(&mut metadata, node);
        let entries = Vec::from_iter(drivers.into_values().map(entry));
        let is_current = stored.is_some_and(|one| {
            *one.meta() == metadata && csi::part::<Vec<Value>>(one, "spec.drivers") == entries
        });
        let spec = if entries.is_empty() {
            json!({})
        } else {
            json!({ "drivers": entries })
        };
        let listed = custom(Kind::CSINode, metadata, json!({ "spec": spec }));
        let write = if stored.is_some() {
            Change::update
        } else {
            Change::create
        };
        // A provisioner that finds the keys in the CSINode has to find the labels.
        let changes = [
            (labelled != *node).then(|| Change::update(labelled)),
            (!is_current).then(|| write(listed)),
        ];
        if changes.iter().any(Option::is_some) {
            result.changes.push(transaction(changes.into_iter().flatten()));
        }
        result
    }
}

fn annotate(node: &mut Node, drivers: &BTreeMap<&String, &NodeCsiDriver>) {
    let ids = BTreeMap::from_iter(drivers.iter().map(|(name, driver)| (name, &driver.node_id)));
    let annotations = &mut node.metadata.annotations;
    if ids.is_empty() {
        annotations.remove(NODE_IDS);
    } else {
        annotations.insert(NODE_IDS.to_owned(), json!(ids).to_string());
    }
}

fn own(metadata: &mut ObjectMeta, node: &Node) {
    metadata.name.clone_from(&node.metadata.name);
    metadata.owner_references = vec![OwnerReference::controller_of(Kind::Node, &node.metadata)];
}

fn entry(driver: &NodeCsiDriver) -> Value {
    let mut entry = json!({ "name": driver.name, "nodeID": driver.node_id });
    if !driver.topology.is_empty() {
        entry["topologyKeys"] = driver.topology.keys().cloned().collect();
    }
    if driver.volumes_max > 0 {
        entry["allocatable"] = json!({ "count": driver.volumes_max });
    }
    entry
}
