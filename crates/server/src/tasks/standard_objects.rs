//! The Services of the API and of DNS, and the objects that describe them. They are created whenever they are missing, and
//! replaced only when the cluster's IP families change.

use serde_json::{Value, json};
use skep_api::{Cidr, EndpointSlice, IpFamily, Kind, Object, ObjectKey, Service, default};
use skep_controllers::{Allocation, ServiceRanges};
use skep_state::{Change, State};

use crate::clock::now;

/// The first format with more than the Service `kubernetes`.
const ALL_SINCE: u32 = 8;

const SKIP_MIRROR: &str = "endpointslice.kubernetes.io/skip-mirror";

/// The deletions of those with other families than the cluster, or else the creations of those that are missing. New objects lack
/// uid and creation time.
pub(super) fn changes(state: &State, ranges: &ServiceRanges) -> Vec<Change> {
    let outdated = outdated(state, ranges);
    if outdated.is_empty() {
        return missing(state, ranges);
    }
    outdated
        .into_iter()
        .map(|object| Change::delete(object, Default::default()))
        .collect()
}

fn outdated<'a>(state: &'a State, ranges: &ServiceRanges) -> Vec<&'a Object> {
    let api = Service::api_key();
    let family = state.primary_family().family();
    let find = |kind, key: &ObjectKey| state.object(kind, key).map(AsRef::as_ref);
    let has_other_family = |object: &&Object| matches!(object, Object::Service(service) if service.spec.selector.is_empty() && service.families()[0] != family);
    let mut found =
        Vec::from_iter(find(Kind::Service, &ServiceRanges::resolver_key()).filter(has_other_family));
    if let Some(service) = find(Kind::Service, &api).filter(has_other_family) {
        found.push(service);
        if has_own_endpoints(state) {
            found.extend(
                [Kind::Endpoints, Kind::EndpointSlice]
                    .into_iter()
                    .filter_map(|kind| find(kind, &api)),
            );
        }
    }
    let wanted = Vec::from_iter(blocks(state, ranges).iter().map(|block| block.address.is_ipv6()));
    let lists_others = |object: &&Object| {
        let document = object.to_value();
        let listed = document["spec"]["cidrs"].as_array().into_iter().flatten();
        !listed
            .filter_map(Value::as_str)
            .map(|block| block.contains(':'))
            .eq(wanted.iter().copied())
    };
    found.extend(find(Kind::ServiceCIDR, &ObjectKey::cluster(&api.name)).filter(lists_others));
    found.retain(|object| !object.meta().is_deleting() && !is_a_users(object));
    found
}

/// True if a client has written the spec: the server's own writes have no field manager.
fn is_a_users(object: &Object) -> bool {
    let mut entries = object.meta().managed_fields.iter();
    object.key() != Service::api_key() && entries.any(|entry| !json!(entry.fields_v1)["f:spec"].is_null())
}

/// The ranges of cluster IPs, the primary one first.
fn blocks(state: &State, ranges: &ServiceRanges) -> Vec<Cidr> {
    let ipv4 = (!state.primary_family().is_ipv6()).then_some(ranges.cluster_ips);
    let ipv6 = state.ipv6_prefix().map(|prefix| prefix.block(ranges.cluster_ips));
    ipv4.into_iter().chain(ipv6).collect()
}

/// False for Endpoints of the API that a user has written: they lead elsewhere, and are mirrored.
fn has_own_endpoints(state: &State) -> bool {
    let endpoints = state.object(Kind::Endpoints, &Service::api_key());
    endpoints.is_none_or(|endpoints| endpoints.meta().labels.contains_key(SKIP_MIRROR))
}

fn missing(state: &State, ranges: &ServiceRanges) -> Vec<Change> {
    let api = Service::api_key();
    let lacks = |kind, key: &ObjectKey| state.object(kind, key).is_none();
    let mut objects = Vec::new();
    if lacks(Kind::Service, &api) {
        objects.extend(api_service(state, ranges));
    }
    if state.format() >= ALL_SINCE {
        if lacks(Kind::Service, &ServiceRanges::resolver_key()) {
            objects.extend(dns_service(state, ranges));
        }
        if lacks(Kind::ServiceCIDR, &ObjectKey::cluster(&api.name)) {
            objects.push(service_cidr(&blocks(state, ranges)));
        }
        let service = state.get::<Service>(&api).or(objects.iter().find_map(api_in));
        let address = service
            .filter(|service| has_own_endpoints(state) && service.spec.selector.is_empty())
            .map(|service| service.spec.cluster_ip.clone());
        if let Some(address) = address {
            objects.extend(lacks(Kind::Endpoints, &api).then(|| api_endpoints(&address)));
            objects.extend(lacks(Kind::EndpointSlice, &api).then(|| api_slice(&address)));
        }
    }
    objects.into_iter().map(Change::create).collect()
}

