//! Objects as table rows.

mod access;
mod application;
pub(super) mod autoscaler;
mod backup;
mod event;
mod extension;
mod host_device;
mod image;
mod image_policy;
mod ingress;
mod job;
mod layout;
mod network;
mod node;
mod pod;
mod policy;
mod runtime_security;
mod secret;
mod sets;
mod storage;
mod telemetry;
mod upgrade;
mod webhook;
mod workload;

pub(crate) use ingress::until;
pub(crate) use job::{duration as job_duration, next_run, time_zone};
pub use layout::Layout;
pub(crate) use network::outside_addresses;
pub(crate) use node::roles;
pub(crate) use pod::status as pod_status;
pub(crate) use policy::{tier_budget, tier_spread};
use skep_api::{ConfigMap, Kind, Namespace, NamespacePhase, Object, ObjectMeta, Time};
use skep_controllers::Replicated;
use skep_proto::TableColumn;
pub(crate) use storage::storage_phase;

use super::age::age;

/// The columns of a kind, in the order of a row's cells. Name and age, unless the kind has its own; [`Layout`] adds the
/// printer columns of kinds without a Rust type.
pub(crate) fn columns(kind: Kind) -> Vec<TableColumn> {
    let columns: &[Column] = match kind {
        Kind::Namespace => &[
            NAME,
            shown("STATUS", "string", "Whether objects may be created in it."),
            AGE,
        ],
        Kind::ConfigMap => &[NAME, shown("DATA", "integer", "How many keys it has."), AGE],
        Kind::Secret => secret::COLUMNS,
        Kind::SecretSource => secret::SOURCE_COLUMNS,
        Kind::ExternalSecret => secret::EXTERNAL_COLUMNS,
        Kind::SealedSecret => secret::SEALED_COLUMNS,
        Kind::HostDevice => host_device::COLUMNS,
        Kind::Image => image::COLUMNS,
        Kind::ImagePolicy => image_policy::POLICY_COLUMNS,
        Kind::ScanReport => image_policy::REPORT_COLUMNS,
        Kind::AlertPolicy => runtime_security::ALERT_POLICY_COLUMNS,
        Kind::PodSecurityConfiguration => runtime_security::POD_SECURITY_COLUMNS,
        Kind::Application => application::COLUMNS,
        Kind::BackupSchedule => backup::COLUMNS,
        Kind::TelemetryExport => telemetry::COLUMNS,
        Kind::Upgrade => upgrade::COLUMNS,
        Kind::CustomResourceDefinition => &[NAME, shown("CREATED AT", "date", "When it was created.")],
        Kind::Node => node::COLUMNS,
        Kind::Pod => pod::COLUMNS,
        Kind::ReplicaSet | Kind::ReplicationController => workload::REPLICA_SET_COLUMNS,
        Kind::PodTemplate => workload::POD_TEMPLATE_COLUMNS,
        Kind::RuntimeClass => extension::RUNTIME_CLASS_COLUMNS,
        Kind::ValidatingAdmissionPolicy => extension::POLICY_COLUMNS,
        Kind::MutatingAdmissionPolicy => extension::MUTATING_POLICY_COLUMNS,
        Kind::MutatingAdmissionPolicyBinding | Kind::ValidatingAdmissionPolicyBinding => {
            extension::BINDING_COLUMNS
        }
        Kind::APIService => extension::API_SERVICE_COLUMNS,
        Kind::Deployment => workload::DEPLOYMENT_COLUMNS,
        Kind::StatefulSet => sets::STATEFUL_SET_COLUMNS,
        Kind::DaemonSet => sets::DAEMON_SET_COLUMNS,
        Kind::ControllerRevision => sets::REVISION_COLUMNS,
        Kind::Job => job::JOB_COLUMNS,
        Kind::CronJob => job::CRON_JOB_COLUMNS,
        Kind::PriorityClass => policy::PRIORITY_CLASS_COLUMNS,
        Kind::PodDisruptionBudget => policy::BUDGET_COLUMNS,
        Kind::ResourceQuota => policy::QUOTA_COLUMNS,
        Kind::LimitRange => policy::LIMIT_RANGE_COLUMNS,
        Kind::WorkloadTier => policy::TIER_COLUMNS,
        Kind::HorizontalPodAutoscaler => autoscaler::COLUMNS,
        Kind::NodePool => policy::POOL_COLUMNS,
        Kind::StorageClass => storage::CLASS_COLUMNS,
        Kind::PersistentVolume => storage::VOLUME_COLUMNS,
        Kind::PersistentVolumeClaim => storage::CLAIM_COLUMNS,
        Kind::VolumeSnapshotClass => storage::SNAPSHOT_CLASS_COLUMNS,
        Kind::VolumeSnapshot => storage::SNAPSHOT_COLUMNS,
        Kind::MutatingWebhookConfiguration | Kind::ValidatingWebhookConfiguration => webhook::COLUMNS,
        Kind::ServiceAccount => access::ACCOUNT_COLUMNS,
        Kind::Role | Kind::ClusterRole => access::ROLE_COLUMNS,
        Kind::RoleBinding | Kind::ClusterRoleBinding => access::BINDING_COLUMNS,
        Kind::CertificateSigningRequest => access::REQUEST_COLUMNS,
        Kind::Event => event::COLUMNS,
        Kind::Service => network::SERVICE_COLUMNS,
        Kind::Endpoints => network::ENDPOINTS_COLUMNS,
        Kind::EndpointSlice => network::SLICE_COLUMNS,
        Kind::NetworkPolicy => network::NETWORK_POLICY_COLUMNS,
        Kind::EgressPolicy => network::EGRESS_POLICY_COLUMNS,
        Kind::AddressPool => network::ADDRESS_POOL_COLUMNS,
        Kind::Ingress => ingress::COLUMNS,
        Kind::IngressClass => ingress::CLASS_COLUMNS,
        Kind::Certificate => ingress::CERTIFICATE_COLUMNS,
        Kind::Issuer | Kind::ClusterIssuer => ingress::ISSUER_COLUMNS,
        _ => &[NAME, AGE],
    };
    columns.iter().map(Column::to_proto).collect()
}

