//! Pods and pod templates.

use serde::{Deserialize, Serialize};

use crate::{
    Affinity, Container, ObjectMeta, PodResourceClaim, PodSchedulingGate, PodSecurityContext, PodStatus,
    PreemptionPolicy, ResourceList, ResourceRequirements, Shared, StringMap, TaintEffect,
    TopologySpreadConstraint, Volume, is_default,
};

/// Containers that run on one node and share its lifetime, address and volumes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Pod {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: Shared<PodSpec>,
    /// Observed state.
    #[serde(skip_serializing_if = "is_default")]
    pub status: PodStatus,
}

/// Template for new pods.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PodTemplateSpec {
    /// Labels and annotations of the pods.
    #[serde(skip_serializing_if = "is_default")]
    pub metadata: ObjectMeta,
    /// Their desired state.
    pub spec: Shared<PodSpec>,
}

/// Desired state of a pod.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PodSpec {
    /// Init containers: they run one after the other, each to completion, before the other containers start.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "name")))]
    pub init_containers: Shared<Vec<Container>>,
    /// The containers; at least one.
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "name")))]
    pub containers: Shared<Vec<Container>>,
    /// Containers added to the running pod by `skep debug`. They are never restarted, changed or removed.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "name")))]
    pub ephemeral_containers: Vec<Container>,
    /// Conditions, set by a client, that must be true for the pod to be ready.
    #[serde(skip_serializing_if = "is_default")]
    pub readiness_gates: Vec<PodReadinessGate>,
    /// Volumes that the containers can mount.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "name")))]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-strategy" = "retainKeys")))]
    pub volumes: Shared<Vec<Volume>>,
    /// When containers are restarted after they have exited.
    pub restart_policy: RestartPolicy,
    /// Grace period: seconds between the signal to stop and the kill; 30 where not stated.
    pub termination_grace_period_seconds: i64,
    /// Seconds that the pod may run; it is failed afterwards.
    #[serde(skip_serializing_if = "is_default")]
    pub active_deadline_seconds: Option<i64>,
    /// Which DNS servers the containers use.
    pub dns_policy: DnsPolicy,
    /// DNS servers, search domains and options.
    #[serde(skip_serializing_if = "is_default")]
    pub dns_config: Option<Box<PodDnsConfig>>,
    /// Labels that the node must have.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-map-type" = "atomic")))]
    pub node_selector: StringMap,
    /// Name of the node that the pod is bound to; set by the scheduler where empty.
    #[serde(skip_serializing_if = "is_default")]
    pub node_name: String,
    /// Taints that the pod tolerates.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub tolerations: Shared<Vec<Toleration>>,
    /// Attracts the pod to nodes and other pods, or keeps it away from them.
    #[serde(skip_serializing_if = "is_default")]
    pub affinity: Option<Box<Affinity>>,
    /// Spreads pods like this one over zones, nodes or other domains.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "topologyKey")))]
    pub topology_spread_constraints: Vec<TopologySpreadConstraint>,
    /// Name of the pod's priority class, which determines its priority.
    #[serde(skip_serializing_if = "is_default")]
    pub priority_class_name: String,
    /// Pods of higher priority are scheduled first and may preempt others; taken from the class, 0 where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub priority: Option<i32>,
    /// Whether the pod may preempt pods of lower priority; PreemptLowerPriority where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub preemption_policy: Option<PreemptionPolicy>,
    /// The pod is not scheduled until all gates have been removed.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "name")))]
    pub scheduling_gates: Vec<PodSchedulingGate>,
    /// Resources that running the pod takes in addition to its containers' requests.
    #[serde(skip_serializing_if = "is_default")]
    pub overhead: ResourceList,
    /// Requests and limits for all containers together: `cpu` and `memory`.
    #[serde(skip_serializing_if = "is_default")]
    pub resources: ResourceRequirements,
    /// The scheduler that binds the pod. skep's own is `default-scheduler`, and leaves other pods alone.
    pub scheduler_name: String,
    /// True runs the containers in the node's network namespace.
    #[serde(skip_serializing_if = "is_default", rename = "hostNetwork")]
    pub host_network: bool,
    /// True runs the containers in the node's PID namespace.
    #[serde(skip_serializing_if = "is_default", rename = "hostPID")]
    pub host_pid: bool,
    /// True runs the containers in the node's IPC namespace.
    #[serde(skip_serializing_if = "is_default", rename = "hostIPC")]
    pub host_ipc: bool,
    /// True gives the containers a common PID namespace.
    #[serde(skip_serializing_if = "is_default")]
    pub share_process_namespace: Option<bool>,
    /// User, groups and other privileges of all containers.
    #[serde(skip_serializing_if = "is_default")]
    pub security_context: Option<Box<PodSecurityContext>>,
    /// Secrets with credentials for image registries.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "name")))]
    pub image_pull_secrets: Vec<LocalObjectReference>,
    /// The pod's host name; its name where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub hostname: String,
    /// The headless service whose name the pod's full host name ends with: `hostname.subdomain.namespace.svc.cluster.local`.
    #[serde(skip_serializing_if = "is_default")]
    pub subdomain: String,
    /// The service account with which the pod calls the API; `default` where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub service_account_name: String,
    /// The former name of `serviceAccountName`, which takes precedence.
    #[serde(skip_serializing_if = "is_default")]
    pub service_account: String,
    /// Whether the containers get a token for the API; the service account decides where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub automount_service_account_token: Option<bool>,
    /// True makes the full host name the one that the containers see.
    #[serde(skip_serializing_if = "is_default", rename = "setHostnameAsFQDN")]
    pub set_hostname_as_fqdn: Option<bool>,
    /// Whether containers get environment variables with the addresses of the namespace's services; true where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub enable_service_links: Option<bool>,
    /// Entries for `/etc/hosts`.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "ip")))]
    pub host_aliases: Vec<HostAlias>,
    /// The RuntimeClass, which chooses the engine's runtime.
    #[serde(skip_serializing_if = "is_default")]
    pub runtime_class_name: Option<String>,
    /// False asks for a user namespace. The pod waits unless its node remaps users, or its namespace makes that optional.
    #[serde(skip_serializing_if = "is_default")]
    pub host_users: Option<bool>,
    /// The operating system that the containers need.
    #[serde(skip_serializing_if = "is_default")]
    pub os: Option<PodOs>,
    /// The host name that the containers see, in place of `hostname` and `subdomain`. DNS records do not follow it.
    #[serde(skip_serializing_if = "is_default")]
    pub hostname_override: Option<String>,
    /// Claims of devices. skep allocates none, so the pod waits.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "name")))]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-strategy" = "retainKeys")))]
    pub resource_claims: Vec<PodResourceClaim>,
}

