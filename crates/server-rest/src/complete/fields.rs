//! The fields that skep omits while they have their default value, and that Kubernetes always sends.

/// The value of an omitted field.
#[derive(Clone, Copy)]
pub(super) enum Omitted {
    Text(&'static str),
    Zero,
    False,
    True,
    /// The default value of the type with this name.
    Struct(&'static str),
}

use Omitted::{False, Struct, Text, True, Zero};

const EMPTY: Omitted = Text("");
const NO_FIELDS: Omitted = Struct("");

pub(super) type Fields = &'static [(&'static str, Omitted)];

/// The fields to add to the type with this name. An object that is read and written back has to stay unchanged: either
/// admission treats a value as if it were omitted, or [`super::remove_additions`] removes it.
pub(super) fn of(type_name: &str) -> Fields {
    match type_name {
        "ClaimRetentionPolicy" => &[("whenDeleted", Text("Retain")), ("whenScaled", Text("Retain"))],
        "Condition" => &[("reason", EMPTY), ("message", EMPTY)],
        "Container" => &[
            ("resources", NO_FIELDS),
            ("terminationMessagePolicy", Text("File")),
        ],
        "ContainerStatus" => &[("lastState", NO_FIELDS)],
        "ControllerRevision" => &[("revision", Zero)],
        "CronJob" | "Deployment" | "ResourceQuota" => &[("status", NO_FIELDS)],
        "CronJobSpec" => &[("concurrencyPolicy", Text("Allow")), ("suspend", False)],
        "DaemonSet" => &[("status", Struct("DaemonSetStatus"))],
        "DaemonSetStatus" => &[
            ("currentNumberScheduled", Zero),
            ("desiredNumberScheduled", Zero),
            ("numberMisscheduled", Zero),
            ("numberReady", Zero),
        ],
        "Endpoint" => &[("conditions", NO_FIELDS)],
        "Event" => &[("source", NO_FIELDS)],
        "HorizontalPodAutoscaler" => &[("status", Struct("HorizontalPodAutoscalerStatus"))],
        "HorizontalPodAutoscalerStatus" => &[("desiredReplicas", Zero)],
        "HostPathVolumeSource" => &[("type", EMPTY)],
        "HttpGetAction" => &[("scheme", Text("HTTP"))],
        "Ingress" | "Service" => &[("status", Struct("ServiceStatus"))],
        "IngressStatus" | "ServiceStatus" => &[("loadBalancer", NO_FIELDS)],
        "Job" => &[("spec", Struct("Job.spec")), ("status", NO_FIELDS)],
        "Job.spec" => &[
            ("completionMode", Text("NonIndexed")),
            ("manualSelector", False),
            ("suspend", False),
        ],
        "JobStatus" => &[("ready", Zero), ("terminating", Zero)],
        "JobTemplateSpec" | "PodTemplateSpec" => &[("metadata", NO_FIELDS)],
        "Namespace" => &[("spec", NO_FIELDS), ("status", Struct("NamespaceStatus"))],
        "NamespaceStatus" => &[("phase", Text("Active"))],
        "Node" => &[("spec", NO_FIELDS), ("status", Struct("NodeStatus"))],
        "NodeStatus" => &[
            ("daemonEndpoints", Struct("NodeDaemonEndpoints")),
            ("nodeInfo", Struct("NodeSystemInfo")),
        ],
        "NodeSystemInfo" => NODE_SYSTEM_INFO,
        "Pod" => &[("spec", Struct("Pod.spec")), ("status", Struct("PodStatus"))],
        "Pod.spec" => &[("enableServiceLinks", True), ("securityContext", NO_FIELDS)],
        "PodDisruptionBudget" => &[("status", Struct("PodDisruptionBudgetStatus"))],
        "PodDisruptionBudgetStatus" => &[
            ("currentHealthy", Zero),
            ("desiredHealthy", Zero),
            ("disruptionsAllowed", Zero),
            ("expectedPods", Zero),
        ],
        "PodSpec" => &[("securityContext", NO_FIELDS)],
        "ResourceFieldSelector" => &[("divisor", Text("0"))],
        "GrpcAction" => &[("service", EMPTY)],
        "PersistentVolumeClaimTemplate" => &[("metadata", NO_FIELDS)],
        "NodeDaemonEndpoints" => &[("kubeletEndpoint", Struct("DaemonEndpoint"))],
        "DaemonEndpoint" => &[("Port", Zero)],
        "PodStatus" => &[("phase", Text("Pending"))],
        "ReplicaSet" => &[("status", Struct("ReplicaSetStatus"))],
        "ReplicaSetStatus" => &[("replicas", Zero)],
        "RollingUpdateStatefulSetStrategy" => &[("partition", Zero)],
        "ServiceSpec" => &[("sessionAffinity", Text("None"))],
        "StatefulSet" => &[("status", Struct("StatefulSetStatus"))],
        "StatefulSetSpec" => &[
            (
                "persistentVolumeClaimRetentionPolicy",
                Struct("ClaimRetentionPolicy"),
            ),
            ("serviceName", EMPTY),
        ],
        "StatefulSetStatus" => &[("replicas", Zero), ("availableReplicas", Zero)],
        "VolumeDataSource" => &[("apiGroup", EMPTY)],
        _ => &[],
    }
}

/// The fields to add to the value of one of `fields`.
pub(super) fn within(fields: Fields, name: &str) -> Fields {
    match fields.iter().find(|(other, _)| *other == name) {
        Some((_, Struct(type_name))) => of(type_name),
        _ => &[],
    }
}

const NODE_SYSTEM_INFO: Fields = &[
    ("architecture", EMPTY),
    ("bootID", EMPTY),
    ("containerRuntimeVersion", EMPTY),
    ("kernelVersion", EMPTY),
    ("kubeProxyVersion", EMPTY),
    ("kubeletVersion", EMPTY),
    ("machineID", EMPTY),
    ("operatingSystem", EMPTY),
    ("osImage", EMPTY),
    ("systemUUID", EMPTY),
];
