//! `skep describe`: an object's fields, what it is waiting for, and its events.

mod access;
mod address_pool;
mod application;
mod autoscaling;
mod certificate;
mod condition;
mod container;
mod custom;
mod endpoints;
mod events;
mod image;
mod image_policy;
mod ingress;
mod job;
mod lookup;
mod network_policy;
mod node;
mod page;
mod plain;
mod pod;
mod policy;
mod route;
mod runtime_security;
mod service;
mod sets;
mod storage;
mod upgrade;
mod usage;
mod volume;
mod waiting;
mod webhook;
mod workload;

use page::Page;
use skep_api::{Kind, Object, ObjectMeta, Time};
use skep_controllers::{Evictions, Replicated, Settings};
use skep_net_gateway::GatewayKind;
use skep_proto::{RouteTraffic, TopRow};
use skep_state::State;
pub use waiting::waits;

use super::cells::NONE;

/// The last applied document is as long as the object itself, so it is not shown among the annotations.
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// Describes an object in kubectl's format; `requests` are those of an Ingress.
pub fn describe(
    settings: &Settings,
    state: &State,
    object: &Object,
    requests: &[RouteTraffic],
    now: Time,
) -> String {
    describe_with_usage(settings, state, object, requests, None, now)
}

/// As [`describe`], with the current usage of a node or a pod.
pub fn describe_with_usage(
    settings: &Settings,
    state: &State,
    object: &Object,
    requests: &[RouteTraffic],
    usage: Option<&TopRow>,
    now: Time,
) -> String {
    let mut page = Page::default();
    let evictions = Evictions::new(state, settings, now);
    match object {
        Object::Namespace(namespace) => plain::namespace(&mut page, state, namespace),
        Object::CustomResourceDefinition(resource) => custom::definition(&mut page, state, resource),
        Object::Node(node) => node::node(&mut page, state, node, &evictions, now),
        Object::ConfigMap(config_map) => plain::config_map(&mut page, config_map),
        Object::Secret(secret) => plain::secret(&mut page, secret, now),
        Object::Image(one) => image::image(&mut page, one),
        Object::ImagePolicy(policy) => image_policy::policy(&mut page, state, policy, now),
        Object::ScanReport(report) => image_policy::report(&mut page, report),
        Object::AlertPolicy(one) => runtime_security::alert_policy(&mut page, one),
        Object::PodSecurityConfiguration(one) => runtime_security::pod_security(&mut page, one),
        Object::Application(one) => application::application(&mut page, one, now),
        Object::Upgrade(one) => upgrade::upgrade(&mut page, one),
        Object::Pod(pod) => pod::pod(&mut page, state, pod, &evictions, now),
        Object::PodTemplate(one) => workload::pod_template(&mut page, one),
        Object::Deployment(deployment) => workload::deployment(&mut page, state, deployment, now),
        Object::StatefulSet(set) => sets::stateful_set(&mut page, state, set, now),
        Object::DaemonSet(set) => sets::daemon_set(&mut page, state, set, now),
        Object::ControllerRevision(revision) => sets::revision(&mut page, revision),
        Object::Job(one) => job::job(&mut page, one, now),
        Object::CronJob(cron_job) => job::cron_job(&mut page, cron_job, now),
        Object::PriorityClass(class) => policy::priority_class(&mut page, class),
        Object::PodDisruptionBudget(budget) => policy::budget(&mut page, budget),
        Object::ResourceQuota(quota) => policy::quota(&mut page, quota),
        Object::LimitRange(range) => policy::limit_range(&mut page, range),
        Object::WorkloadTier(tier) => policy::tier(&mut page, state, tier),
        Object::HorizontalPodAutoscaler(one) => autoscaling::autoscaler(&mut page, one),
        Object::NodePool(pool) => policy::pool(&mut page, state, pool),
        Object::StorageClass(class) => storage::class(&mut page, class),
        Object::PersistentVolume(volume) => storage::volume(&mut page, volume),
        Object::PersistentVolumeClaim(claim) => storage::claim(&mut page, state, claim),
        Object::VolumeSnapshotClass(class) => storage::snapshot_class(&mut page, class),
        Object::VolumeSnapshot(snapshot) => storage::snapshot(&mut page, snapshot),
        Object::MutatingWebhookConfiguration(one) => {
            webhook::configuration(&mut page, state, &one.metadata, &one.webhooks);
        }
        Object::ValidatingWebhookConfiguration(one) => {
            webhook::configuration(&mut page, state, &one.metadata, &one.webhooks);
        }
        Object::ServiceAccount(account) => access::account(&mut page, account),
        Object::Role(role) => access::role(&mut page, &role.metadata, &role.rules),
        Object::ClusterRole(role) => access::role(&mut page, &role.metadata, &role.rules),
        Object::RoleBinding(one) => access::binding(&mut page, &one.metadata, &one.role_ref, &one.subjects),
        Object::ClusterRoleBinding(one) => {
            access::binding(&mut page, &one.metadata, &one.role_ref, &one.subjects);
        }
        Object::CertificateSigningRequest(request) => access::signing_request(&mut page, request),
        Object::Event(event) => plain::event(&mut page, event),
        Object::Service(service) => service::service(&mut page, state, service, now),
        Object::Endpoints(endpoints) => endpoints::endpoints(&mut page, endpoints),
        Object::EndpointSlice(slice) => endpoints::slice(&mut page, slice),
        Object::NetworkPolicy(policy) => network_policy::network(&mut page, state, policy),
        Object::EgressPolicy(policy) => network_policy::egress(&mut page, state, policy),
        Object::AddressPool(pool) => address_pool::pool(&mut page, state, pool),
        Object::Ingress(ingress) => ingress::ingress(&mut page, state, ingress, requests, now),
        Object::IngressClass(class) => ingress::class(&mut page, state, class),
        Object::Certificate(certificate) => certificate::certificate(&mut page, certificate, now),
        Object::Issuer(issuer) => {
            certificate::issuer(&mut page, &issuer.metadata, &issuer.spec, &issuer.status);
        }
        Object::ClusterIssuer(issuer) => {
            certificate::issuer(&mut page, &issuer.metadata, &issuer.spec, &issuer.status);
        }
        _ => match Replicated::of(object) {
            Some(set) => workload::replica_set(&mut page, state, &set, now),
            None => custom::any(&mut page, state, object),
        },
    }
    if let Object::Custom(custom) = object {
        route::served(&mut page, state, custom, now);
    }
    if let Some(row) = usage {
        usage::usage(&mut page, row);
    }
    if !matches!(object, Object::Event(_)) {
        events::events(&mut page, state, object, now);
    }
    page.finish()
}

