//! Labels, annotations, names and ports with a meaning to skep.

use crate::Kind;
pub use crate::marks::{
    ABANDONED_VOLUME, AGENT_FORMAT, CLOUD_PROVIDER, COPY_FROM_IMAGE, COPY_OF, FROM_BACKUP, MOVING_FROM,
    POD_NETWORK, POOL, POOL_APPLIED, REBALANCE, REBALANCE_AFTER, REBALANCE_MOVE, REPLACED_UNTIL, TIER,
    TIER_FILLED, USE_COPY, VOLUME_NODE,
};

/// The ConfigMap with the certificate of the cluster's CA.
pub const ROOT_CA: &str = "kube-root-ca.crt";

/// The service account of pods that name none.
pub(crate) const DEFAULT_SERVICE_ACCOUNT: &str = "default";

/// The objects that the cluster creates in each namespace.
pub const IN_EVERY_NAMESPACE: [(Kind, &str); 2] = [
    (Kind::ServiceAccount, DEFAULT_SERVICE_ACCOUNT),
    (Kind::ConfigMap, ROOT_CA),
];

/// The port at which pods find each node's kubelet. Nothing listens there, so it is open to nobody else.
pub const KUBELET_PORT: u16 = 10250;

/// The node's zone.
pub const ZONE: &str = "topology.kubernetes.io/zone";

/// Node label: its region.
pub const REGION: &str = "topology.kubernetes.io/region";

/// The node's host name.
pub const HOSTNAME: &str = "kubernetes.io/hostname";

/// Pod label: the uid of the pod's job.
pub const JOB_UID: &str = "batch.kubernetes.io/controller-uid";

/// Pod label: the name of the pod's job.
pub const JOB_NAME: &str = "batch.kubernetes.io/job-name";

/// Labels that each pod of a job gets: uid and name of the job, by their present and their former keys.
pub const OF_JOB: [&str; 4] = [JOB_UID, JOB_NAME, "controller-uid", "job-name"];

/// Pod label and annotation: the completion index of a pod of an Indexed job.
pub const COMPLETION_INDEX: &str = "batch.kubernetes.io/job-completion-index";

/// Pod finalizer: the pod's job has not counted yet how it ended.
pub const JOB_TRACKING: &str = "batch.kubernetes.io/job-tracking";

/// Claim annotation: the node on which its volume is provisioned, without waiting for a pod.
pub const SELECTED_NODE: &str = "volume.kubernetes.io/selected-node";

/// The Secret in `kube-system` with the CA for the certificates of Services.
pub const SERVICES_CA: &str = "skep-services-ca";

/// Node taint: a cloud controller manager has yet to initialize the node.
pub const CLOUD_UNINITIALIZED: &str = "node.cloudprovider.kubernetes.io/uninitialized";