/// The object's cells, one for each of its kind's [`columns`].
pub(crate) fn row(object: &Object, now: Time) -> Vec<String> {
    if let Some(set) = Replicated::of(object) {
        return workload::replica_set_row(&set, now);
    }
    match object {
        Object::Namespace(namespace) => namespace_row(namespace, now),
        Object::CustomResourceDefinition(resource) => definition_row(&resource.metadata),
        Object::Node(node) => node::row(node, now),
        Object::ConfigMap(config_map) => config_map_row(config_map, now),
        Object::Secret(one) => secret::row(one, now),
        Object::SecretSource(source) => secret::source_row(source, now),
        Object::ExternalSecret(external) => secret::external_row(external, now),
        Object::SealedSecret(sealed) => secret::sealed_row(sealed, now),
        Object::HostDevice(one) => host_device::row(one, now),
        Object::Image(one) => image::row(one, now),
        Object::ImagePolicy(policy) => image_policy::policy_row(policy, now),
        Object::ScanReport(report) => image_policy::report_row(report, now),
        Object::AlertPolicy(one) => runtime_security::alert_policy(one, now),
        Object::PodSecurityConfiguration(one) => runtime_security::pod_security(one, now),
        Object::Application(one) => application::row(one, now),
        Object::BackupSchedule(one) => backup::row(one, now),
        Object::TelemetryExport(one) => telemetry::row(one, now),
        Object::Upgrade(one) => upgrade::row(one, now),
        Object::Pod(pod) => pod::row(pod, now),
        Object::PodTemplate(one) => workload::pod_template_row(one),
        Object::RuntimeClass(class) => extension::runtime_class_row(class, now),
        Object::MutatingAdmissionPolicy(one) => extension::mutating_policy_row(one, now),
        Object::MutatingAdmissionPolicyBinding(one) => extension::mutating_binding_row(one, now),
        Object::ValidatingAdmissionPolicy(one) => extension::validating_policy_row(one, now),
        Object::ValidatingAdmissionPolicyBinding(one) => extension::validating_binding_row(one, now),
        Object::APIService(api) => extension::api_service_row(api, now),
        Object::Deployment(deployment) => workload::deployment_row(deployment, now),
        Object::StatefulSet(set) => sets::stateful_set_row(set, now),
        Object::DaemonSet(set) => sets::daemon_set_row(set, now),
        Object::ControllerRevision(revision) => sets::revision_row(revision, now),
        Object::Job(one) => job::job_row(one, now),
        Object::CronJob(cron_job) => job::cron_job_row(cron_job, now),
        Object::PriorityClass(class) => policy::priority_class_row(class, now),
        Object::PodDisruptionBudget(budget) => policy::budget_row(budget, now),
        Object::ResourceQuota(quota) => policy::quota_row(quota, now),
        Object::LimitRange(range) => policy::limit_range_row(range),
        Object::WorkloadTier(tier) => policy::tier_row(tier, now),
        Object::HorizontalPodAutoscaler(one) => autoscaler::row(one, now),
        Object::NodePool(pool) => policy::pool_row(pool, now),
        Object::StorageClass(class) => storage::class_row(class, now),
        Object::PersistentVolume(volume) => storage::volume_row(volume, now),
        Object::PersistentVolumeClaim(claim) => storage::claim_row(claim, now),
        Object::VolumeSnapshotClass(class) => storage::snapshot_class_row(class, now),
        Object::VolumeSnapshot(snapshot) => storage::snapshot_row(snapshot, now),
        Object::MutatingWebhookConfiguration(one) => webhook::row(&one.metadata, &one.webhooks, now),
        Object::ValidatingWebhookConfiguration(one) => webhook::row(&one.metadata, &one.webhooks, now),
        Object::ServiceAccount(account) => access::account_row(account, now),
        Object::Role(_) | Object::ClusterRole(_) => access::role_row(object.meta()),
        Object::RoleBinding(one) => access::binding_row(&one.metadata, &one.role_ref, &one.subjects, now),
        Object::ClusterRoleBinding(one) => {
            access::binding_row(&one.metadata, &one.role_ref, &one.subjects, now)
        }
        Object::CertificateSigningRequest(request) => access::request_row(request, now),
        Object::Event(event) => event::row(event, now),
        Object::Service(service) => network::service_row(service, now),
        Object::Endpoints(endpoints) => network::endpoints_row(endpoints, now),
        Object::EndpointSlice(slice) => network::slice_row(slice, now),
        Object::NetworkPolicy(policy) => network::network_policy_row(policy, now),
        Object::EgressPolicy(policy) => network::egress_policy_row(policy, now),
        Object::AddressPool(pool) => network::address_pool_row(pool, now),
        Object::Ingress(one) => ingress::row(one, now),
        Object::IngressClass(class) => ingress::class_row(class, now),
        Object::Certificate(certificate) => ingress::certificate_row(certificate, now),
        Object::Issuer(issuer) => ingress::issuer_row(&issuer.metadata, &issuer.status.conditions, now),
        Object::ClusterIssuer(issuer) => {
            ingress::issuer_row(&issuer.metadata, &issuer.status.conditions, now)
        }
        _ => vec![
            object.meta().name.clone(),
            age(now, object.meta().creation_timestamp),
        ],
    }
}

