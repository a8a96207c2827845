//! Labels, annotations, names and ports with a meaning to skep.

use crate::Kind;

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

/// Pod label: the [`crate::WorkloadTier`] of the pod.
pub const TIER: &str = "skep.io/tier";

/// Pod annotation: the fields that the tier has filled in.
pub const TIER_FILLED: &str = "skep.io/tier-filled";

/// Node label: the [`crate::NodePool`] of the node.
pub const POOL: &str = "skep.io/pool";

/// Node annotation: the labels and taints that come from its pool.
pub const POOL_APPLIED: &str = "skep.io/pool-applied";

/// Node annotation: present if the container engine connects the node's pods.
pub const POD_NETWORK: &str = "skep.io/pod-network";

/// Node annotation: the newest format of its agent; absent if that is the server's.
pub const AGENT_FORMAT: &str = "skep.io/agent-format";

/// Pod annotation: the pod is to be replaced before it is evicted. The value is the time until which its replacement is
/// kept, in RFC 3339.
pub const REPLACED_UNTIL: &str = "skep.io/replaced-until";

/// Annotation that controls rebalancing. On a namespace: `true` enables it, `false` disables it. On a pod: `false` forbids
/// moving it, `true` allows it although the pod has an `emptyDir`, whose data is lost.
pub const REBALANCE: &str = "skep.io/rebalance";

/// Pod annotation: a move by the rebalancer is under way. The value is its start, target and reason, as JSON.
pub const REBALANCE_MOVE: &str = "skep.io/rebalance-move";

/// Pod annotation: a move has failed. The value is the time of the next attempt, in RFC 3339.
pub const REBALANCE_AFTER: &str = "skep.io/rebalance-after";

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

/// Volume annotation: the node that provisions, expands and erases it.
pub const VOLUME_NODE: &str = "skep.io/node";

/// Volume annotation: a person's decision to go on with one copy of a replicated volume, as `EPOCH/NODE`. It holds only in that epoch.
pub const USE_COPY: &str = "skep.io/use-copy";

/// Claim annotation: `skep volume move` is copying the volume that the claim has given up; with its earlier `CLASS/SIZE`.
pub const MOVING_FROM: &str = "skep.io/moving-from";

/// Volume annotation: the volume whose data it starts with.
pub const COPY_OF: &str = "skep.io/copy-of";

/// Claim and volume annotation: the volume is provisioned by the upload of a backup.
pub const FROM_BACKUP: &str = "skep.io/from-backup";

/// Claim annotation: the node on which its volume is provisioned, without waiting for a pod.
pub const SELECTED_NODE: &str = "volume.kubernetes.io/selected-node";

/// Claim annotation: the volume that it has given up. Only with this may `volumeName` change.
pub const ABANDONED_VOLUME: &str = "skep.io/abandoned-volume";

/// Claim annotation: with `true`, an empty volume is filled with what the image has at the mount path, as Docker does.
pub const COPY_FROM_IMAGE: &str = "skep.io/copy-from-image";

/// The Secret in `kube-system` with the CA for the certificates of Services.
pub const SERVICES_CA: &str = "skep-services-ca";

/// Node taint: a cloud controller manager has yet to initialize the node.
pub const CLOUD_UNINITIALIZED: &str = "node.cloudprovider.kubernetes.io/uninitialized";

/// Node annotation, `external`: its agent expects a cloud controller manager.
pub const CLOUD_PROVIDER: &str = "skep.io/cloud-provider";
