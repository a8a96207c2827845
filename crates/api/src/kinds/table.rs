//! The table that declares every built-in kind.

use super::{
    APIService, AddressPool, AlertPolicy, Application, BackupSchedule, Certificate,
    CertificateSigningRequest, ClusterIssuer, ClusterRole, ClusterRoleBinding, ConfigMap, ControllerRevision,
    CronJob, CustomResourceDefinition, DaemonSet, Deployment, EgressPolicy, EndpointSlice, Endpoints, Event,
    ExternalSecret, HorizontalPodAutoscaler, HostDevice, Image, ImagePolicy, Ingress, IngressClass, Issuer,
    Job, LimitRange, MutatingAdmissionPolicy, MutatingAdmissionPolicyBinding, MutatingWebhookConfiguration,
    Namespace, NetworkPolicy, Node, NodePool, PersistentVolume, PersistentVolumeClaim, Pod,
    PodDisruptionBudget, PodSecurityConfiguration, PodTemplate, PriorityClass, ReplicaSet,
    ReplicationController, ResourceQuota, Role, RoleBinding, RuntimeClass, ScanReport, SealedSecret, Secret,
    SecretSource, Service, ServiceAccount, StatefulSet, StorageClass, TelemetryExport, Upgrade,
    ValidatingAdmissionPolicy, ValidatingAdmissionPolicyBinding, ValidatingWebhookConfiguration,
    VolumeSnapshot, VolumeSnapshotClass, WorkloadTier,
};
use crate::kind::{Row, kinds, row};

