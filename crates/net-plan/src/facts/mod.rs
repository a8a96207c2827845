//! A compact cache of the objects that the network depends on (services, endpoints, policies, pods, nodes), indexed by address.

mod endpoints;
mod frontend;
mod learned;
mod networks;
mod pods;
mod reduced;

pub use endpoints::{Endpoint, Slice};
pub use frontend::{Frontend, FrontendKind, PROXY_NAME, number, protocol_name};
pub use pods::{NamedPort, Pod};
pub use reduced::{ACME_CHALLENGE, NO_INGRESS, reduced};

pub(crate) use frontend::frontends;
pub(crate) use learned::{end_of, names_match};

use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    net::IpAddr,
    sync::Arc,
};

use skep_api::{Ipv6Prefix, Kind, Namespace, Object, ObjectKey, PrimaryFamily, Resource, Service};

use self::{endpoints::Endpoints, frontend::Frontends, learned::Learned, networks::Networks, pods::Pods};
use crate::{dns_config::DnsConfig, policy::ClusterPolicy};

/// A cache of the objects for which [`reduced`] returns `Some`.
#[derive(Clone, Debug, Default)]
pub struct Facts {
    /// Reduced objects, except pods and endpoint slices, which have compact tables of their own.
    objects: BTreeMap<Kind, BTreeMap<ObjectKey, Object>>,
    pods: Pods,
    endpoints: Endpoints,
    frontends: Frontends,
    networks: Networks,
    learned: Learned,
    dns_config: Option<Arc<DnsConfig>>,
    /// By priority, then by name.
    cluster_policies: Vec<ClusterPolicy>,
    /// The objects received since the snapshot began; `None` outside a snapshot.
    named: Option<HashSet<(Kind, ObjectKey)>>,
    complete: bool,
}

impl Facts {
    /// Inserts or replaces an object.
    pub fn set(&mut self, object: &Object) {
        let key = object.key();
        if let Some(named) = &mut self.named {
            named.insert((object.kind(), key.clone()));
        }
        match object {
            Object::Pod(pod) => self.pods.set(key, pod),
            Object::EndpointSlice(slice) if reduced::names_api_itself(slice) => {}
            Object::EndpointSlice(slice) => self.endpoints.set(&key, slice),
            other => self.set_object(key, other),
        }
    }

    fn set_object(&mut self, key: ObjectKey, object: &Object) {
        let Some(object) = reduced(object) else {
            return;
        };
        if object.kind() == ClusterPolicy::kind() {
            self.set_cluster_policy(&key, ClusterPolicy::of(&object));
        }
        if let Object::ConfigMap(map) = &object
            && DnsConfig::is_named(&map.metadata)
        {
            self.dns_config = DnsConfig::of(map).ok().map(Arc::new);
        }
        let all = self.objects.entry(object.kind()).or_default();
        if let Object::Service(service) = &object {
            let old = all.get(&key).and_then(Service::from_object);
            self.frontends.set(old, Some(service));
            self.networks.set(old, Some(service));
        }
        all.insert(key, object);
    }

    fn set_cluster_policy(&mut self, key: &ObjectKey, policy: Option<ClusterPolicy>) {
        let all = &mut self.cluster_policies;
        all.retain(|other| other.name != key.name);
        all.extend(policy);
        all.sort_by(|one, other| (one.priority, &one.name).cmp(&(other.priority, &other.name)));
    }

    /// The ClusterNetworkPolicies, by priority.
    pub fn cluster_policies(&self) -> &[ClusterPolicy] {
        &self.cluster_policies
    }

    /// Removes an object if it exists.
    pub fn remove(&mut self, kind: Kind, key: &ObjectKey) {
        match kind {
            Kind::Pod => self.pods.remove(key),
            Kind::EndpointSlice => self.endpoints.remove(key),
            kind => {
                if kind == ClusterPolicy::kind() {
                    self.set_cluster_policy(key, None);
                }
                self.dns_config
                    .take_if(|_| kind == Kind::ConfigMap && *key == DnsConfig::key());
                let removed = self.objects.get_mut(&kind).and_then(|all| all.remove(key));
                if let Some(Object::Service(service)) = &removed {
                    self.frontends.set(Some(service), None);
                    self.networks.set(Some(service), None);
                }
            }
        }
    }