/// The kinds that a description lists: from the object's namespace, or from all if it has none. A caller needs
/// the right to list them.
pub fn related(kind: Kind) -> &'static [Kind] {
    match kind {
        Kind::Namespace => &[Kind::Pod, Kind::ResourceQuota, Kind::LimitRange],
        Kind::Deployment => &[Kind::ReplicaSet, Kind::Pod],
        Kind::Node
        | Kind::ReplicaSet
        | Kind::ReplicationController
        | Kind::StatefulSet
        | Kind::DaemonSet
        | Kind::PersistentVolumeClaim
        | Kind::ImagePolicy
        | Kind::NetworkPolicy
        | Kind::EgressPolicy => &[Kind::Pod],
        Kind::Service => &[Kind::EndpointSlice, Kind::Pod],
        Kind::Ingress => &[Kind::Service, Kind::EndpointSlice, Kind::Pod],
        Kind::IngressClass => &[Kind::Ingress],
        Kind::AddressPool => &[Kind::Service],
        Kind::WorkloadTier => &[Kind::Deployment, Kind::ReplicaSet],
        Kind::NodePool => &[Kind::Node],
        _ if GatewayKind::of(kind).is_some_and(GatewayKind::is_route) => related(Kind::Ingress),
        _ => &[],
    }
}

fn names(page: &mut Page, meta: &ObjectMeta) {
    page.field(0, "Name", &meta.name);
    page.field_if(0, "Namespace", &meta.namespace);
}

fn labels(page: &mut Page, level: usize, meta: &ObjectMeta) {
    page.list(level, "Labels", pairs(&meta.labels, "="));
    let mut annotations = meta.annotations.clone();
    annotations.remove(LAST_APPLIED);
    if level == 0 || !annotations.is_empty() {
        page.list(level, "Annotations", pairs(&annotations, ": "));
    }
}

fn pairs<'a>(map: impl IntoIterator<Item = (&'a String, &'a String)>, between: &str) -> Vec<String> {
    map.into_iter()
        .map(|(key, value)| format!("{key}{between}{}", value.replace('\n', "\\n")))
        .collect()
}

/// `Controlled By`, if the object has a managing owner.
fn controlled_by(page: &mut Page, meta: &ObjectMeta) {
    if let Some(owner) = meta.controller() {
        page.field(0, "Controlled By", format!("{}/{}", owner.kind, owner.name));
    }
}

#[cfg(test)]
mod network_tests;
#[cfg(test)]
mod tests;
