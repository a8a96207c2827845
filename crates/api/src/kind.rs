//! The kinds of objects, with their names, groups and abbreviations.

mod custom;

use std::fmt;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

pub use custom::{CustomKind, Description};

struct Names {
    group: &'static str,
    version: &'static str,
    api_version: &'static str,
    plural: &'static str,
    singular: &'static str,
    short: &'static [&'static str],
    categories: &'static [&'static str],
    namespaced: bool,
}

/// A namespaced kind of the core group; the methods below change that.
const fn names(plural: &'static str, singular: &'static str, short: &'static [&'static str]) -> Names {
    Names {
        group: "",
        version: "v1",
        api_version: "v1",
        plural,
        singular,
        short,
        categories: &[],
        namespaced: true,
    }
}

impl Names {
    /// Moves the kind to another API group, version v1; `api_version` is group and version together.
    const fn group(self, group: &'static str, api_version: &'static str) -> Self {
        Self {
            group,
            api_version,
            ..self
        }
    }

    const fn version(self, version: &'static str) -> Self {
        Self { version, ..self }
    }

    /// Makes the kind cluster-scoped.
    const fn of_cluster(self) -> Self {
        Self {
            namespaced: false,
            ..self
        }
    }

    /// Includes the kind in `skep get all`.
    const fn in_all(self) -> Self {
        Self {
            categories: &["all"],
            ..self
        }
    }
}

