//! Errors in translating a pod's spec for the engine.

/// Why a container cannot be made as the pod wants it. Status reason: `CreateContainerConfigError`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SpecError {
    /// The container must not run as root, and would or might.
    #[error(transparent)]
    RunAsNonRoot(#[from] RunAsNonRootError),
    /// The pod shares namespaces, and its holder is missing.
    #[error("the pod's containers share namespaces, but nothing holds them yet")]
    NoHolder,
    /// The pod is not on the node's network, and has no address.
    #[error("the pod has no address yet")]
    NoAddress,
    /// A `subPathExpr` cannot be expanded.
    #[error("subPathExpr: the variable {0} is unset or empty: give it a value in the container's env")]
    SubPathVariable(String),
    /// No process could be started with the command, or no directory has so long a name.
    #[error(transparent)]
    TooLarge(#[from] super::TooLarge),
    /// An entry would add lines to `resolv.conf`.
    #[error("dnsConfig: {0:?} contains a line break or another control character: remove it")]
    DnsConfig(String),
    /// An annotation with settings of Compose is malformed.
    #[error("{0}")]
    Annotation(String),
    /// An annotation asks for more of the node than the pod's volumes give it.
    #[error("the pod's devices or engine networks need a hostPath volume for {0:?}: add one")]
    UnlistedPath(String),
    /// A port cannot be opened there.
    #[error("hostIP: {0:?} is not an address: write one of the node, or leave it out")]
    HostIp(String),
    /// The engine would add the groups that the image has for the user.
    #[error(
        "supplementalGroupsPolicy: Strict needs the user's group, and the image's /etc/passwd cannot be read: set runAsGroup"
    )]
    StrictGroups,
    /// The engine would take the name for no profile at all.
    #[error("appArmorProfile: `unconfined` is no profile of the node: use the type Unconfined")]
    UnconfinedProfile,
    /// A Localhost seccomp profile was not read.
    #[error("cannot find the seccomp profile `{0}` in the node's seccomp directory")]
    NoSeccompProfile(String),
    /// The kernel takes no host name of this length.
    #[error(
        "the host name `{0}` is longer than 64 characters: shorten the pod's hostname or subdomain, or drop setHostnameAsFQDN"
    )]
    LongHostname(String),
    /// Kernel settings on the node's network would be the node's own.
    #[error("sysctl `{0}` is not allowed on the node's own namespaces: drop it, or hostNetwork and hostIPC")]
    HostSysctl(String),
}

/// Why a container that must not run as root may not start. Kubernetes' words.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RunAsNonRootError {
    /// The image's user is root, and the pod names no other.
    #[error("container has runAsNonRoot and image will run as root (pod: \"{pod}\", container: {container})")]
    ImageIsRoot {
        /// `{name}_{namespace}({uid})`
        pod: String,
        /// The container's name.
        container: String,
    },
    /// The pod itself requests root.
    #[error("container's runAsUser breaks non-root policy (pod: \"{pod}\", container: {container})")]
    RunAsRoot {
        /// `{name}_{namespace}({uid})`
        pod: String,
        /// The container's name.
        container: String,
    },
    /// The image's user is a name, which may stand for root.
    #[error(
        "container has runAsNonRoot and image has non-numeric user ({user}), cannot verify user is non-root (pod: \"{pod}\", container: {container})"
    )]
    NotNumeric {
        /// The image's user.
        user: String,
        /// `{name}_{namespace}({uid})`
        pod: String,
        /// The container's name.
        container: String,
    },
}
