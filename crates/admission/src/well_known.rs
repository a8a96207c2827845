//! The taints, labels and finalizers that both admission and the controllers know.

/// Taint of a node that is not ready.
pub const NOT_READY: &str = "node.kubernetes.io/not-ready";

/// Taint of a node whose agent does not answer.
pub const UNREACHABLE: &str = "node.kubernetes.io/unreachable";

/// Finalizer that keeps a claim while it is in use.
pub const CLAIM_PROTECTION: &str = "kubernetes.io/pvc-protection";

/// Finalizer that keeps a volume while it is in use.
pub const VOLUME_PROTECTION: &str = "kubernetes.io/pv-protection";

/// Finalizer that keeps a VolumeAttributesClass while a claim or volume names it.
pub const ATTRIBUTES_CLASS_PROTECTION: &str = "kubernetes.io/vac-protection";

/// The label that distinguishes a deployment's replica sets and their pods.
pub const POD_TEMPLATE_HASH: &str = "pod-template-hash";

/// Label of pods: the revision that they belong to. A daemon set's revisions have it too.
pub const REVISION_HASH: &str = "controller-revision-hash";

/// The first format in which objects show all that Kubernetes' admission adds to them.
pub(crate) const ADDITIONS_SINCE: u32 = 8;
