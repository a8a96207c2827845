//! Resolves DNS names as a pod would.

use skep_api::{EndpointSlice, Kind, Namespace, ObjectKey, Pod, Resource, Service, default};
use skep_net_plan::{
    names::{Names, ResolvConf},
    settings::Settings,
};
use skep_proto::{ResolveRequest, ResolveResponse, ResolvedName};
use skep_state::State;

use super::facts_of;
use crate::{blocking::long, config::CLUSTER_DOMAIN, failure::Failure, replica::Replica};

/// Stands for the node's own name servers, which servers of the cluster do not know.
const OF_NODE: &str = "the name servers of its node";

/// The names that are tried for one that a pod looks up, and what is found, by this server's own state.
pub(crate) fn resolve_name(replica: &Replica, request: &ResolveRequest) -> Result<ResolveResponse, Failure> {
    if request.name.is_empty() {
        return Err(Failure::BadRequest(
            "name: specify the name to look up".to_owned(),
        ));
    }
    let state = replica.view();
    let settings = settings(replica);
    let pod = client(&state, request)?;
    let conf = conf(&state, &pod, &settings);
    let kinds = [
        Namespace::KIND,
        skep_api::Node::KIND,
        Service::KIND,
        EndpointSlice::KIND,
    ];
    let attempts = long(|| {
        let mut facts = facts_of(&state, &kinds);
        facts.set(&pod.clone().into());
        let names = Names::new(&facts, &settings).asked_by(&pod.metadata.namespace, &pod.metadata.name);
        names.explain(&conf, &request.name)
    });
    let names = attempts.into_iter().map(|attempt| ResolvedName {
        name: attempt.name,
        records: attempt.records.iter().map(ToString::to_string).collect(),
        outside: attempt.outside,
        reason: attempt.reason,
    });
    Ok(ResolveResponse {
        names: names.collect(),
    })
}

/// The resolver configuration of a pod.
pub(super) fn conf(state: &State, pod: &Pod, settings: &Settings) -> ResolvConf {
    let node = ResolvConf {
        nameservers: vec![OF_NODE.to_owned()],
        ..ResolvConf::default()
    };
    ResolvConf::for_pod(
        pod,
        &node,
        settings.resolver(state.primary_family()),
        &settings.domain,
    )
}

pub(super) fn settings(replica: &Replica) -> Settings {
    Settings {
        pods: replica.settings.cluster_cidr,
        services: replica.settings.services.cluster_ips,
        domain: CLUSTER_DOMAIN.to_owned(),
        direct_routes: false,
    }
}

/// The pod that asks, or one like any other of the namespace.
fn client(state: &State, request: &ResolveRequest) -> Result<Pod, Failure> {
    let namespace = match request.namespace.as_str() {
        "" => default::NAMESPACE,
        namespace => namespace,
    };
    if request.pod.is_empty() {
        return Ok(any_pod(namespace));
    }
    let key = ObjectKey::new(namespace, &request.pod);
    let pod = state.get::<Pod>(&key).cloned();
    pod.ok_or(Failure::NotFound(Kind::Pod, key))
}

/// A pod like any other of the namespace.
pub(super) fn any_pod(namespace: &str) -> Pod {
    let mut pod = Pod::default();
    namespace.clone_into(&mut pod.metadata.namespace);
    pod
}
