//! The Services of the API and of DNS, and the objects that describe them. They are created whenever they are missing, and never
//! changed.

use serde_json::{Value, json};
use skep_api::{EndpointSlice, Kind, Object, ObjectKey, Service, default};
use skep_controllers::{Allocation, ServiceRanges};
use skep_state::{Change, State};

use crate::clock::now;

/// The first format with more than the Service `kubernetes`.
const ALL_SINCE: u32 = 8;

const SKIP_MIRROR: &str = "endpointslice.kubernetes.io/skip-mirror";

/// The creations of those that are missing. New objects lack uid and creation time.
pub(super) fn missing(state: &State, ranges: &ServiceRanges) -> Vec<Change> {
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
            objects.push(service_cidr(ranges));
        }
        // Endpoints that a user has written lead elsewhere, and are mirrored.
        let endpoints = state.object(Kind::Endpoints, &api);
        let are_own = endpoints.is_none_or(|endpoints| endpoints.meta().labels.contains_key(SKIP_MIRROR));
        let service = state.get::<Service>(&api).or(objects.iter().find_map(api_in));
        let address = service
            .filter(|service| are_own && service.spec.selector.is_empty())
            .map(|service| service.spec.cluster_ip.clone());
        if let Some(address) = address {
            objects.extend(endpoints.is_none().then(|| api_endpoints(&address)));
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
        "clusterIP": ranges.cluster_ips.nth(1)?,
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
        "clusterIP": ranges.cluster_ips.nth(ServiceRanges::RESOLVER)?,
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
        "addressType": "IPv4",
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

fn service_cidr(ranges: &ServiceRanges) -> Object {
    let ready = json!({
        "type": "Ready",
        "status": "True",
        "reason": "Configured",
        "message": "Services get their addresses from this range",
        "lastTransitionTime": now().whole_secs(),
    });
    let fields =
        json!({ "spec": { "cidrs": [ranges.cluster_ips.to_string()] }, "status": { "conditions": [ready] } });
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
