//! Evaluates whether policies allow a connection.

use skep_api::{
    EgressPolicy, EndpointSlice, Ingress, IngressClass, Kind, Namespace, NetworkPolicy, Node, Object,
    ObjectKey, Pod, Resource, Service, default,
};
use skep_net_gateway::{Route, mesh};
use skep_net_plan::{
    attachment::Assignment,
    names::Names,
    policy::ClusterPolicy,
    reach::{self, Client, Destination, Reachability, Reason, Server},
};
use skep_proto::{CanReachRequest, CanReachResponse};
use skep_state::State;

use super::{facts::facts_of, names};
use crate::{blocking::long, failure::Failure, replica::Replica};

/// The built-in kinds that decide about connections.
const KINDS: [Kind; 9] = [
    Namespace::KIND,
    Node::KIND,
    Pod::KIND,
    Service::KIND,
    EndpointSlice::KIND,
    NetworkPolicy::KIND,
    EgressPolicy::KIND,
    Ingress::KIND,
    IngressClass::KIND,
];

/// Whether one end may connect to another, by this server's own state.
pub(crate) fn can_reach(replica: &Replica, request: &CanReachRequest) -> Result<CanReachResponse, Failure> {
    let namespace = match request.namespace.as_str() {
        "" => default::NAMESPACE,
        namespace => namespace,
    };
    let from = Client::parse(&request.from, namespace)
        .map_err(|error| Failure::BadRequest(format!("from: {error}")))?;
    let (to, target) = Destination::parse_with_target(&request.to, namespace)
        .map_err(|error| Failure::BadRequest(format!("to: {error}")))?;
    let state = replica.view();
    let settings = names::settings(replica);
    let client = match &from {
        Client::Pod(key) => state.get::<Pod>(key).cloned(),
        _ => None,
    };
    let client = client.unwrap_or_else(|| names::any_pod(namespace));
    let answer = long(|| {
        let facts = facts_of(&state, &[KINDS.as_slice(), &[ClusterPolicy::kind()]].concat());
        let found = to.resolved(
            Names::new(&facts, &settings).asked_by(&client.metadata.namespace, &client.metadata.name),
            &names::conf(&state, &client, &settings),
        );
        let judge = |to: Destination| {
            let traces = to
                .question(target.as_deref())
                .map(|question| skep_net_gateway::trace(&state, question));
            let mut answer = reach::can_reach_by(&facts, &from, &to, &traces.unwrap_or_default());
            let is_proxied = |reason: &Reason| matches!(reason, Reason::Proxy { .. } | Reason::Routed(_));
            if target.is_some() && answer.allowed && !answer.reasons.iter().any(is_proxied) {
                let note = format!(
                    "no Ingress or Gateway has {}: only the connection is judged, not who answers",
                    to.server
                );
                answer.reasons.push(Reason::Routed(note));
            }
            let is_ingress = |reason: &Reason| matches!(reason, Reason::Proxy { .. });
            if answer.allowed && answer.reasons.iter().any(is_ingress) {
                let note = "paths and annotations of Ingresses are not judged: `skep describe ingress` names closed routes";
                answer.reasons.push(Reason::Routed(note.to_owned()));
            }
            answer
                .reasons
                .extend(caveats(&state, &client, &to).into_iter().map(Reason::Routed));
            answer
        };
        let answers = found.map(|all| all.into_iter().map(judge));
        answers.map_or_else(Some, Reachability::of_all)
    });
    let answer = answer.ok_or_else(|| Failure::Internal("a name leads nowhere".to_owned()))?;
    Ok(CanReachResponse {
        reaches: answer.allowed,
        reasons: answer.reasons.iter().map(ToString::to_string).collect(),
    })
}

/// The second interfaces and routes by which the connection may take another way than the one that was judged.
fn caveats(state: &State, client: &Pod, to: &Destination) -> Vec<String> {
    let server = match &to.server {
        Server::Service(service) => return routes_of(state, service),
        Server::Pod(key) => state.get::<Pod>(key),
        _ => None,
    };
    let note = |pod: &Pod| {
        let networks = Vec::from_iter(Assignment::confirmed(pod)?.into_iter().map(|one| one.network));
        Some(format!(
            "only the pod network is judged: {} is also on {}, where no policy applies",
            pod.key(),
            networks.join(", ")
        ))
    };
    [client].into_iter().chain(server).filter_map(note).collect()
}

fn routes_of(state: &State, service: &ObjectKey) -> Vec<String> {
    let note = |object: &Object| {
        let Object::Custom(custom) = object else {
            return None;
        };
        let route = mesh::has_service_parent(custom).then(|| Route::of(state, custom))??;
        let mut attachments = route
            .services
            .iter()
            .flat_map(|parent| parent.attachments.iter().flatten());
        attachments.any(|one| one.gateway == *service).then(|| {
            format!(
                "{} {} may send requests to other Services: ask about its backends too",
                object.kind(),
                object.key()
            )
        })
    };
    let routes = mesh::KINDS
        .into_iter()
        .flat_map(|kind| state.objects(kind.kind(), None));
    routes.filter_map(|object| note(object)).collect()
}
