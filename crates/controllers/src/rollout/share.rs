//! The step `traffic`: the share of a Service's traffic that proxies send to a canary.
//!
//! Routes and Services are never edited. The share is noted on the EndpointSlices, so it holds for every route to the Service.

use std::collections::BTreeMap;

use skep_admission::owners::controller_of;
use skep_api::{
    IpFamily, Kind, Object, ObjectKey, Pod,
    rollout::{CANARY, Policy, RolloutPhase, RolloutStatus, TrafficShare},
};
use skep_state::{State, StateEvent};

/// The pods of a workload whose traffic is limited.
#[derive(Clone, Copy, PartialEq)]
enum Canary<'a> {
    /// The pods of the revision, to this percentage.
    New(&'a str, u8),
    /// The pods of other revisions get nothing: it is a rollback.
    Discarded(&'a str),
}

/// The share for a Service with these pods; if several workloads have one, the first counts.
pub(crate) fn of<'a>(state: &'a State, pods: impl Iterator<Item = &'a Pod> + Clone) -> Option<TrafficShare> {
    let mut by_owner = BTreeMap::new();
    let mut rolling = |pod: &'a Pod| {
        let owner = &pod.metadata.controller()?.uid;
        *by_owner.entry(owner).or_insert_with(|| {
            let workload = workload_of(state, pod)?;
            Some((&workload.meta().uid, canary(workload)?))
        })
    };
    let (uid, (canary, status)) = pods.clone().find_map(&mut rolling)?;
    let (percent, is_new) = match canary {
        Canary::New(_, percent) => (percent, true),
        Canary::Discarded(_) => (0, false),
    };
    let own = pods
        .clone()
        .filter(|pod| rolling(pod).is_some_and(|(other, _)| other == uid));
    let limited = Vec::from_iter(own.filter(|pod| status.is_new(pod) == is_new));
    // A late rollback must not send everything to the few stable pods that are left.
    let is_most = limited.len() * 2 > pods.count();
    let addresses = limited
        .into_iter()
        .flat_map(|pod| IpFamily::ALL.map(|family| pod.ip_of(family)));
    let addresses = addresses.flatten().cloned().collect();
    (is_new || !is_most).then_some(TrafficShare { percent, addresses })
}

/// The Services whose share this event of a workload changes.
pub(crate) fn shifted(state: &State, event: &StateEvent) -> Vec<ObjectKey> {
    let versions = [&event.before, &event.after].map(Option::as_deref);
    let [before, after] = versions.map(|workload| Some(canary(workload?)?.0));
    let workloads = versions.into_iter().flatten().filter(|_| before != after);
    let templates = workloads.filter_map(Object::pod_template);
    let services = templates.flat_map(|(template, _)| {
        state.selecting(Kind::Service, &event.key.namespace, &template.metadata.labels)
    });
    services.map(|service| service.key()).collect()
}

fn workload_of<'a>(state: &'a State, pod: &Pod) -> Option<&'a Object> {
    match &**controller_of(state, &pod.metadata)? {
        Object::ReplicaSet(set) => controller_of(state, &set.metadata).map(|owner| &**owner),
        owner => Some(owner),
    }
}

fn canary(workload: &Object) -> Option<(Canary<'_>, &RolloutStatus)> {
    let status = workload
        .rollout()
        .filter(|status| status.phase != RolloutPhase::Complete)?;
    workload.meta().annotations.get(CANARY)?;
    let policy = Policy::of(workload);
    let is_rollback = policy.shifts_traffic() && status.revision == status.stable_revision;
    let new = policy
        .traffic(status)
        .map(|percent| Canary::New(&status.revision, percent));
    Some((
        new.or(is_rollback.then_some(Canary::Discarded(&status.revision)))?,
        status,
    ))
}