fn api_in(object: &Object) -> Option<&Service> {
    match object {
        Object::Service(service) if service.is_api() => Some(service),
        _ => None,
    }
}

/// `None` while another Service has the first cluster IP: the servers' certificates are valid for that one only.
fn api_service(state: &State, ranges: &ServiceRanges) -> Option<Object> {
    let labels = json!({ "component": "apiserver", "provider": "kubernetes" });
    let spec = json!({
        "clusterIP": state.primary_family().address(ranges.cluster_ips.nth(1)?),
        "ports": [{ "name": "https", "port": 443, "targetPort": Service::API_TARGET_PORT }],
    });
    allocated(
        state,
        ranges,
        object(
            Kind::Service,
            &Service::api_key(),
            &labels,
            json!({ "spec": spec }),
        ),
    )
}

/// `None` if the range has no address for it.
fn dns_service(state: &State, ranges: &ServiceRanges) -> Option<Object> {
    let labels = json!({ "k8s-app": "kube-dns", "kubernetes.io/cluster-service": "true" });
    let spec = json!({
        "clusterIP": state.primary_family().address(ranges.cluster_ips.nth(ServiceRanges::RESOLVER)?),
        "ports": [
            { "name": "dns", "port": 53, "protocol": "UDP" },
            { "name": "dns-tcp", "port": 53, "protocol": "TCP" },
        ],
    });
    allocated(
        state,
        ranges,
        object(
            Kind::Service,
            &ServiceRanges::resolver_key(),
            &labels,
            json!({ "spec": spec }),
        ),
    )
}

fn allocated(state: &State, ranges: &ServiceRanges, mut object: Object) -> Option<Object> {
    if let Object::Service(service) = &mut object {
        Allocation::new(state, ranges, 0).complete(service).ok()?;
    }
    Some(object)
}

/// The endpoint is the Service's own address: no other one leads to the API from every pod, and is in the servers' certificates.
fn api_endpoints(address: &str) -> Object {
    let subsets = json!([{ "addresses": [{ "ip": address }], "ports": api_ports() }]);
    object(
        Kind::Endpoints,
        &Service::api_key(),
        &json!({ SKIP_MIRROR: "true" }),
        json!({ "subsets": subsets }),
    )
}

fn api_slice(address: &str) -> Object {
    let key = Service::api_key();
    let fields = json!({
        "addressType": if address.contains(':') { IpFamily::IPv6 } else { IpFamily::IPv4 },
        "endpoints": [{ "addresses": [address], "conditions": { "ready": true } }],
        "ports": api_ports(),
    });
    object(
        Kind::EndpointSlice,
        &key,
        &json!({ EndpointSlice::SERVICE_NAME: key.name }),
        fields,
    )
}

fn api_ports() -> Value {
    json!([{ "name": "https", "port": 443, "protocol": "TCP" }])
}

fn service_cidr(blocks: &[Cidr]) -> Object {
    let ready = json!({
        "type": "Ready",
        "status": "True",
        "reason": "Configured",
        "message": "Services get their addresses from this range",
        "lastTransitionTime": now().whole_secs(),
    });
    let fields = json!({ "spec": { "cidrs": Vec::from_iter(blocks.iter().map(Cidr::to_string)) }, "status": { "conditions": [ready] } });
    object(
        Kind::ServiceCIDR,
        &ObjectKey::cluster(Service::api_key().name),
        &json!({}),
        fields,
    )
}

fn object(kind: Kind, key: &ObjectKey, labels: &Value, mut document: Value) -> Object {
    document["apiVersion"] = kind.api_version().into();
    document["kind"] = kind.as_str().into();
    document["metadata"] = json!({ "name": key.name, "namespace": key.namespace, "labels": labels });
    let mut object = Object::from_value(document).expect("the document is of this kind");
    default::apply(&mut object);
    object
}
