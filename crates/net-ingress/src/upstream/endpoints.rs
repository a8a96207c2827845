//! Load balancing between the endpoints of a service's port.

use std::{
    hash::{DefaultHasher, Hash, Hasher},
    net::SocketAddr,
    sync::{
        Arc, LazyLock, RwLock,
        atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};

use skep_api::ServiceBackendPort;
use skep_sys::RwLocked;

use crate::annotations::Protocol;

/// How long an unreachable endpoint is avoided while there are others.
const AVOIDED: Duration = Duration::from_secs(5);

/// A port of a service, shared by routes; its endpoints are updated in place.
#[derive(Debug)]
pub(crate) struct Upstream {
    pub(crate) port: ServiceBackendPort,
    pub(crate) transport: skep_api::Protocol,
    endpoints: RwLock<Arc<Endpoints>>,
    cursor: AtomicUsize,
    /// Held while its name is looked up.
    looking_up: tokio::sync::Mutex<()>,
}

/// The endpoints of a port, and how they are selected.
#[derive(Debug, Default)]
pub(crate) struct Endpoints {
    /// The available endpoints.
    pub(crate) list: Vec<Arc<Endpoint>>,
    /// The endpoints that a rollout gives a share of their own.
    pub(crate) canary: Option<Canary>,
    /// `sessionAffinity: ClientIP`.
    pub(crate) by_client: bool,
    /// The protocol according to the service's `appProtocol`.
    pub(crate) protocol: Option<Protocol>,
    /// Why there are no endpoints.
    pub(crate) problem: Option<String>,
    /// Their name, if they are outside the cluster.
    pub(crate) name: Option<Name>,
}

/// The first `count` endpoints get `percent` of the traffic.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Canary {
    pub(crate) count: usize,
    pub(crate) percent: u8,
}

/// An address and port, usually of a pod.
#[derive(Debug)]
pub(crate) struct Endpoint {
    pub(crate) address: SocketAddr,
    /// The name by which it was found, if it is outside the cluster.
    pub(super) name: Option<Arc<str>>,
    /// Its id in cookies.
    pub(crate) id: u64,
    /// Milliseconds of [`millis`] until which others are preferred.
    avoided_until: AtomicU64,
}

/// The selection of an endpoint.
#[derive(Clone, Copy, Debug)]
pub(crate) enum EndpointChoice {
    /// The next one (round robin).
    Any,
    /// The endpoint with this id, or any if it is gone.
    Id(u64),
    /// The same one for each request with this hash (rendezvous hashing).
    Hash(u64),
}

/// A host name or address, and a port.
#[derive(Clone, Debug)]
pub(crate) struct Name {
    pub(super) host: Arc<str>,
    pub(super) port: u16,
    /// `None` before the first look-up.
    pub(super) valid_until: Option<Instant>,
}

impl EndpointChoice {
    pub(crate) fn by(key: &impl Hash) -> Self {
        Self::Hash(hash(key))
    }
}

impl Upstream {
    pub(crate) fn new(port: ServiceBackendPort) -> Self {
        Self {
            port,
            transport: skep_api::Protocol::Tcp,
            endpoints: RwLock::default(),
            cursor: AtomicUsize::new(0),
            looking_up: tokio::sync::Mutex::default(),
        }
    }

    /// The present endpoints.
    pub(crate) fn endpoints(&self) -> Arc<Endpoints> {
        Arc::clone(&self.endpoints.read_locked())
    }

    /// The endpoints, after their name has been looked up if that is due. Meanwhile other requests use the former addresses.
    pub(crate) async fn current(&self) -> Arc<Endpoints> {
        let known = self.endpoints();
        if known.expired().is_some() && (known.list.is_empty() || self.looking_up.try_lock().is_ok()) {
            Box::pin(self.look_up()).await;
            return self.endpoints();
        }
        known
    }

    async fn look_up(&self) {
        let _alone = self.looking_up.lock().await;
        let known = self.endpoints();
        let Some(name) = known.expired() else { return };
        let found = name.look_up(&known).await;
        let mut present = self.endpoints.write_locked();
        // The Service may have changed meanwhile.
        if Arc::ptr_eq(&present, &known) {
            *present = Arc::new(found);
        }
    }

    pub(crate) fn replace(&self, endpoints: Endpoints) {
        *self.endpoints.write_locked() = Arc::new(endpoints);
    }

    /// Selects an endpoint other than those tried already.
    pub(crate) fn choose(&self, choice: EndpointChoice, tried: &[Arc<Endpoint>]) -> Option<Arc<Endpoint>> {
        let endpoints = self.endpoints();
        let Some(Canary { count, percent }) = endpoints.canary else {
            return self.among(&endpoints.list, choice, tried);
        };
        let (canary, stable) = endpoints.list.split_at(count);
        let has = |list: &[Arc<Endpoint>], id| list.iter().any(|endpoint| endpoint.id == id);
        let is_canary = match choice {
            EndpointChoice::Id(id) if has(stable, id) => false,
            EndpointChoice::Id(id) if has(canary, id) => percent > 0,
            EndpointChoice::Hash(key) => key % 100 < percent.into(),
            _ => rand::random_range(0..100) < percent,
        };
        let [first, second] = if is_canary {
            [canary, stable]
        } else {
            [stable, canary]
        };
        self.among(first, choice, tried)
            .or_else(|| self.among(second, choice, tried))
    }