impl PodSpec {
    /// The name of skep's scheduler.
    pub const DEFAULT_SCHEDULER: &str = "default-scheduler";
}

impl Default for PodSpec {
    fn default() -> Self {
        Self {
            init_containers: Shared::default(),
            containers: Shared::default(),
            ephemeral_containers: Vec::new(),
            readiness_gates: Vec::new(),
            volumes: Shared::default(),
            restart_policy: RestartPolicy::Always,
            termination_grace_period_seconds: 30,
            active_deadline_seconds: None,
            dns_policy: DnsPolicy::ClusterFirst,
            dns_config: None,
            node_selector: StringMap::new(),
            node_name: String::new(),
            tolerations: Shared::default(),
            affinity: None,
            topology_spread_constraints: Vec::new(),
            priority_class_name: String::new(),
            priority: None,
            preemption_policy: None,
            scheduling_gates: Vec::new(),
            overhead: ResourceList::new(),
            resources: ResourceRequirements::default(),
            scheduler_name: Self::DEFAULT_SCHEDULER.to_owned(),
            host_network: false,
            host_pid: false,
            host_ipc: false,
            share_process_namespace: None,
            security_context: None,
            image_pull_secrets: Vec::new(),
            hostname: String::new(),
            subdomain: String::new(),
            service_account_name: String::new(),
            service_account: String::new(),
            automount_service_account_token: None,
            set_hostname_as_fqdn: None,
            enable_service_links: None,
            host_aliases: Vec::new(),
            runtime_class_name: None,
            host_users: None,
            os: None,
            hostname_override: None,
            resource_claims: Vec::new(),
        }
    }
}

/// The operating system that a pod needs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PodOs {
    /// `linux` or `windows`.
    pub name: OsName,
}

/// An operating system.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum OsName {
    /// Linux.
    #[default]
    #[serde(rename = "linux")]
    Linux,
    /// Windows, for which skep has no agent.
    #[serde(rename = "windows")]
    Windows,
}

/// When containers are restarted after they have exited.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum RestartPolicy {
    /// Always.
    #[default]
    Always,
    /// After a failure.
    OnFailure,
    /// Never.
    Never,
}

/// Which DNS servers the containers use.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum DnsPolicy {
    /// The cluster's first, then the node's.
    #[default]
    ClusterFirst,
    /// The same, for pods on the node's network.
    ClusterFirstWithHostNet,
    /// The DNS settings of the node.
    Default,
    /// The settings in `dnsConfig`.
    None,
}

/// DNS servers, search domains and options, added to those of the policy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PodDnsConfig {
    /// Addresses of DNS servers.
    #[serde(skip_serializing_if = "is_default")]
    pub nameservers: Vec<String>,
    /// Search domains.
    #[serde(skip_serializing_if = "is_default")]
    pub searches: Vec<String>,
    /// Resolver options.
    #[serde(skip_serializing_if = "is_default")]
    pub options: Vec<PodDnsConfigOption>,
}

/// A resolver option.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PodDnsConfigOption {
    /// Its name, such as `ndots`.
    pub name: String,
    /// Its value, if it has one.
    #[serde(skip_serializing_if = "is_default")]
    pub value: Option<String>,
}

/// Lets the pod run on nodes with a matching taint.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Toleration {
    /// The taint's key; every key where empty, with the operator Exists.
    #[serde(skip_serializing_if = "is_default")]
    pub key: String,
    /// How the taint's value is compared with `value`; Equal where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub operator: Option<TolerationOperator>,
    /// The taint's value, for Equal.
    #[serde(skip_serializing_if = "is_default")]
    pub value: String,
    /// The taint's effect; every effect where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub effect: Option<TaintEffect>,
    /// For NoExecute: seconds the pod stays after the taint was added; for ever where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub toleration_seconds: Option<i64>,
}

/// How a taint's value is compared.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum TolerationOperator {
    /// The values are equal.
    #[default]
    Equal,
    /// Any value matches.
    Exists,
}

/// Refers to an object of the same namespace by name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
#[cfg_attr(test, schemars(extend("x-kubernetes-map-type" = "atomic")))]
pub struct LocalObjectReference {
    /// Its name.
    #[serde(skip_serializing_if = "is_default")]
    pub name: String,
}

/// An entry for `/etc/hosts`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct HostAlias {
    /// The address.
    pub ip: String,
    /// Its host names.
    #[serde(skip_serializing_if = "is_default")]
    pub hostnames: Vec<String>,
}

/// A condition that must be true for the pod to be ready.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PodReadinessGate {
    /// Type of the condition, such as `example.com/registered`.
    pub condition_type: String,
}
