//! Warnings for `skep status`: objects of earlier releases and of administrators go on, and are named here.

use skep_api::{Event, Kind, Object};
use skep_net_gateway::nginx;
use skep_state::State;

use super::{Hosts, REMEDY, backends, ingress, kinds, service, ungranted};
use crate::{load_balancer::waits_for_proxy, plugins::ingress::serves};

/// Pods, and the kinds that have a template for them.
const WITH_PODS: [Kind; 8] = [
    Kind::Pod,
    Kind::Deployment,
    Kind::StatefulSet,
    Kind::DaemonSet,
    Kind::ReplicaSet,
    Kind::ReplicationController,
    Kind::Job,
    Kind::CronJob,
];

/// The reasons of agents' events about a Service and a program of their machine, with their meaning.
const PORT_CONFLICTS: [(&str, &str); 2] = [
    ("MachinePortTaken", "has taken a port from a program of a node"),
    ("MachinePortInUse", "has left a port to a program of a node"),
];

/// One line for each object with a privilege that its namespace does not grant, a port of skep or of a machine, or closed routes.
/// The lines about Gateways, which their controller knows, are sorted in.
pub fn warnings(state: &State, of_gateways: Vec<String>) -> Vec<String> {
    let hosts = Hosts::new(state);
    // The privileges of a Gateway are named with its Service and its Certificates. Most sources of applications are an
    // administrator's.
    let objects = kinds()
        .into_iter()
        .filter(|kind| !kind.is_custom() && *kind != Kind::Application)
        .flat_map(|kind| state.objects(kind, None));
    // A workload is named for its pods.
    let workloads = WITH_PODS.into_iter().flat_map(|kind| state.objects(kind, None));
    let objects = objects.chain(workloads.filter(|object| object.meta().controller().is_none()));
    let line = |object: &Object| {
        Some(format!(
            "{} {}: {}",
            object.kind(),
            object.key(),
            problem(state, &hosts, object)?
        ))
    };
    let mut lines: Vec<String> = objects.filter_map(|object| line(object)).collect();
    lines.extend(
        state
            .list::<Event>(None)
            .filter_map(|event| port_conflict(state, event)),
    );
    lines.extend(of_gateways);
    lines.dedup();
    // Only the first lines are shown, and a privilege breaks nothing.
    lines.sort_by_key(|line| line.contains(REMEDY));
    lines
}

/// Why a Service or an Ingress is not served as it is written.
pub fn unserved(state: &State, object: &Object) -> Option<String> {
    match object {
        Object::Service(one) => service::reserved(state, &[], one)
            .first()
            .map(ToString::to_string)
            .or_else(|| waits_for_proxy(state, one)),
        Object::Ingress(one) if serves(state, one) => {
            nginx::unknown_guards(one).next().map(ingress::closed_by)
        }
        _ => None,
    }
}

fn problem(state: &State, hosts: &Hosts<'_>, object: &Object) -> Option<String> {
    let unserved = unserved(state, object).or_else(|| crate::marks::in_template(object));
    unserved.or_else(|| {
        // Each stack that an administrator deploys has its ports at 127.0.0.1, and an alias is named with its Ingress.
        let mut privileges = ungranted(state, hosts, object).into_iter();
        let first = privileges.find(|one| {
            one.field != service::LOCALHOST_FIELD
                && one.setting != crate::grants::Setting::Networks
                && one.field != backends::ALIAS_FIELD
        })?;
        Some(format!(
            "{}: {}; {}",
            first.field,
            first.why,
            first.remedy(&object.meta().namespace)
        ))
    })
}

fn port_conflict(state: &State, event: &Event) -> Option<String> {
    let (_, what) = PORT_CONFLICTS
        .iter()
        .find(|(reason, _)| *reason == event.reason)?;
    let service = state
        .by_uid(&event.involved_object.uid)
        .filter(|object| object.kind() == Kind::Service)?;
    Some(format!(
        "Service {}: {what} lately: see its events",
        service.key()
    ))
}