macro_rules! kinds {
    ($($(#[$doc:meta])* $kind:ident = $names:expr;)*) => {
        /// A kind of object.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Kind {
            $($(#[$doc])* $kind,)*
            /// A kind that a CustomResourceDefinition adds. Sorts after the built-in kinds.
            Custom(CustomKind),
        }

        impl Kind {
            /// Every built-in kind, in the order in which a set of manifests is created: dependencies first.
            pub const ALL: [Self; [$(Self::$kind),*].len()] = [$(Self::$kind),*];

            const fn names(self) -> &'static Names {
                match self {
                    $(Self::$kind => const { &$names },)*
                    Self::Custom(custom) => custom.names(),
                }
            }

            /// The position in [`Kind::ALL`]; `None` for a custom kind.
            pub const fn index(self) -> Option<usize> {
                enum Position { $($kind,)* }
                match self {
                    $(Self::$kind => Some(Position::$kind as usize),)*
                    Self::Custom(_) => None,
                }
            }

            /// The name in a document's `kind` field.
            pub const fn as_str(self) -> &'static str {
                match self {
                    $(Self::$kind => stringify!($kind),)*
                    Self::Custom(custom) => custom.name(),
                }
            }
        }
    };
}

// In the order in which a set of manifests is created: dependencies first.
kinds! {
    /// Groups objects and separates their names.
    Namespace = names("namespaces", "namespace", &["ns"]).of_cluster();
    /// Adds a kind to the cluster.
    CustomResourceDefinition = names("customresourcedefinitions", "customresourcedefinition", &["crd", "crds"])
        .group("apiextensions.k8s.io", "apiextensions.k8s.io/v1")
        .of_cluster();
    /// Ranks pods: higher priorities are scheduled first and may preempt lower ones.
    PriorityClass = names("priorityclasses", "priorityclass", &["pc"])
        .group("scheduling.k8s.io", "scheduling.k8s.io/v1")
        .of_cluster();
    /// Nodes with common labels, taints and bounds.
    NodePool = names("nodepools", "nodepool", &["pool", "pools"]).group("skep.io", "skep.io/v1").of_cluster();
    /// Defaults for a class of workloads.
    WorkloadTier = names("workloadtiers", "workloadtier", &["tier", "tiers"]).group("skep.io", "skep.io/v1").of_cluster();
    /// A machine that runs pods.
    Node = names("nodes", "node", &["no"]).of_cluster();
    /// An image in the cluster's registry.
    Image = names("images", "image", &[]).group("skep.io", "skep.io/v1").of_cluster();
    /// The vulnerabilities that a scanner found in an image.
    ScanReport = names("scanreports", "scanreport", &[]).group("skep.io", "skep.io/v1").of_cluster();
    /// Which images may run.
    ImagePolicy = names("imagepolicies", "imagepolicy", &[]).group("skep.io", "skep.io/v1").of_cluster();
    /// The cluster's default Pod Security Standard, and its exemptions.
    PodSecurityConfiguration = names("podsecurityconfigurations", "podsecurityconfiguration", &[]).group("skep.io", "skep.io/v1").of_cluster();
    /// Which behaviour of containers raises an alert.
    AlertPolicy = names("alertpolicies", "alertpolicy", &[]).group("skep.io", "skep.io/v1").of_cluster();
    /// Addresses for load balancers.
    AddressPool = names("addresspools", "addresspool", &[]).group("skep.io", "skep.io/v1").of_cluster();
    /// Who serves ingresses.
    IngressClass = names("ingressclasses", "ingressclass", &[]).group("networking.k8s.io", "networking.k8s.io/v1").of_cluster();
    /// Who may talk to whom.
    NetworkPolicy = names("networkpolicies", "networkpolicy", &["netpol"]).group("networking.k8s.io", "networking.k8s.io/v1");
    /// Which names outside the cluster pods may connect to.
    EgressPolicy = names("egresspolicies", "egresspolicy", &[]).group("skep.io", "skep.io/v1");
    /// Limits the total usage of a namespace.
    ResourceQuota = names("resourcequotas", "resourcequota", &["quota"]);
    /// Limits and default requests of single pods and containers.
    LimitRange = names("limitranges", "limitrange", &["limits"]);
    /// Limits voluntary disruptions, such as the evictions of `skep drain`.
    PodDisruptionBudget = names("poddisruptionbudgets", "poddisruptionbudget", &["pdb"]).group("policy", "policy/v1");
    /// The identity with which pods call the API.
    ServiceAccount = names("serviceaccounts", "serviceaccount", &["sa"]);
    /// Permissions that can be granted anywhere.
    ClusterRole = names("clusterroles", "clusterrole", &[])
        .group("rbac.authorization.k8s.io", "rbac.authorization.k8s.io/v1")
        .of_cluster();
    /// Grants a cluster role in the whole cluster.
    ClusterRoleBinding = names("clusterrolebindings", "clusterrolebinding", &[])
        .group("rbac.authorization.k8s.io", "rbac.authorization.k8s.io/v1")
        .of_cluster();
    /// Permissions within one namespace.
    Role = names("roles", "role", &[])
        .group("rbac.authorization.k8s.io", "rbac.authorization.k8s.io/v1");
    /// Grants a role or cluster role in one namespace.
    RoleBinding = names("rolebindings", "rolebinding", &[])
        .group("rbac.authorization.k8s.io", "rbac.authorization.k8s.io/v1");
    /// Asks the cluster's CA for a client certificate.
    CertificateSigningRequest = names("certificatesigningrequests", "certificatesigningrequest", &["csr"])
        .group("certificates.k8s.io", "certificates.k8s.io/v1")
        .of_cluster();
    /// A lock that expires, for leader election.
    Lease = names("leases", "lease", &[])
        .group("coordination.k8s.io", "coordination.k8s.io/v1");
    /// Non-confidential configuration.
    ConfigMap = names("configmaps", "configmap", &["cm"]);
    /// Confidential configuration.
    Secret = names("secrets", "secret", &[]);
    /// A place outside the cluster that secrets come from.
    SecretSource = names("secretsources", "secretsource", &[]).group("skep.io", "skep.io/v1").of_cluster();
    /// Keeps a Secret filled from a source.
    ExternalSecret = names("externalsecrets", "externalsecret", &[]).group("skep.io", "skep.io/v1");
    /// An encrypted Secret that is safe to keep in Git.
    SealedSecret = names("sealedsecrets", "sealedsecret", &[]).group("skep.io", "skep.io/v1");
    /// Says how volumes are provisioned.
    StorageClass = names("storageclasses", "storageclass", &["sc"]).group("storage.k8s.io", "storage.k8s.io/v1").of_cluster();
    /// Storage that outlives pods.
    PersistentVolume = names("persistentvolumes", "persistentvolume", &["pv"]).of_cluster();
    /// Requests a persistent volume.
    PersistentVolumeClaim = names("persistentvolumeclaims", "persistentvolumeclaim", &["pvc"]);
    /// Says whether the data of snapshots is erased with them.
    VolumeSnapshotClass = names("volumesnapshotclasses", "volumesnapshotclass", &["vsclass"])
        .group("snapshot.storage.k8s.io", "snapshot.storage.k8s.io/v1")
        .of_cluster();
    /// A copy of a volume at one moment.
    VolumeSnapshot = names("volumesnapshots", "volumesnapshot", &["vs"]).group("snapshot.storage.k8s.io", "snapshot.storage.k8s.io/v1");
    /// A stable name and address for a changing set of pods.
    Service = names("services", "service", &["svc"]).in_all();
    /// Where a service's traffic goes, for clients that do not know EndpointSlices.
    Endpoints = names("endpoints", "endpoints", &["ep"]);
    /// Where a service's traffic goes.
    EndpointSlice = names("endpointslices", "endpointslice", &[]).group("discovery.k8s.io", "discovery.k8s.io/v1");
    /// Containers that run together on one node.
    Pod = names("pods", "pod", &["po"]).in_all();
    /// Keeps a number of identical pods running.
    ReplicaSet = names("replicasets", "replicaset", &["rs"]).group("apps", "apps/v1").in_all();
    /// Rolls out new revisions of a pod template, one replica set each.
    Deployment = names("deployments", "deployment", &["deploy"]).group("apps", "apps/v1").in_all();
    /// Templates that stateful sets and daemon sets have had.
    ControllerRevision = names("controllerrevisions", "controllerrevision", &[]).group("apps", "apps/v1");
    /// Keeps pods with stable names running, one by one.
    StatefulSet = names("statefulsets", "statefulset", &["sts"]).group("apps", "apps/v1").in_all();
    /// Keeps one pod running on every node that fits.
    DaemonSet = names("daemonsets", "daemonset", &["ds"]).group("apps", "apps/v1").in_all();
    /// Runs pods until enough of them have succeeded.
    Job = names("jobs", "job", &[]).group("batch", "batch/v1").in_all();
    /// Starts jobs on a schedule.
    CronJob = names("cronjobs", "cronjob", &["cj"]).group("batch", "batch/v1").in_all();
    /// Scales a workload with its load.
    HorizontalPodAutoscaler = names("horizontalpodautoscalers", "horizontalpodautoscaler", &["hpa"])
        .group("autoscaling", "autoscaling/v2")
        .version("v2")
        .in_all();
    /// Signs the certificates of all namespaces.
    ClusterIssuer = names("clusterissuers", "clusterissuer", &[]).group("cert-manager.io", "cert-manager.io/v1").of_cluster();
    /// Signs the certificates of its namespace.
    Issuer = names("issuers", "issuer", &[]).group("cert-manager.io", "cert-manager.io/v1");
    /// A certificate that is renewed by itself.
    Certificate = names("certificates", "certificate", &["cert", "certs"]).group("cert-manager.io", "cert-manager.io/v1");
    /// HTTP routes from outside to services.
    Ingress = names("ingresses", "ingress", &["ing"]).group("networking.k8s.io", "networking.k8s.io/v1");
    /// Webhooks that may change objects during admission.
    MutatingWebhookConfiguration = names("mutatingwebhookconfigurations", "mutatingwebhookconfiguration", &[])
        .group("admissionregistration.k8s.io", "admissionregistration.k8s.io/v1")
        .of_cluster();
    /// Webhooks that may refuse objects during admission.
    ValidatingWebhookConfiguration = names("validatingwebhookconfigurations", "validatingwebhookconfiguration", &[])
        .group("admissionregistration.k8s.io", "admissionregistration.k8s.io/v1")
        .of_cluster();
    /// Replaces the program of servers and agents.
    Upgrade = names("upgrades", "upgrade", &[]).group("skep.io", "skep.io/v1").of_cluster();
    /// Something that happened to an object.
    Event = names("events", "event", &["ev"]);
}

impl Kind {
    /// The API group: empty for the core group.
    pub const fn group(self) -> &'static str {
        self.names().group
    }

    /// The version within the group, such as `v1`.
    pub const fn version(self) -> &'static str {
        self.names().version
    }

    /// `group/version`, or the version alone in the core group.
    pub const fn api_version(self) -> &'static str {
        self.names().api_version
    }

    /// Lower-case plural, as in `skep get pods`.
    pub const fn plural(self) -> &'static str {
        self.names().plural
    }

    /// Lower-case singular, as in `pod/web-0`.
    pub const fn singular(self) -> &'static str {
        self.names().singular
    }

    /// Abbreviations, as in `skep get po`.
    pub const fn short_names(self) -> &'static [&'static str] {
        self.names().short
    }

    /// Groups of kinds that include this one, such as `all`.
    pub const fn categories(self) -> &'static [&'static str] {
        self.names().categories
    }

    /// False for cluster-scoped kinds.
    pub const fn namespaced(self) -> bool {
        self.names().namespaced
    }

    /// `deployments.apps`, or the plural alone in the core group.
    pub fn qualified(self) -> String {
        match self.group() {
            "" => self.plural().to_owned(),
            group => format!("{}.{group}", self.plural()),
        }
    }

    /// True for a kind that a CustomResourceDefinition adds.
    pub const fn is_custom(self) -> bool {
        matches!(self, Self::Custom(_))
    }

    /// True for skep's kinds with names that other projects use too. Where such a project's definition is installed, a name without
    /// a group means its kind.
    pub const fn yields_name(self) -> bool {
        matches!(
            self,
            Self::AlertPolicy
                | Self::ExternalSecret
                | Self::Image
                | Self::ImagePolicy
                | Self::ScanReport
                | Self::SealedSecret
                | Self::SecretSource
                | Self::Upgrade
        )
    }

    /// The name that identifies the kind in requests. A custom kind needs its group: it may be called `Service` too.
    pub fn alias(self) -> String {
        match self {
            Self::Custom(_) => format!("{self}.{}", self.group()),
            _ => self.as_str().to_owned(),
        }
    }

    /// The fields that the definition of a custom kind offers to field selectors, such as `spec.color`.
    pub const fn selectable_fields(self) -> &'static [&'static str] {
        match self {
            Self::Custom(custom) => custom.selectable_fields(),
            _ => &[],
        }
    }

    /// The built-in kind with this name in the `kind` field, whatever its version.
    pub fn from_name(kind: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|candidate| candidate.as_str() == kind)
    }

    /// Finds a built-in kind by any of its names, see [`Kind::is_called`].
    pub fn from_alias(alias: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.is_called(alias))
    }

    /// True if `alias` is the kind, plural, singular or a short name, in any case; `.group` or `.version.group` may follow.
    pub fn is_called(self, alias: &str) -> bool {
        let same = str::eq_ignore_ascii_case;
        let is_name = |name: &str| {
            let long = [self.plural(), self.singular(), self.as_str()];
            long.iter().chain(self.short_names()).any(|own| same(own, name))
        };
        let Some((name, rest)) = alias.split_once('.') else {
            return is_name(alias);
        };
        let is_group = |group: &str| !group.is_empty() && same(group, self.group());
        let is_versioned = |(version, group)| same(version, self.version()) && is_group(group);
        is_name(name) && (is_group(rest) || rest.split_once('.').is_some_and(is_versioned))
    }
}

/// `Pod`, or `Widget.example.com` for a custom kind.
impl Serialize for Kind {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Custom(_) => serializer.serialize_str(&self.alias()),
            _ => serializer.serialize_str(self.as_str()),
        }
    }
}

impl<'de> Deserialize<'de> for Kind {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let name = String::deserialize(deserializer)?;
        let kind = match name.split_once('.') {
            Some((kind, group)) => Self::provisional(&format!("{group}/v1"), kind, true),
            None => Self::from_name(&name),
        };
        kind.ok_or_else(|| de::Error::custom(format!("unknown kind `{name}`")))
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