// `Kind: Type` declares a kind with a Rust type, which implements `Rules`; `{ status }` if the status is written apart.
// `Kind: "file.json"` declares a kind that is only stored, by its schema in `stored/`.
// The order is that in which a set of manifests is created: dependencies first.
kinds! {
    /// Groups objects and separates their names.
    Namespace: Namespace { status } = row("namespaces", "namespace").short(&["ns"]).cluster_scoped();
    /// Adds a kind to the cluster.
    CustomResourceDefinition: CustomResourceDefinition { status } =
        row("customresourcedefinitions", "customresourcedefinition").short(&["crd", "crds"])
            .api("apiextensions.k8s.io/v1").extends_api().cluster_scoped().conditional_updates().since(5);
    /// Ranks pods: higher priorities are scheduled first and may preempt lower ones.
    PriorityClass: PriorityClass =
        row("priorityclasses", "priorityclass").short(&["pc"]).api("scheduling.k8s.io/v1").cluster_scoped();
    /// Names a runtime of the nodes' engines.
    RuntimeClass: RuntimeClass =
        row("runtimeclasses", "runtimeclass").api("node.k8s.io/v1").cluster_scoped().conditional_updates().since(8);
    /// A share of a Kubernetes server's capacity; without effect in skep.
    PriorityLevelConfiguration: "priority_level_configuration.json" =
        row("prioritylevelconfigurations", "prioritylevelconfiguration")
            .api("flowcontrol.apiserver.k8s.io/v1").cluster_scoped().with_status().since(8);
    /// Assigns requests to a priority level; without effect in skep.
    FlowSchema: "flow_schema.json" =
        row("flowschemas", "flowschema").api("flowcontrol.apiserver.k8s.io/v1").cluster_scoped().with_status().since(8);
    /// A range of addresses for services.
    ServiceCIDR: "service_cidr.json" =
        row("servicecidrs", "servicecidr").api("networking.k8s.io/v1").cluster_scoped().with_status().since(8);
    /// An address that is in use.
    IPAddress: "ip_address.json" =
        row("ipaddresses", "ipaddress").short(&["ip"]).api("networking.k8s.io/v1").cluster_scoped().since(8);
    /// Nodes with common labels, taints and bounds.
    NodePool: NodePool { status } =
        row("nodepools", "nodepool").short(&["pool", "pools"]).api("skep.io/v1").cluster_scoped();
    /// Defaults for a class of workloads.
    WorkloadTier: WorkloadTier =
        row("workloadtiers", "workloadtier").short(&["tier", "tiers"]).api("skep.io/v1").cluster_scoped();
    /// A machine that runs pods.
    Node: Node { status } = row("nodes", "node").short(&["no"]).cluster_scoped();
    /// Hardware that pods request by name.
    HostDevice: HostDevice { status } =
        row("hostdevices", "hostdevice").api("skep.io/v1").cluster_scoped().yields_name().since(22);
    /// An image in the cluster's registry.
    Image: Image = row("images", "image").api("skep.io/v1").cluster_scoped().yields_name().since(6);
    /// The vulnerabilities that a scanner found in an image.
    ScanReport: ScanReport = row("scanreports", "scanreport").api("skep.io/v1").cluster_scoped().yields_name().since(6);
    /// Which images may run.
    ImagePolicy: ImagePolicy =
        row("imagepolicies", "imagepolicy").api("skep.io/v1").cluster_scoped().yields_name().since(6);
    /// The cluster's default Pod Security Standard, and its exemptions.
    PodSecurityConfiguration: PodSecurityConfiguration =
        row("podsecurityconfigurations", "podsecurityconfiguration").api("skep.io/v1").cluster_scoped().since(6);
    /// Which behaviour of containers raises an alert.
    AlertPolicy: AlertPolicy =
        row("alertpolicies", "alertpolicy").api("skep.io/v1").cluster_scoped().yields_name().since(6);
    /// Addresses for load balancers.
    AddressPool: AddressPool { status } =
        row("addresspools", "addresspool").api("skep.io/v1").cluster_scoped().since(3);
    /// Who serves ingresses.
    IngressClass: IngressClass =
        row("ingressclasses", "ingressclass").api("networking.k8s.io/v1").cluster_scoped().since(3);
    /// Who may talk to whom.
    NetworkPolicy: NetworkPolicy =
        row("networkpolicies", "networkpolicy").short(&["netpol"]).api("networking.k8s.io/v1").since(3);
    /// Which names outside the cluster pods may connect to.
    EgressPolicy: EgressPolicy = row("egresspolicies", "egresspolicy").api("skep.io/v1").since(3);
    /// Limits the total usage of a namespace.
    ResourceQuota: ResourceQuota { status } = row("resourcequotas", "resourcequota").short(&["quota"]);
    /// Limits and default requests of single pods and containers.
    LimitRange: LimitRange = row("limitranges", "limitrange").short(&["limits"]);
    /// Limits voluntary disruptions, such as the evictions of `skep drain`.
    PodDisruptionBudget: PodDisruptionBudget { status } =
        row("poddisruptionbudgets", "poddisruptionbudget").short(&["pdb"]).api("policy/v1").conditional_updates();
    /// The identity with which pods call the API.
    ServiceAccount: ServiceAccount = row("serviceaccounts", "serviceaccount").short(&["sa"]).since(5);
    /// Permissions that can be granted anywhere.
    ClusterRole: ClusterRole =
        row("clusterroles", "clusterrole").api("rbac.authorization.k8s.io/v1").cluster_scoped().since(5);
    /// Grants a cluster role in the whole cluster.
    ClusterRoleBinding: ClusterRoleBinding =
        row("clusterrolebindings", "clusterrolebinding").api("rbac.authorization.k8s.io/v1").cluster_scoped().since(5);
    /// Permissions within one namespace.
    Role: Role = row("roles", "role").api("rbac.authorization.k8s.io/v1").since(5);
    /// Grants a role or cluster role in one namespace.
    RoleBinding: RoleBinding = row("rolebindings", "rolebinding").api("rbac.authorization.k8s.io/v1").since(5);
    /// Asks the cluster's CA for a client certificate.
    CertificateSigningRequest: CertificateSigningRequest { status } =
        row("certificatesigningrequests", "certificatesigningrequest").short(&["csr"])
            .api("certificates.k8s.io/v1").cluster_scoped().since(5);
    /// A lock that expires, for leader election.
    Lease: "lease.json" = row("leases", "lease").api("coordination.k8s.io/v1").conditional_updates().since(5);
    /// Non-confidential configuration.
    ConfigMap: ConfigMap = row("configmaps", "configmap").short(&["cm"]);
    /// Confidential configuration.
    Secret: Secret = row("secrets", "secret");
    /// A place outside the cluster that secrets come from.
    SecretSource: SecretSource =
        row("secretsources", "secretsource").api("skep.io/v1").cluster_scoped().yields_name().since(6);
    /// Keeps a Secret filled from a source.
    ExternalSecret: ExternalSecret { status } =
        row("externalsecrets", "externalsecret").api("skep.io/v1").yields_name().since(6);
    /// An encrypted Secret that is safe to keep in Git.
    SealedSecret: SealedSecret { status } =
        row("sealedsecrets", "sealedsecret").api("skep.io/v1").yields_name().since(6);
    /// Describes how volumes are provisioned.
    StorageClass: StorageClass =
        row("storageclasses", "storageclass").short(&["sc"]).api("storage.k8s.io/v1").cluster_scoped().since(4);
    /// Parameters that a CSI driver can change in a volume that is in use.
    VolumeAttributesClass: "volume_attributes_class.json" =
        row("volumeattributesclasses", "volumeattributesclass")
            .api("storage.k8s.io/v1").short(&["vac"]).cluster_scoped().since(20);
    /// The abilities of a CSI driver.
    CSIDriver: "csi_driver.json" =
        row("csidrivers", "csidriver").api("storage.k8s.io/v1").cluster_scoped().conditional_updates().since(8);
    /// The CSI drivers of a node.
    CSINode: "csi_node.json" =
        row("csinodes", "csinode").api("storage.k8s.io/v1").cluster_scoped().conditional_updates().since(8);
    /// The free space of a storage class on some nodes.
    CSIStorageCapacity: "csi_storage_capacity.json" =
        row("csistoragecapacities", "csistoragecapacity").api("storage.k8s.io/v1").conditional_updates().since(8);
    /// Asks a CSI driver to attach a volume to a node.
    VolumeAttachment: "volume_attachment.json" =
        row("volumeattachments", "volumeattachment")
            .api("storage.k8s.io/v1").cluster_scoped().with_status().conditional_updates().since(8);
    /// Storage that outlives pods.
    PersistentVolume: PersistentVolume { status } =
        row("persistentvolumes", "persistentvolume").short(&["pv"]).cluster_scoped().since(4);
    /// Requests a persistent volume.
    PersistentVolumeClaim: PersistentVolumeClaim { status } =
        row("persistentvolumeclaims", "persistentvolumeclaim").short(&["pvc"]).since(4);
    /// Specifies whether the data of snapshots is erased with them.
    VolumeSnapshotClass: VolumeSnapshotClass =
        row("volumesnapshotclasses", "volumesnapshotclass").short(&["vsclass"])
            .api("snapshot.storage.k8s.io/v1").cluster_scoped().since(4);
    /// A copy of a volume at one moment.
    VolumeSnapshot: VolumeSnapshot { status } =
        row("volumesnapshots", "volumesnapshot").short(&["vs"]).api("snapshot.storage.k8s.io/v1").since(4);
    /// A class of devices that claims can ask for; without effect in skep.
    DeviceClass: "device_class.json" =
        row("deviceclasses", "deviceclass")
            .api("resource.k8s.io/v1").cluster_scoped().since(20);
    /// Devices that a driver offers; without effect in skep.
    ResourceSlice: "resource_slice.json" =
        row("resourceslices", "resourceslice")
            .api("resource.k8s.io/v1").cluster_scoped().since(20);
    /// A template for claims of devices; without effect in skep.
    ResourceClaimTemplate: "resource_claim_template.json" =
        row("resourceclaimtemplates", "resourceclaimtemplate")
            .api("resource.k8s.io/v1").since(20);
    /// Asks for devices; without effect in skep.
    ResourceClaim: "resource_claim.json" =
        row("resourceclaims", "resourceclaim")
            .api("resource.k8s.io/v1").with_status().since(20);
    /// A stable name and address for a changing set of pods.
    Service: Service { status } = row("services", "service").short(&["svc"]).in_all().since(3);
    /// Where a service's traffic goes, for clients that do not know EndpointSlices.
    Endpoints: Endpoints = row("endpoints", "endpoints").short(&["ep"]).since(3);
    /// The addresses and ports of a Service's backends.
    EndpointSlice: EndpointSlice = row("endpointslices", "endpointslice").api("discovery.k8s.io/v1").since(3);
    /// Containers that run together on one node.
    Pod: Pod { status } = row("pods", "pod").short(&["po"]).in_all();
    /// A template from which other programs create pods.
    PodTemplate: PodTemplate = row("podtemplates", "podtemplate").since(8);
    /// The predecessor of ReplicaSet.
    ReplicationController: ReplicationController { status } =
        row("replicationcontrollers", "replicationcontroller").short(&["rc"]).in_all().since(8);
    /// Keeps a number of identical pods running.
    ReplicaSet: ReplicaSet { status } = row("replicasets", "replicaset").short(&["rs"]).api("apps/v1").in_all();
    /// Rolls out new revisions of a pod template, one replica set each.
    Deployment: Deployment { status } = row("deployments", "deployment").short(&["deploy"]).api("apps/v1").in_all();
    /// Templates that stateful sets and daemon sets have had.
    ControllerRevision: ControllerRevision = row("controllerrevisions", "controllerrevision").api("apps/v1").since(3);
    /// Keeps pods with stable names running, one by one.
    StatefulSet: StatefulSet { status } =
        row("statefulsets", "statefulset").short(&["sts"]).api("apps/v1").in_all().since(3);
    /// Keeps one pod running on every node that fits.
    DaemonSet: DaemonSet { status } = row("daemonsets", "daemonset").short(&["ds"]).api("apps/v1").in_all().since(3);
    /// Runs pods until enough of them have succeeded.
    Job: Job { status } = row("jobs", "job").api("batch/v1").in_all().since(3);
    /// Starts jobs on a schedule.
    CronJob: CronJob { status } = row("cronjobs", "cronjob").short(&["cj"]).api("batch/v1").in_all().since(3);
    /// Scales a workload with its load.
    HorizontalPodAutoscaler: HorizontalPodAutoscaler { status } =
        row("horizontalpodautoscalers", "horizontalpodautoscaler").short(&["hpa"])
            .api("autoscaling/v2").in_all().since(5);
    /// Signs the certificates of all namespaces.
    ClusterIssuer: ClusterIssuer { status } =
        row("clusterissuers", "clusterissuer").api("cert-manager.io/v1").cluster_scoped().since(3);
    /// Signs the certificates of its namespace.
    Issuer: Issuer { status } = row("issuers", "issuer").api("cert-manager.io/v1").since(3);
    /// A certificate that is renewed by itself.
    Certificate: Certificate { status } =
        row("certificates", "certificate").short(&["cert", "certs"]).api("cert-manager.io/v1").since(3);
    /// HTTP routes from outside to services.
    Ingress: Ingress { status } = row("ingresses", "ingress").short(&["ing"]).api("networking.k8s.io/v1").since(3);
    /// Webhooks that may change objects during admission.
    MutatingWebhookConfiguration: MutatingWebhookConfiguration =
        row("mutatingwebhookconfigurations", "mutatingwebhookconfiguration")
            .api("admissionregistration.k8s.io/v1").extends_api().cluster_scoped().conditional_updates().since(5);
    /// Webhooks that may refuse objects during admission.
    ValidatingWebhookConfiguration: ValidatingWebhookConfiguration =
        row("validatingwebhookconfigurations", "validatingwebhookconfiguration")
            .api("admissionregistration.k8s.io/v1").extends_api().cluster_scoped().conditional_updates().since(5);
    /// Expressions that objects have to satisfy.
    ValidatingAdmissionPolicy: ValidatingAdmissionPolicy { status } =
        row("validatingadmissionpolicies", "validatingadmissionpolicy")
            .api("admissionregistration.k8s.io/v1").extends_api().cluster_scoped().conditional_updates().since(8);
    /// Puts a validating admission policy into effect.
    ValidatingAdmissionPolicyBinding: ValidatingAdmissionPolicyBinding =
        row("validatingadmissionpolicybindings", "validatingadmissionpolicybinding")
            .api("admissionregistration.k8s.io/v1").extends_api().cluster_scoped().conditional_updates().since(8);
    /// Expressions that change objects before they are stored.
    MutatingAdmissionPolicy: MutatingAdmissionPolicy =
        row("mutatingadmissionpolicies", "mutatingadmissionpolicy")
            .api("admissionregistration.k8s.io/v1").extends_api().cluster_scoped().conditional_updates().since(20);
    /// Puts a mutating admission policy into effect.
    MutatingAdmissionPolicyBinding: MutatingAdmissionPolicyBinding =
        row("mutatingadmissionpolicybindings", "mutatingadmissionpolicybinding")
            .api("admissionregistration.k8s.io/v1").extends_api().cluster_scoped().conditional_updates().since(20);
    /// Has a Service answer the requests for a version of an API group.
    APIService: APIService { status } =
        row("apiservices", "apiservice")
            .api("apiregistration.k8s.io/v1").extends_api().cluster_scoped().conditional_updates().since(8);
    /// The objects that a bundle, chart, stack or repository has installed.
    Application: Application { status } =
        row("applications", "application").short(&["app", "apps"]).api("skep.io/v1").yields_name().since(12);
    /// Backups that are made by themselves.
    BackupSchedule: BackupSchedule { status } =
        row("backupschedules", "backupschedule").api("skep.io/v1").cluster_scoped().yields_name().since(14);
    /// A receiver of metrics, logs and events.
    TelemetryExport: TelemetryExport { status } =
        row("telemetryexports", "telemetryexport").api("skep.io/v1").cluster_scoped().yields_name().since(13);
    /// Replaces the program of servers and agents.
    Upgrade: Upgrade { status } = row("upgrades", "upgrade").api("skep.io/v1").cluster_scoped().yields_name().since(6);
    /// Something that happened to an object.
    Event: Event = row("events", "event").short(&["ev"]);
}