    /// Begins a snapshot: objects that are not set again before [`Facts::end_snapshot`] are removed then.
    pub fn begin_snapshot(&mut self) {
        self.named = Some(HashSet::new());
    }

    /// The objects that the current snapshot has not contained so far; empty outside a snapshot.
    pub fn unnamed(&self) -> Vec<(Kind, ObjectKey)> {
        let Some(named) = &self.named else {
            return Vec::new();
        };
        self.keys().filter(|key| !named.contains(key)).collect()
    }

    /// Removes the objects that the snapshot did not contain, and marks the cache as complete.
    pub fn end_snapshot(&mut self) {
        for (kind, key) in self.unnamed() {
            self.remove(kind, &key);
        }
        self.complete();
    }

    /// Ends a snapshot after the caller has removed the objects that it did not contain.
    pub(crate) fn complete(&mut self) {
        self.named = None;
        self.complete = true;
    }

    /// True after the first complete snapshot: an object that is not cached does not exist.
    pub fn is_complete(&self) -> bool {
        self.complete
    }

    fn keys(&self) -> impl Iterator<Item = (Kind, ObjectKey)> {
        let of = |kind: Kind| move |key: &ObjectKey| (kind, key.clone());
        let objects = self.objects.iter();
        objects
            .flat_map(move |(kind, all)| all.keys().map(of(*kind)))
            .chain(self.pods.all().map(|(key, _)| key).map(of(Kind::Pod)))
            .chain(self.endpoints.slice_keys().map(of(Kind::EndpointSlice)))
    }

    /// All objects in reduced form.
    pub fn objects(&self) -> impl Iterator<Item = Object> {
        let objects = self.objects.values().flat_map(BTreeMap::values).cloned();
        let pods = self.pods.all().map(|(key, pod)| pod.object(key));
        objects.chain(self.endpoints.objects()).chain(pods)
    }

    /// An object of any kind but Pod and EndpointSlice.
    pub fn get<K: Resource>(&self, key: &ObjectKey) -> Option<&K> {
        K::from_object(self.objects.get(&K::KIND)?.get(key)?)
    }

    /// The objects of a kind, other than Pod and EndpointSlice, by key; of one namespace, or of all.
    pub fn list<K: Resource>(&self, namespace: Option<&str>) -> impl Iterator<Item = (&ObjectKey, &K)> {
        let all = self.objects.get(&K::KIND).into_iter();
        all.flat_map(move |all| in_namespace(all, namespace))
            .filter_map(|(key, object)| Some((key, K::from_object(object)?)))
    }

    /// The keys of the [plans](skep_net_gateway::Plan) of the Gateway API.
    pub fn plan_keys(&self) -> impl Iterator<Item = &ObjectKey> {
        self.objects
            .get(&skep_net_gateway::Plan::kind())
            .into_iter()
            .flat_map(BTreeMap::keys)
    }

    /// The cluster's DNS configuration, if it has a valid one.
    pub fn dns_config(&self) -> Option<&Arc<DnsConfig>> {
        self.dns_config.as_ref()
    }

    /// True if the namespace exists.
    pub fn has_namespace(&self, name: &str) -> bool {
        self.get::<Namespace>(&ObjectKey::cluster(name)).is_some()
    }

    /// The endpoints of a service. One that moves between slices may be in two of them.
    pub fn slices(&self, service: &ObjectKey) -> &[Slice] {
        self.endpoints.of(service)
    }

    /// The services that have an endpoint with this address, ready or not.
    pub fn services_with(&self, endpoint: IpAddr) -> impl Iterator<Item = &ObjectKey> {
        self.endpoints.services_with(endpoint)
    }

