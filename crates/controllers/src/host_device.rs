//! Records which nodes have a HostDevice, and replaces a pod whose device has been plugged into another node.

use std::time::Duration;

use skep_admission::owners::{controller_of, recreates_pods};
use skep_api::{HostDevice, Kind, Node, ObjectKey, Pod, Quantity, Resource, ResourceHealthStatus};
use skep_state::{Change, DeleteOptions, State, StateEvent};

use crate::{
    Context, Controller, EventNote, Reconciled,
    pods::{disrupted, is_active, status_change, versions},
};

const NAME: &str = "host-device-controller";
const LISTED_NODES_MAX: usize = 100;

/// Any change in the cluster may let a pod follow that cannot now.
const RETRY: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug)]
pub(crate) struct HostDeviceController;

impl Controller for HostDeviceController {
    fn name(&self) -> &'static str {
        NAME
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::HostDevice)
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        if state.count(Kind::HostDevice) == 0 {
            return Vec::new();
        }
        let devices = state.list::<HostDevice>(None);
        if let Some((before, after)) = versions::<Node>(event) {
            let amount = |node: Option<&Node>, device: &HostDevice| offered(node?, &device.resource());
            let is_edited = before.map(|node| &node.spec) != after.map(|node| &node.spec);
            return devices
                .filter(|device| is_edited || amount(before, device) != amount(after, device))
                .map(Resource::key)
                .collect();
        }
        if let Some((before, after)) = versions::<Pod>(event) {
            let resources = after.or(before).map_or_default(Pod::requests);
            let names = resources
                .keys()
                .filter_map(|name| name.strip_prefix(HostDevice::RESOURCE_PREFIX));
            return names.map(ObjectKey::cluster).collect();
        }
        Vec::from_iter((event.kind == Kind::HostDevice).then(|| (*event.key).clone()))
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        state.list::<HostDevice>(None).map(Resource::key).collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        let Some(device) = ctx.state.get::<HostDevice>(key) else {
            return result;
        };
        let resource = device.resource();
        let holders = ctx
            .state
            .list::<Node>(None)
            .filter(|node| offered(node, &resource).is_some_and(|amount| amount > 0));
        let holders = Vec::from_iter(
            holders
                .map(|node| node.metadata.name.clone())
                .take(LISTED_NODES_MAX),
        );
        for node in ctx.state.list::<Node>(None) {
            if holders.iter().any(|holder| *holder != node.metadata.name) {
                for pod in deprived(ctx.state, node, &resource) {
                    follow(ctx, device, pod, &mut result);
                }
            }
        }
        if holders != device.status.nodes {
            let mut device = device.clone();
            device.status.nodes = holders;
            result.changes.push(status_change(device));
        }
        result
    }
}

/// `None` until the node's agent has looked for the device, also after a restart.
fn offered(node: &Node, resource: &str) -> Option<i64> {
    node.status.allocatable.get(resource).map(Quantity::units)
}

/// The pods that lack the device, if the node has too few for all.
fn deprived<'a>(state: &'a State, node: &'a Node, resource: &str) -> Vec<&'a Pod> {
    let requested = |pod: &Pod| pod.requests().get(resource).map_or(0, Quantity::units);
    let mut pods = Vec::from_iter(
        state
            .pods_on(&node.metadata.name)
            .filter(|pod| is_active(pod) && requested(pod) > 0),
    );
    let total = pods
        .iter()
        .fold(0_i64, |sum, pod| sum.saturating_add(requested(pod)));
    let is_short = offered(node, resource).is_some_and(|amount| amount < total);
    pods.retain(|pod| is_short && !has_device(pod, resource));
    pods
}

fn has_device(pod: &Pod, resource: &str) -> bool {
    let containers = pod
        .status
        .container_statuses
        .iter()
        .chain(&pod.status.init_container_statuses);
    let allocated = containers
        .flat_map(|status| &status.allocated_resources_status)
        .filter(|status| status.name == resource);
    let mut devices = allocated.flat_map(|status| &status.resources).peekable();
    devices.peek().is_some() && devices.all(|device| device.health == ResourceHealthStatus::Healthy)
}

/// Deletes the pod only if its successor could run: where it is, it starts sooner once the device is back.
fn follow(ctx: &Context<'_>, device: &HostDevice, pod: &Pod, result: &mut Reconciled) {
    let is_replaced = controller_of(ctx.state, &pod.metadata).is_some_and(|owner| {
        let is_pinned = owner
            .pod_template()
            .is_some_and(|(template, _)| !template.spec.node_name.is_empty());
        !is_pinned && (owner.kind() == Kind::StatefulSet || recreates_pods(owner.kind().as_str()))
    });
    let Some(object) = ctx.state.object(Kind::Pod, &pod.key()).filter(|_| is_replaced) else {
        return;
    };
    if !ctx.fits_elsewhere(pod) {
        return result.again_at(ctx.now, ctx.now.plus(RETRY));
    }
    let why = format!(
        "The HostDevice {} has left node {}, and another node has it",
        device.metadata.name, pod.spec.node_name
    );
    result
        .events
        .push(EventNote::normal(pod, NAME, "DeviceMoved", why.clone()));
    result.changes.extend([
        disrupted(pod, "DeviceMoved", why, ctx.now),
        Change::delete(object, DeleteOptions::default()),
    ]);
}
