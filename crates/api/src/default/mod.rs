//! Defaults that depend on other fields. Constant defaults are declared at the types.

mod autoscaler;
mod certificate;
mod config;
mod definition;
mod job;
mod limits;
mod network_policy;
mod pod;
mod quota;
mod rbac;
mod service;
mod storage;
mod workload;

use base64::{Engine as _, engine::general_purpose::STANDARD};

use crate::{Namespace, OPAQUE_SECRET, Object, ObjectMeta, PodSpec, Secret, path::Path, well_known};

pub(crate) use quota::is_absent;

/// The namespace of objects that do not name one.
pub const NAMESPACE: &str = "default";

/// The finalizer of a namespace, removed once its contents are gone.
pub const NAMESPACE_FINALIZER: &str = "kubernetes";

/// Fills in defaults; idempotent. Returns warnings for the author.
pub fn apply(object: &mut Object) -> Vec<String> {
    let mut warnings = Vec::new();
    if object.kind().namespaced() && object.meta().namespace.is_empty() {
        NAMESPACE.clone_into(&mut object.meta_mut().namespace);
    }
    match object {
        Object::Namespace(namespace) => default_namespace(namespace),
        Object::CustomResourceDefinition(resource) => definition::definition(resource, &mut warnings),
        Object::Secret(secret) => default_secret(secret),
        Object::ConfigMap(config_map) => config::join_lines(&mut config_map.binary_data),
        Object::ResourceQuota(quota) => quota::warn(quota, &mut warnings),
        Object::Pod(pod) => {
            pod::spec(&mut pod.spec, &Path::ROOT.field("spec"), &mut warnings);
            if !has_tier(&pod.metadata) {
                requests(&mut pod.spec);
            }
        }
        Object::ReplicaSet(replica_set) => workload::replica_set(replica_set, &mut warnings),
        Object::Deployment(deployment) => workload::deployment(deployment, &mut warnings),
        Object::StatefulSet(set) => workload::stateful_set(set, &mut warnings),
        Object::DaemonSet(set) => workload::daemon_set(set, &mut warnings),
        Object::HorizontalPodAutoscaler(one) => autoscaler::autoscaler(one),
        Object::Job(job) => job::job(job, &mut warnings),
        Object::CronJob(cron_job) => job::cron_job(cron_job, &mut warnings),
        Object::LimitRange(range) => {
            for (index, item) in range.spec.limits.iter_mut().enumerate() {
                limits::item(item);
                limits::warn(
                    item,
                    &Path::ROOT.field("spec").field("limits").index(index),
                    &mut warnings,
                );
            }
        }
        Object::Service(service) => service::service(service, &mut warnings),
        Object::StorageClass(class) => storage::class(class, &mut warnings),
        Object::PersistentVolumeClaim(claim) => {
            storage::claim(&claim.metadata, &mut claim.spec, &Path::ROOT, &mut warnings);
        }
        Object::RoleBinding(binding) => rbac::binding(&mut binding.role_ref, &mut binding.subjects),
        Object::ClusterRoleBinding(binding) => rbac::binding(&mut binding.role_ref, &mut binding.subjects),
        Object::EndpointSlice(slice) => service::slice(slice),
        Object::Endpoints(endpoints) => service::endpoints(endpoints),
        Object::IngressClass(class) => service::ingress_class(class, &mut warnings),
        Object::NetworkPolicy(policy) => network_policy::network(policy, &mut warnings),
        Object::EgressPolicy(policy) => network_policy::egress(policy),
        Object::Certificate(certificate) => certificate::certificate(certificate),
        Object::Issuer(issuer) => certificate::issuer(&mut issuer.spec),
        Object::ClusterIssuer(issuer) => certificate::issuer(&mut issuer.spec),
        _ => {}
    }
    warnings
}

/// Sets missing requests to the limits. For pods of a tier, this happens after the tier has been applied.
pub fn requests(spec: &mut PodSpec) {
    pod::requests(spec);
}

fn has_tier(meta: &ObjectMeta) -> bool {
    meta.labels.contains_key(well_known::TIER)
}

fn default_namespace(namespace: &mut Namespace) {
    if namespace.spec.finalizers.is_empty() && !namespace.metadata.is_deleting() {
        namespace.spec.finalizers.push(NAMESPACE_FINALIZER.to_owned());
    }
}

fn default_secret(secret: &mut Secret) {
    config::join_lines(&mut secret.data);
    for (key, text) in std::mem::take(&mut secret.string_data) {
        secret.data.insert(key, STANDARD.encode(text));
    }
    if secret.r#type.is_empty() {
        OPAQUE_SECRET.clone_into(&mut secret.r#type);
    }
}