    /// The service that has this cluster IP.
    pub fn service_at(&self, cluster_ip: IpAddr) -> Option<&ObjectKey> {
        self.frontends.service_at(cluster_ip)
    }

    /// The service to which an address is allocated, as cluster IP or by a load balancer.
    pub(crate) fn owner_of(&self, address: IpAddr) -> Option<&ObjectKey> {
        self.frontends.owner_of(address)
    }

    /// The services that claim a frontend; the first one owns it.
    pub fn services_behind(&self, frontend: Frontend) -> impl Iterator<Item = &ObjectKey> {
        self.frontends.services(frontend)
    }

    /// The frontends at an address; for `None`, those at all addresses of the node.
    pub(crate) fn frontends_at(&self, address: Option<IpAddr>) -> impl Iterator<Item = Frontend> {
        self.frontends.with(address).map(|(frontend, ..)| *frontend)
    }

    /// The services with a frontend at the same address or port as one of these: a change of one may affect the others.
    pub(crate) fn neighbours(&self, frontends: &[Frontend]) -> BTreeSet<ObjectKey> {
        let all = frontends
            .iter()
            .flat_map(|frontend| self.frontends.beside(*frontend));
        all.cloned().collect()
    }

    /// The service that an endpoint slice belongs to.
    pub(crate) fn service_of_slice(&self, slice: &ObjectKey) -> Option<&ObjectKey> {
        self.endpoints.service_of(slice)
    }

    /// The namespaces whose Services have names on a network of stacks.
    pub(crate) fn namespaces_on<'a>(&'a self, network: &'a str) -> impl Iterator<Item = &'a str> {
        self.networks.namespaces_on(network)
    }

    /// A pod.
    pub fn pod(&self, key: &ObjectKey) -> Option<&Pod> {
        self.pods.get(key)
    }

    /// The pods of a namespace, or all.
    pub fn pods(&self, namespace: Option<&str>) -> impl Iterator<Item = (&ObjectKey, &Pod)> {
        self.pods.list(namespace)
    }

    /// The pod that has this address, of either family.
    pub fn pod_at(&self, address: IpAddr) -> Option<(&ObjectKey, &Pod)> {
        self.pods.at(self.ipv4_of(address))
    }

    /// The cluster's prefix, while it has IPv6.
    pub fn ipv6(&self) -> Option<Ipv6Prefix> {
        Ipv6Prefix::of(self.get(&Ipv6Prefix::key()))
    }

    /// The family of the pods' first addresses.
    pub fn primary(&self) -> PrimaryFamily {
        PrimaryFamily::of(self.get(&Ipv6Prefix::key()))
    }

    /// The IPv4 counterpart of one of the cluster's IPv6 addresses; any other stays.
    pub(crate) fn ipv4_of(&self, address: IpAddr) -> IpAddr {
        let prefix = address.is_ipv6().then(|| self.ipv6()).flatten();
        prefix.map_or(address, |prefix| prefix.ipv4(address))
    }
}

/// The kind that a removal among the facts names.
pub fn kind_named(name: &str) -> Option<Kind> {
    skep_net_gateway::Plan::fact_kind(name)
        .or_else(|| Some(ClusterPolicy::kind()).filter(|kind| kind.as_str() == name))
}

/// The entries of a namespace, or all.
fn in_namespace<'a, K: std::borrow::Borrow<ObjectKey> + Ord + 'a, V>(
    all: &'a BTreeMap<K, V>,
    namespace: Option<&str>,
) -> impl Iterator<Item = (&'a ObjectKey, &'a V)> + use<'a, K, V> {
    let from = ObjectKey::new(namespace.unwrap_or_default(), "");
    let namespace = namespace.map(str::to_owned);
    all.range::<ObjectKey, _>(&from..)
        .map(|(key, value)| (key.borrow(), value))
        .take_while(move |(key, _)| namespace.as_ref().is_none_or(|wanted| key.namespace == *wanted))
}
