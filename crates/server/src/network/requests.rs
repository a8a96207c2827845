//! Requests that the nodes' proxies for Ingresses have answered since this server started. In memory only.

use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard},
    time::Duration,
};

use futures::future::join_all;
use skep_api::{Ingress, ObjectKey};
use skep_grpc::peer_client::PeerClient;
use skep_proto::{IngressTraffic, ObjectRef, RouteTraffic};
use skep_state::State;
use skep_store::Member;
use skep_sys::Locked;
use tokio::time::timeout;

use crate::{membership::Membership, network::Network};

/// Timeout for the response of another server.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// Sums by Ingress.
#[derive(Default)]
pub(crate) struct Requests(Mutex<BTreeMap<ObjectKey, Sums>>);

#[derive(Default)]
struct Sums {
    uid: String,
    /// By host and path.
    routes: BTreeMap<(String, String), RouteTraffic>,
}

impl Requests {
    /// Adds what a node reports. Routes that no Ingress has count for nothing, so that the sums stay bounded.
    pub(crate) fn add(&self, state: &State, traffic: IngressTraffic) {
        let mut all = self.all();
        for route in traffic.routes {
            let key = ObjectKey::new(&route.namespace, &route.ingress);
            if let Some(ingress) = state.get::<Ingress>(&key) {
                all.entry(key).or_default().add(ingress, &route);
            }
        }
        all.retain(|key, _| state.get::<Ingress>(key).is_some());
    }

    /// The sums of an Ingress by host and path.
    pub(crate) fn of(&self, ingress: &ObjectKey) -> IngressTraffic {
        let all = self.all();
        let routes = all.get(ingress).into_iter().flat_map(|sums| sums.routes.values());
        IngressTraffic {
            routes: routes.cloned().collect(),
        }
    }

    fn all(&self) -> MutexGuard<'_, BTreeMap<ObjectKey, Sums>> {
        self.0.locked()
    }
}

impl Sums {
    fn add(&mut self, ingress: &Ingress, route: &RouteTraffic) {
        if self.uid != ingress.metadata.uid {
            // It was deleted, and made again.
            *self = Self {
                uid: ingress.metadata.uid.clone(),
                ..Self::default()
            };
        }
        self.routes
            .retain(|(host, path), _| has_route(ingress, host, path));
        if has_route(ingress, &route.host, &route.path) {
            put(&mut self.routes, route);
        }
    }
}

fn put(routes: &mut BTreeMap<(String, String), RouteTraffic>, route: &RouteTraffic) {
    let key = (route.host.clone(), route.path.clone());
    let sum = routes.entry(key).or_insert_with(|| RouteTraffic {
        requests: 0,
        failures: 0,
        millis: 0,
        ..route.clone()
    });
    sum.requests = sum.requests.saturating_add(route.requests);
    sum.failures = sum.failures.saturating_add(route.failures);
    sum.millis = sum.millis.saturating_add(route.millis);
}

/// True where proxies have such a route of the Ingress: one of its paths, or its default backend, which has no path.
fn has_route(ingress: &Ingress, host: &str, path: &str) -> bool {
    let spec = &ingress.spec;
    let mut rules = spec
        .rules
        .iter()
        .filter(|rule| rule.host.eq_ignore_ascii_case(host));
    if path.is_empty() {
        return spec.default_backend.is_some() && (spec.rules.is_empty() || rules.next().is_some());
    }
    let mut paths = rules.flat_map(|rule| &rule.http).flat_map(|http| &http.paths);
    paths.any(|route| route.path == path || route.path.is_empty() && path == "/")
}

/// The traffic of an Ingress, from all servers; those that do not respond are left out.
pub(crate) async fn requests_for(network: &Network, ingress: &ObjectKey) -> Vec<RouteTraffic> {
    let members = network.replica.store.peers().borrow().clone();
    let others = members
        .iter()
        .filter(|member| member.id != network.replica.store.server_id());
    let answers = join_all(others.map(|member| query_traffic(&network.membership, member, ingress))).await;
    let mut sums = BTreeMap::new();
    let own = network.requests.of(ingress);
    for route in answers
        .into_iter()
        .flatten()
        .chain([own])
        .flat_map(|one| one.routes)
    {
        put(&mut sums, &route);
    }
    sums.into_values().collect()
}

async fn query_traffic(
    membership: &Membership,
    member: &Member,
    ingress: &ObjectKey,
) -> Option<IngressTraffic> {
    let channel = membership.peers.as_ref()?.calls(&member.address).ok()?;
    let request = ObjectRef {
        kind: "Ingress".to_owned(),
        namespace: ingress.namespace.clone(),
        name: ingress.name.clone(),
    };
    let mut peer = PeerClient::new(channel);
    let answer = timeout(ANSWER_TIMEOUT, peer.ingress_requests(request)).await;
    Some(answer.ok()?.ok()?.into_inner())
}

#[cfg(test)]
mod tests {
    use skep_api::{IngressBackend, IngressRule, Time};
    use skep_state::{Change, DeleteOptions, Entry, Format, Verb};
    use skep_test_kit::namespace;

    use super::*;

    fn apply(state: &mut State, changes: Vec<Change>) {
        let entry = Entry {
            request_id: String::new(),
            sent: None,
            now: Time::from_secs(0),
            changes,
        };
        for outcome in state.apply(&entry) {
            outcome.expect("the change is accepted");
        }
    }

    fn ingress(uid: &str) -> Ingress {
        let mut ingress = Ingress::default();
        ingress.metadata.name = "shop".to_owned();
        ingress.metadata.namespace = "default".to_owned();
        ingress.metadata.uid = uid.to_owned();
        ingress.spec.default_backend = Some(IngressBackend::default());
        ingress.spec.rules = vec![IngressRule {
            host: "A.com".to_owned(),
            ..IngressRule::default()
        }];
        ingress
    }

    fn traffic(ingress: &str, host: &str, requests: u64) -> IngressTraffic {
        let route = RouteTraffic {
            namespace: "default".to_owned(),
            ingress: ingress.to_owned(),
            host: host.to_owned(),
            requests,
            ..RouteTraffic::default()
        };
        IngressTraffic { routes: vec![route] }
    }

    #[test]
    fn requests_add_up_for_routes_that_there_are() {
        let mut state = State::default();
        let program = "".into();
        let format = Change::new(Verb::Raise(Format { number: 3, program }));
        apply(&mut state, vec![format, Change::create(namespace("default"))]);
        apply(&mut state, vec![Change::create(ingress("1"))]);
        let requests = Requests::default();
        let key = ObjectKey::new("default", "shop");
        let sum = || {
            requests
                .of(&key)
                .routes
                .iter()
                .map(|route| route.requests)
                .sum::<u64>()
        };
        for (name, host) in [
            ("shop", "a.com"),
            ("shop", "a.com"),
            ("shop", "b.com"),
            ("other", "a.com"),
        ] {
            requests.add(&state, traffic(name, host, 5));
        }
        assert_eq!(sum(), 10);
        let old = state.object(skep_api::Kind::Ingress, &key).unwrap().clone();
        apply(
            &mut state,
            vec![
                Change::delete(&old, DeleteOptions::default()),
                Change::create(ingress("2")),
            ],
        );
        requests.add(&state, traffic("shop", "a.com", 1));
        assert_eq!(sum(), 1, "another Ingress of the same name begins anew");
    }
}