    fn among(
        &self,
        list: &[Arc<Endpoint>],
        choice: EndpointChoice,
        tried: &[Arc<Endpoint>],
    ) -> Option<Arc<Endpoint>> {
        let is_left = |endpoint: &&Arc<Endpoint>| !tried.iter().any(|tried| tried.id == endpoint.id);
        let chosen = match choice {
            EndpointChoice::Id(id) => list.iter().filter(is_left).find(|endpoint| endpoint.id == id),
            EndpointChoice::Hash(key) => list
                .iter()
                .filter(is_left)
                .max_by_key(|endpoint| (!endpoint.is_avoided(), hash(&(key, endpoint.id)))),
            EndpointChoice::Any => None,
        };
        let round_robin = || {
            let start = self.cursor.fetch_add(1, Relaxed) % list.len().max(1);
            let from_start = || list[start..].iter().chain(&list[..start]).filter(is_left);
            from_start()
                .find(|endpoint| !endpoint.is_avoided())
                .or_else(|| from_start().next())
        };
        chosen.or_else(round_robin).cloned()
    }
}

impl Endpoint {
    pub(crate) fn new(address: SocketAddr, name: Option<Arc<str>>) -> Self {
        Self {
            address,
            name,
            id: hash(&address),
            avoided_until: AtomicU64::new(0),
        }
    }

    /// Marks it as unreachable for a while.
    pub(crate) fn avoid(&self) {
        let until = millis() + u64::try_from(AVOIDED.as_millis()).unwrap_or(u64::MAX);
        self.avoided_until.store(until, Relaxed);
    }

    fn is_avoided(&self) -> bool {
        let until = self.avoided_until.load(Relaxed);
        until > 0 && until > millis()
    }
}

/// The same in every process, so that all nodes send a client to the same endpoint.
fn hash(value: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// Milliseconds since the first call.
fn millis() -> u64 {
    static START: LazyLock<Instant> = LazyLock::new(Instant::now);
    u64::try_from(START.elapsed().as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn upstream(ports: &[u16]) -> Upstream {
        let upstream = Upstream::new(ServiceBackendPort::default());
        let list = ports
            .iter()
            .map(|port| Arc::new(Endpoint::new(([10, 0, 0, 1], *port).into(), None)))
            .collect();
        upstream.replace(Endpoints {
            list,
            ..Endpoints::default()
        });
        upstream
    }

    fn ports(upstream: &Upstream, choice: EndpointChoice, count: usize) -> Vec<u16> {
        let choose = || upstream.choose(choice, &[]).unwrap().address.port();
        (0..count).map(|_| choose()).collect()
    }

    #[test]
    fn endpoints_are_chosen_round_robin() {
        let upstream = upstream(&[1, 2, 3]);
        assert_eq!(ports(&upstream, EndpointChoice::Any, 6), [1, 2, 3, 1, 2, 3]);
    }

    #[test]
    fn an_endpoint_that_was_not_reached_is_avoided_while_there_are_others() {
        let upstream = upstream(&[1, 2]);
        upstream.choose(EndpointChoice::Any, &[]).unwrap().avoid();
        assert_eq!(ports(&upstream, EndpointChoice::Any, 4), [2; 4]);
        upstream.choose(EndpointChoice::Any, &[]).unwrap().avoid();
        assert_eq!(ports(&upstream, EndpointChoice::Any, 4).len(), 4);
    }

    #[test]
    fn a_canary_gets_its_share_whatever_its_size() {
        let upstream = upstream(&[1, 2]);
        let list = upstream.endpoints().list.clone();
        let canaries = |percent, choice: &dyn Fn(u32) -> EndpointChoice| {
            let list = list.clone();
            let canary = Some(Canary { count: 1, percent });
            upstream.replace(Endpoints {
                list,
                canary,
                ..Endpoints::default()
            });
            (0..10_000)
                .filter(|client| ports(&upstream, choice(*client), 1) == [1])
                .count()
        };
        for choice in [|_| EndpointChoice::Any, |client: u32| EndpointChoice::by(&client)] {
            assert_eq!((canaries(0, &choice), canaries(100, &choice)), (0, 10_000));
            assert!((750..1250).contains(&canaries(10, &choice)));
        }
        let cookie = |_| EndpointChoice::Id(list[0].id);
        assert_eq!((canaries(1, &cookie), canaries(0, &cookie)), (10_000, 0));
        let last_resort = upstream.choose(EndpointChoice::Any, &list[1..]);
        assert_eq!(last_resort.unwrap().id, list[0].id);
    }

    #[test]
    fn tried_endpoints_are_not_chosen_again() {
        let upstream = upstream(&[1, 2]);
        let mut tried = Vec::new();
        while let Some(endpoint) = upstream.choose(EndpointChoice::Any, &tried) {
            tried.push(endpoint);
        }
        assert_eq!(tried.len(), 2);
    }

    #[test]
    fn a_client_keeps_its_endpoint_when_others_go() {
        let before = upstream(&[1, 2, 3, 4]);
        for last in 0..50 {
            let client = EndpointChoice::by(&last);
            let port = ports(&before, client, 1)[0];
            let rest: Vec<u16> = [1, 2, 3, 4]
                .into_iter()
                .filter(|other| *other != port % 4 + 1)
                .collect();
            assert_eq!(ports(&upstream(&rest), client, 3), [port; 3]);
        }
    }

    #[test]
    fn a_cookie_of_an_endpoint_that_is_gone_counts_for_nothing() {
        let upstream = upstream(&[1, 2]);
        let second = upstream.endpoints().list[1].id;
        assert_eq!(ports(&upstream, EndpointChoice::Id(second), 3), [2; 3]);
        assert_eq!(ports(&upstream, EndpointChoice::Id(7), 2), [1, 2]);
    }
}