fn namespace_row(namespace: &Namespace, now: Time) -> Vec<String> {
    let phase = match namespace.status.phase {
        NamespacePhase::Active => "Active",
        NamespacePhase::Terminating => "Terminating",
    };
    vec![
        namespace.metadata.name.clone(),
        phase.to_owned(),
        age(now, namespace.metadata.creation_timestamp),
    ]
}

fn config_map_row(config_map: &ConfigMap, now: Time) -> Vec<String> {
    let keys = config_map.data.len() + config_map.binary_data.len();
    let meta = &config_map.metadata;
    vec![
        meta.name.clone(),
        keys.to_string(),
        age(now, meta.creation_timestamp),
    ]
}

fn definition_row(meta: &ObjectMeta) -> Vec<String> {
    let created = meta.creation_timestamp.unwrap_or_default();
    vec![meta.name.clone(), created.whole_secs().to_string()]
}

/// A column of a table.
struct Column {
    name: &'static str,
    kind: &'static str,
    description: &'static str,
    wide: bool,
}

impl Column {
    fn to_proto(&self) -> TableColumn {
        TableColumn {
            name: self.name.to_owned(),
            r#type: self.kind.to_owned(),
            description: self.description.to_owned(),
            priority: i32::from(self.wide),
        }
    }
}

const NAME: Column = shown("NAME", "string", "Unique within kind and namespace.");
const AGE: Column = shown("AGE", "string", "How long ago it was created.");

/// A column that is always shown.
const fn shown(name: &'static str, kind: &'static str, description: &'static str) -> Column {
    Column {
        name,
        kind,
        description,
        wide: false,
    }
}

/// A column of the wide table.
const fn wide(name: &'static str, kind: &'static str, description: &'static str) -> Column {
    Column {
        name,
        kind,
        description,
        wide: true,
    }
}

#[cfg(test)]
mod network_tests;
#[cfg(test)]
mod tests;
