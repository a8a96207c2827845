//! The table of marks. A row has the constant, the key, its [`Form`], carriers, [`Type`], [`Writer`] and [`Reader`]s; its comment
//! is the text of the manual.

use super::{ANY, Form, Mark, Reader, Type, Writer};

const POD: &[&str] = &["Pod"];
const CLAIM: &[&str] = &["PersistentVolumeClaim"];
/// The workloads that have rollouts.
const ROLLED: &[&str] = &["Deployment", "StatefulSet", "DaemonSet"];
const NONE: &[&str] = &[];

macro_rules! marks {
    ($(
        $(#[doc = $doc:literal])+
        $name:ident = $key:literal, $form:ident, $carriers:expr, $value:ident, $writer:ident, [$($reader:ident),+];
    )+) => {
        $($(#[doc = $doc])+ pub const $name: &str = $key;)+

        /// Every mark.
        pub static ALL: &[Mark] = &[$(Mark {
            key: $key,
            form: Form::$form,
            carriers: $carriers,
            value: Type::$value,
            writer: Writer::$writer,
            readers: &[$(Reader::$reader),+],
            meaning: concat!($($doc),+),
        }),+];
    };
}

marks! {
    // Scheduling and pods
    /// The pod's WorkloadTier.
    TIER = "skep.io/tier", Label, POD, Name, Author, [Servers];
    /// The fields that its tier has filled in.
    TIER_FILLED = "skep.io/tier-filled", Annotation, POD, List, Skep, [Commands];
    /// It is to be replaced before it is evicted; its replacement is kept until then.
    REPLACED_UNTIL = "skep.io/replaced-until", Annotation, POD, Time, Skep, [Servers];
    /// `false` forbids moves. `true` switches a namespace's rebalancing on, or lets a pod move although its `emptyDir` is lost.
    REBALANCE = "skep.io/rebalance", Annotation, &["Namespace", "Pod"], Flag, Author, [Servers];
    /// The start, target and reason of a move that is under way.
    REBALANCE_MOVE = "skep.io/rebalance-move", Annotation, POD, Json, Skep, [Servers, Commands];
    /// A move has failed, and is tried again then.
    REBALANCE_AFTER = "skep.io/rebalance-after", Annotation, POD, Time, Skep, [Servers];
    /// How many pods before this one have failed in a row.
    FAILURES = "skep.io/failures", Annotation, POD, Number, Skep, [Servers];
    /// In `skep sim`, the time that it takes to start.
    SIM_START = "sim.skep.io/start", Annotation, POD, Duration, Author, [Commands];
    /// In `skep sim`, how long it runs before it succeeds.
    SIM_RUNS_FOR = "sim.skep.io/runs-for", Annotation, POD, Duration, Author, [Commands];

    // Rollouts and autoscaling
    /// A failed rollout returns to the stable revision.
    AUTO_ROLLBACK = "skep.io/auto-rollback", Annotation, ROLLED, Flag, Author, [Servers];
    /// The time without progress after which a rollout has failed.
    PROGRESS_DEADLINE = "skep.io/progress-deadline", Annotation, &["StatefulSet", "DaemonSet"], Duration, Author, [Servers];
    /// How long a new pod has to stay ready to count as healthy.
    MIN_HEALTHY_TIME = "skep.io/min-healthy-time", Annotation, ROLLED, Duration, Author, [Servers];
    /// The count or percentage of pods that may fail without failing the rollout.
    MAX_FAILED_PODS = "skep.io/max-failed-pods", Annotation, ROLLED, Text, Author, [Servers];
    /// The steps of a canary rollout.
    CANARY = "skep.io/canary", Annotation, ROLLED, Yaml, Author, [Servers, Commands];
    /// `true`, or the settings of a blue/green rollout.
    BLUE_GREEN = "skep.io/blue-green", Annotation, &["Deployment"], Yaml, Author, [Servers, Commands];
    /// A change of a ConfigMap or Secret that the pods use starts a rollout.
    ROLL_ON_CONFIG_CHANGE = "skep.io/roll-on-config-change", Annotation, ROLLED, Flag, Author, [Servers];
    /// The versions of its configuration that were seen last. It is not in the template, so that a rollback starts no rollout.
    CONFIG_VERSIONS = "skep.io/config-versions", Annotation, ROLLED, List, Skep, [Servers];
    /// Set in the template when the configuration changes, which starts the rollout. A rollback brings back the earlier value.
    CONFIG_HASH = "skep.io/config-hash", Annotation, POD, Text, Author, [Servers];
    /// `apply` sets `spec.replicas` only when it creates the workload.
    AUTOSCALED = "skep.io/autoscaled", Annotation, ROLLED, Flag, Author, [Servers];
    /// A request of `skep rollout` to the controller, which removes it.
    ROLLOUT_REQUEST = "skep.io/rollout-request", Annotation, ROLLED, Text, Author, [Servers];
    /// Why the controller has put the stable template back. The next `apply` or rollout removes it.
    ROLLED_BACK = "skep.io/rolled-back", Annotation, ROLLED, Text, Author, [Servers, Commands];
    /// The other namespaces whose rollouts may send it Prometheus queries, or `*`.
    QUERIES_FROM = "skep.io/rollout-queries-from", Annotation, &["Service"], List, Author, [Servers];
    /// The hash of the revision that it checks.
    CHECKS_REVISION = "skep.io/checks-revision", Label, &["Job"], Text, Skep, [Servers];
    /// The share of traffic of a canary's endpoints, as `10% 10.244.0.7 10.244.1.3`.
    CANARY_TRAFFIC = "skep.io/canary-traffic", Annotation, &["EndpointSlice"], Text, Skep, [Nodes];
    /// The sources of its metrics, by name.
    METRICS = "skep.io/metrics", Annotation, &["HorizontalPodAutoscaler"], Yaml, Author, [Servers];
    /// Windows of time with other bounds.
    WINDOWS = "skep.io/windows", Annotation, &["HorizontalPodAutoscaler"], Yaml, Author, [Servers];
    /// In `autoscaling/v1`, the fields that only v2 has, so that an update keeps them.
    AUTOSCALING_V2 = "skep.io/autoscaling-v2", Annotation, &["HorizontalPodAutoscaler"], Json, Author, [Servers];

    // Nodes
    /// The node's NodePool.
    POOL = "skep.io/pool", Label, &["Node"], Name, Author, [Servers, Commands];
    /// The labels and taints that come from its pool.
    POOL_APPLIED = "skep.io/pool-applied", Annotation, &["Node"], Json, Skep, [Servers];
    /// The container engine connects its pods.
    POD_NETWORK = "skep.io/pod-network", Annotation, &["Node"], Flag, Skep, [Servers, Nodes];
    /// The newest format of its agent; absent if that is the server's.
    AGENT_FORMAT = "skep.io/agent-format", Annotation, &["Node"], Number, Skep, [Servers, Commands];
    /// The labels that its agent gave it.
    AGENT_LABELS = "skep.io/agent-labels", Annotation, &["Node"], Json, Skep, [Servers];
    /// `external` if its agent expects a cloud controller manager.
    CLOUD_PROVIDER = "skep.io/cloud-provider", Annotation, &["Node"], Text, Skep, [Servers];
    /// The latest generation of its agent's data directory, by which older copies of that are refused.
    GENERATION = "skep.io/generation", Annotation, &["Node"], Text, Skep, [Servers, Commands];
    /// While this equals its generation, the next machine that connects is taken for the node. `skep node accept` sets it.
    ACCEPTED_GENERATION = "skep.io/accepted-generation", Annotation, &["Node"], Text, Administrator, [Servers];
    /// The server that its agent talks to.
    SERVER = "skep.io/server", Annotation, &["Node"], Name, Skep, [Servers];
    /// The server in the same process, with which it is upgraded.
    SERVER_NAME = "skep.io/server-name", Annotation, &["Node"], Name, Skep, [Servers];
    /// The certificate that it presented last, or was issued since.
    CERTIFICATE = "skep.io/certificate", Annotation, &["Node"], Text, Skep, [Servers];
    /// It runs no proxy for Ingresses, and gets none of their TLS keys.
    NO_INGRESS = "skep.io/no-ingress", Annotation, &["Node"], Flag, Skep, [Servers];
    /// Its agent is to power the machine off. The value is the boot id, so the request ends with the boot.
    POWER_OFF = "skep.io/power-off", Annotation, &["Node"], Text, Skep, [Nodes];
    /// The address that it has for other nodes, if NAT is between them.
    PUBLIC_ADDRESS = "skep.io/public-address", Annotation, &["Node"], Text, Author, [Nodes];
    /// Its agent's report on the tunnels to other nodes.
    TUNNELS = "skep.io/tunnels", Annotation, &["Node"], Json, Skep, [Servers, Nodes, Commands];
    /// The node autoscaler drains it, deletes it, or has powered it off.
    SCALE_DOWN = "skep.io/scale-down", Taint, &["Node"], Text, Skep, [Servers];
    /// It has no address left for a pod, and gets no further block.
    OUT_OF_ADDRESSES = "skep.io/out-of-addresses", Taint, &["Node"], Flag, Skep, [Servers];

    // Settings of the cluster
    /// On `kube-system`, the latest installed version of the built-in objects.
    DEFAULTS = "skep.io/defaults", Annotation, &["Namespace"], Number, Skep, [Servers];
    /// On `kube-system`, who does the work of a program, whether or not it runs: `cert-manager=built-in,metallb=program`.
    SERVED_BY = "skep.io/served-by", Annotation, &["Namespace"], List, Administrator, [Servers];
    /// On `kube-system`, the programs that have taken over from their built-in counterparts, each with its workload.
    HANDED_OVER = "skep.io/handed-over", Annotation, &["Namespace"], List, Skep, [Servers];
    /// On `kube-system`, `true` leaves load balancers to a cloud's manager. It is set once all nodes have `--cloud-provider`.
    CLOUD = "skep.io/cloud", Annotation, &["Namespace"], Flag, Administrator, [Servers, Commands];
    /// The class has come with ingress-nginx, and skep serves it while that has not taken over.
    AWAITS_PROGRAM = "skep.io/awaits-program", Annotation, &["IngressClass"], Flag, Skep, [Servers, Nodes];
    /// Its author could not have written it for skep, which therefore does not connect to its provider.
    UNREVIEWED = "skep.io/unreviewed", Annotation, &["SecretStore"], Flag, Skep, [Servers];
    /// On `kube-system`, switches IPv6 on.
    IPV6_PREFIX = "skep.io/ipv6-prefix", Annotation, &["Namespace"], Text, Author, [Servers, Nodes];
    /// On `kube-system`, takes IPv4 from the cluster.
    IPV6_ONLY = "skep.io/ipv6-only", Annotation, &["Namespace"], Flag, Author, [Servers, Nodes];
    /// On `kube-system`, the encryption between nodes that was asked for.
    WIREGUARD_WANTED = "skep.io/wireguard-wanted", Annotation, &["Namespace"], Text, Author, [Servers, Nodes];
    /// On `kube-system`, the encryption that all nodes have reached.
    WIREGUARD_SETTLED = "skep.io/wireguard-settled", Annotation, &["Namespace"], Text, Skep, [Servers, Nodes];
    /// On the cluster's CA, the days after its expiry in which a machine may still renew its certificate.
    REJOIN_DAYS = "skep.io/rejoin-days", Annotation, &["Secret"], Number, Author, [Servers];
    /// A pull has started it.
    PULLED = "skep.io/pulled", Annotation, &["Upgrade"], Flag, Author, [Commands];
    /// The version in which a custom object with a conversion webhook is stored. Clients never see it.
    STORED_VERSION = "skep.io/stored-version", Annotation, ANY, Text, Computed, [Servers];

    // Grants
    /// The ports of the nodes that its LoadBalancers may take.
    ALLOW_PORTS = "skep.io/allow-ports", Annotation, &["Namespace"], List, Administrator, [Servers, Nodes];
    /// The addresses that its Services and certificates may name.
    ALLOW_ADDRESSES = "skep.io/allow-addresses", Annotation, &["Namespace"], List, Administrator, [Servers];
    /// The hosts of other namespaces that it may use.
    ALLOW_HOSTS = "skep.io/allow-hosts", Annotation, &["Namespace"], List, Administrator, [Servers];
    /// It gets any kind of certificate from the cluster's CA.
    ALLOW_CA = "skep.io/allow-ca", Annotation, &["Namespace"], Flag, Administrator, [Servers];
    /// The ACME directories that its Issuers may name.
    ALLOW_ACME_SERVERS = "skep.io/allow-acme-servers", Annotation, &["Namespace"], List, Administrator, [Servers];
    /// The name servers that its `rfc2136` solvers may name.
    ALLOW_NAME_SERVERS = "skep.io/allow-name-servers", Annotation, &["Namespace"], List, Administrator, [Servers];
    /// The hosts outside it to which the proxy may connect for its Ingresses.
    ALLOW_BACKENDS = "skep.io/allow-backends", Annotation, &["Namespace"], List, Administrator, [Servers];
    /// The URLs, artifacts and directories that the servers may fetch for it.
    ALLOW_SOURCES = "skep.io/allow-sources", Annotation, &["Namespace"], List, Administrator, [Servers];
    /// The networks of other stacks on which its Services may have names.
    ALLOW_NETWORKS = "skep.io/allow-networks", Annotation, &["Namespace"], List, Administrator, [Servers, Nodes];
    /// The interfaces of nodes on whose networks its pods may have a second interface.
    ALLOW_INTERFACES = "skep.io/allow-interfaces", Annotation, &["Namespace"], List, Administrator, [Servers];
    /// The programs of the nodes, such as `traefik`, that the labels of its containers may instruct.
    ALLOW_LABELS = "skep.io/allow-labels", Annotation, &["Namespace"], List, Administrator, [Servers];

    // Security
    /// `true` or `strict` fills in the security settings that new pods lack.
    HARDEN = "skep.io/harden", Label, &["Namespace"], Text, Author, [Servers];
    /// Where `runAsNonRoot` would refuse the image's user, its containers run as an unprivileged one. Hardening sets it, and a copy of the pod
    /// keeps it.
    HARDENED = "skep.io/hardened", Annotation, POD, Flag, Author, [Nodes];
    /// With `optional`, its pods with `hostUsers: false` also run on nodes without user namespaces.
    USER_NAMESPACES = "skep.io/user-namespaces", Label, &["Namespace"], Text, Author, [Servers, Nodes];
    /// The signatures of its images, which each reader verifies.
    IMAGE_SIGNATURES = "skep.io/image-signatures", Annotation, &["Pod", "Deployment", "StatefulSet", "DaemonSet", "Job", "CronJob"], Json, Author, [Servers, Nodes];
    /// `permissive`, `strict` or `disabled`.
    MTLS = "skep.io/mtls", Label, &["Namespace"], Text, Author, [Servers, Nodes];
    /// The ports that accept plaintext in a strict namespace.
    MTLS_PERMISSIVE_PORTS = "skep.io/mtls-permissive-ports", Annotation, POD, List, Author, [Nodes];
    /// When its data changed last. Only a new Secret may state it, so that a copy keeps its age; from then on the servers set it.
    CHANGED_AT = "skep.io/changed-at", Annotation, &["Secret"], Time, Author, [Servers, Commands];
    /// The age at which its data is due for rotation, or `never`.
    ROTATE_AFTER = "skep.io/rotate-after", Annotation, &["Secret"], Duration, Author, [Servers];
    /// The ExternalSecret or SealedSecret of its name may take it over.
    ADOPT = "skep.io/adopt", Annotation, &["Secret"], Flag, Author, [Servers];
    /// A record for each ExternalSecret or SealedSecret that writes it.
    SYNCED_BY = "skep.io/synced-by", Annotation, &["Secret"], Json, Skep, [Servers];
    /// The URL of AWS, in place of the region's.
    AWS_ENDPOINT = "skep.io/aws-endpoint", Annotation, &["SecretStore", "ClusterSecretStore"], Text, Privileged, [Servers];
    /// A hash of the Certificate's spec that it was issued for.
    ISSUED_FOR = "skep.io/issued-for", Annotation, &["Secret"], Text, Skep, [Servers];
    /// The labels and annotations that it has from its Certificate.
    SECRET_TEMPLATE = "skep.io/secret-template", Annotation, &["Secret"], Json, Skep, [Servers];
    /// In `kube-system`, it holds the response to an ACME http-01 challenge.
    ACME_CHALLENGE = "skep.io/acme-challenge", Label, &["ConfigMap"], Flag, Skep, [Servers, Nodes];

    // Network
    /// It takes ports 80 and 443 from the built-in proxy.
    TAKE_INGRESS_PORTS = "skep.io/take-ingress-ports", Annotation, &["Service"], Flag, Privileged, [Servers];
    /// The IPAddressPool of which it is a copy.
    IP_ADDRESS_POOL = "skep.io/ip-address-pool", Annotation, &["AddressPool"], Name, Skep, [Servers];
    /// The proxy logs its requests.
    ACCESS_LOG = "skep.io/access-log", Annotation, &["Ingress", "IngressClass", "Gateway"], Flag, Author, [Servers, Nodes];
    /// The addresses whose forwarding headers the proxy believes.
    TRUSTED_PROXIES = "skep.io/trusted-proxies", Annotation, &["IngressClass"], List, Author, [Nodes];
    /// The Secret for hosts that have no certificate of their own.
    DEFAULT_CERTIFICATE = "skep.io/default-certificate", Annotation, &["IngressClass"], Name, Author, [Servers, Nodes];
    /// Its second interfaces. Admission adds it, and only the leader changes it.
    NETWORK_ASSIGNMENT = "skep.io/network-assignment", Annotation, POD, Json, Computed, [Servers, Nodes];
    /// The leader has assigned its second interfaces.
    NETWORKS_ASSIGNED = "skep.io/NetworksAssigned", Condition, POD, Text, Status, [Servers, Nodes];
    /// The state of its second interfaces, or their failure.
    NETWORKS_ATTACHED = "skep.io/NetworksAttached", Condition, POD, Json, Status, [Servers];

    // Volumes and backups
    /// The node that provisions, expands and erases it.
    VOLUME_NODE = "skep.io/node", Annotation, &["PersistentVolume"], Name, Author, [Servers, Nodes, Commands];
    /// A person's decision to go on with one copy of a replicated volume, as `EPOCH/NODE`.
    USE_COPY = "skep.io/use-copy", Annotation, &["PersistentVolume"], Text, Author, [Servers];
    /// The volume whose data it starts with.
    COPY_OF = "skep.io/copy-of", Annotation, &["PersistentVolume"], Name, Author, [Servers, Nodes];
    /// The volume gets its data by an upload, as from `skep volume restore`.
    FROM_BACKUP = "skep.io/from-backup", Annotation, &["PersistentVolumeClaim", "PersistentVolume"], Flag, Author, [Servers, Nodes, Commands];
    /// `skep volume move` is copying its former volume, which had this `CLASS/SIZE`.
    MOVING_FROM = "skep.io/moving-from", Annotation, CLAIM, Text, Author, [Servers, Commands];
    /// The volume that it has given up. Only with this may `volumeName` change.
    ABANDONED_VOLUME = "skep.io/abandoned-volume", Annotation, CLAIM, Name, Author, [Servers, Commands];
    /// An empty volume is filled with what the image has at the mount path.
    COPY_FROM_IMAGE = "skep.io/copy-from-image", Annotation, CLAIM, Flag, Author, [Nodes];
    /// The unique name of the volume, if skep manages the attachment.
    ATTACHED_VOLUME = "skep.io/volume", Annotation, &["VolumeAttachment"], Name, Skep, [Servers];
    /// A new value asks for a backup now.
    BACKUP_REQUEST = "backup.skep.io/request", Annotation, &["BackupSchedule"], Text, Author, [Servers];
    /// Lets the schedule go on after a backup that it has not made: that backup's name, or the value of its request.
    BACKUP_FOLLOWS = "backup.skep.io/follows", Annotation, &["BackupSchedule"], Text, Author, [Servers];
    /// A new value ends the backup that is under way.
    BACKUP_CANCEL = "backup.skep.io/cancel", Annotation, &["BackupSchedule"], Text, Author, [Servers];
    /// The revision of its pods below the partition in a backup. It counts until the restored object has a status.
    BACKUP_REVISION = "backup.skep.io/current-revision", Annotation, &["StatefulSet"], Name, Skep, [Servers];
    /// Its load balancer's addresses in a backup, which a pool prefers while they are free.
    BACKUP_ADDRESSES = "backup.skep.io/addresses", Annotation, &["Service"], List, Skep, [Servers];
    /// A command for `sh`, run in the pod before one of its volumes is copied.
    BACKUP_BEFORE = "backup.skep.io/before", Annotation, POD, Text, Author, [Servers];
    /// A command for `sh`, run after the copy, also if that has failed.
    BACKUP_AFTER = "backup.skep.io/after", Annotation, POD, Text, Author, [Servers];
    /// The container of these two commands.
    BACKUP_CONTAINER = "backup.skep.io/container", Annotation, POD, Name, Author, [Servers];
    /// A restore has yet to give it back its owners.
    LACKS_OWNERS = "backup.skep.io/lacks-owners", Annotation, ANY, Flag, Author, [Servers, Commands];

    // Applications
    /// The user whose content a release's record has, with the servers' seal. A client may only state that the content is not its own.
    AUTHOR = "skep.io/author", Annotation, &["Secret", "Application"], Json, Computed, [Servers];
    /// A new value has the source polled now.
    CHECK = "skep.io/check", Annotation, &["Application"], Text, Author, [Servers];
    /// A new value has the source's revision installed now, regardless of the window and of earlier attempts.
    SYNC = "skep.io/sync", Annotation, &["Application"], Text, Author, [Servers];
    /// The pulled release that has yet to prune.
    PRUNE_PENDING = "skep.io/prune-pending", Annotation, &["Application"], Number, Author, [Servers, Commands];
    /// How far the waves and hooks of an unfinished release have got.
    SYNC_PROGRESS = "skep.io/sync-progress", Annotation, &["Application"], Json, Author, [Commands];
    /// The application that has dropped it, as `NAMESPACE/NAME`.
    DROPPED_BY = "skep.io/dropped-by", Annotation, &["Application"], Name, Parent, [Servers, Commands];
    /// `--share-paths`, for pulls and rollbacks.
    SHARE_PATHS = "skep.io/share-paths", Annotation, &["Application"], Flag, Author, [Commands];
    /// The BackupSchedule that makes a backup before each of its releases.
    BACKUP_BEFORE_RELEASE = "skep.io/backup-before-release", Annotation, &["Application"], Name, Author, [Commands];
    /// For the number of a release, the schedule and the backup that have its last data.
    RELEASE_BACKUPS = "skep.io/release-backups", Annotation, &["Application"], Json, Author, [Commands];
    /// What a site's reports contain besides its release and health: `findings`, `state` or `logs`, each with those before it.
    SHARE = "skep.io/share", Annotation, &["Application"], Text, Author, [Servers, Commands];
    /// The requests that a site takes from its channel: `logs`, `support-bundle`, `restart` and `backup`.
    ACCEPT = "skep.io/accept", Annotation, &["Application"], List, Author, [Commands];
    /// The kind of Flux that it was converted from.
    CONVERTED_FROM = "skep.io/converted-from", Label, &["Application"], Text, Author, [Commands];
    /// Further images that a bundle takes along for it.
    IMAGES = "skep.io/images", Annotation, ANY, List, Author, [Commands];
    /// The run and the wave of a hook.
    HOOK_RUN = "skep.io/hook-run", Annotation, &["Job", "Pod"], Text, Author, [Commands];
    /// On Helm's record of a revision, the bundle that has installed it, as `FINGERPRINT-REVISION`.
    BUNDLE = "skep.io/bundle", Label, &["Secret"], Text, Author, [Commands];

    // Stacks
    /// The stack that it belongs to.
    STACK = "skep.io/stack", Label, ANY, Name, Author, [Servers, Nodes, Commands];
    /// The Compose service that it belongs to.
    SERVICE = "skep.io/service", Label, ANY, Name, Author, [Servers, Nodes, Commands];
    /// It is from `skep stack run`; the random end of its name.
    ONE_OFF = "skep.io/one-off", Label, POD, Text, Author, [Commands];
    /// It is on this network. Networks separate applications, not users.
    NETWORK_LABEL = "network.skep.io/", Label, POD, Flag, Author, [Nodes];
    /// The Service for this alias selects it.
    NAME_LABEL = "name.skep.io/", Label, POD, Flag, Author, [Servers];
    /// Its names in the Compose file, which the cluster's DNS answers in Docker's forms.
    COMPOSE_NAME = "skep.io/compose-name", Annotation, &["Service"], List, Privileged, [Nodes];
    /// The networks on which other stacks find it by its Compose names.
    NETWORKS = "skep.io/networks", Annotation, &["Service"], List, Privileged, [Nodes];
    /// Its ports are open at 127.0.0.1 of the nodes too, as those that Docker publishes.
    LOCALHOST = "skep.io/localhost", Annotation, &["Service"], Flag, Privileged, [Nodes];
    /// The Service of its namespace whose cluster IP the pods of stacks get for its names.
    STABLE_ADDRESS = "skep.io/stable-address", Annotation, &["Service"], Name, Author, [Nodes];
    /// Its cluster IP leads to all ports of its endpoints.
    ALL_PORTS = "skep.io/all-ports", Annotation, &["Service"], Text, Author, [Nodes];
    /// Its settings of Docker's networks.
    NETWORK_OPTIONS = "skep.io/network-options", Annotation, POD, Json, Privileged, [Nodes];
    /// A hash of its second networks, whose change replaces it.
    NETWORKS_HASH = "skep.io/networks-hash", Annotation, POD, Text, Author, [Servers];
    /// The settings of Docker that a pod has no fields for, by container.
    CONTAINER_OPTIONS = "skep.io/container-options", Annotation, POD, Json, Privileged, [Servers, Nodes];
    /// The image that each container's tag meant at its deployment. New pods get their workload's, unless the template has its own.
    IMAGE_PINS = "skep.io/image-pins", Annotation, &["Pod", "Deployment", "StatefulSet", "DaemonSet", "Job"], Json, Author, [Servers, Nodes, Commands];
    /// The volumes, paths and addresses that keep it on its node.
    STAYS_WITH = "skep.io/stays-with", Annotation, POD, List, Author, [Servers, Commands];
    /// A hash of the small read-only files that it mounts from the project's machine.
    MOUNTED_FILES = "skep.io/mounted-files", Annotation, POD, Text, Author, [Commands];
    /// The image's `VOLUME` whose data it holds. New pods of its service mount it there.
    MOUNT_PATH = "skep.io/mount-path", Annotation, CLAIM, Path, Author, [Servers, Commands];
    /// The volume's name in the engine; only the class's value counts. A volume that exists is used, and never erased.
    DOCKER_VOLUME = "skep.io/docker-volume", Annotation, &["StorageClass", "PersistentVolumeClaim"], Name, Author, [Servers, Commands];
    /// It has no data unless a pod mounts it, and only marks the node of a stack's services.
    HOME = "skep.io/home", Annotation, CLAIM, Flag, Author, [Servers, Commands];
    /// The name that the Compose file gives the volume.
    COMPOSE_VOLUME = "skep.io/compose-volume", Annotation, CLAIM, Name, Author, [Commands];
    /// The project's directory that the stack mounts, as `NODE:PATH`.
    PROJECT_FOLDER = "skep.io/project-folder", Annotation, &["Namespace"], Path, Skep, [Servers, Commands];
    /// The steps by which `--hand-back` returns the stack to Compose or Swarm.
    ADOPTED = "skep.io/adopted", Annotation, &["Namespace"], Json, Skep, [Commands];
    /// The hash of a template whose pod has run to its end. Also the scheduling gate of that pod's successors.
    COMPLETED = "skep.io/completed", Annotation, &["ReplicaSet", "StatefulSet"], Text, Author, [Servers];
    /// It stands for a service that is never restarted, and that may run for ever.
    RUNS_ONCE = "skep.io/runs-once", Annotation, &["Job"], Flag, Author, [Servers, Commands];
    /// A hash of its spec. Jobs are immutable, so one with another hash is replaced.
    SPEC_HASH = "skep.io/spec-hash", Annotation, &["Job"], Text, Author, [Commands];
    /// It is stopped, and had this many replicas. A stopped DaemonSet selects nodes by this key, which none has.
    STOPPED = "skep.io/stopped", Annotation, ROLLED, Number, Author, [Servers, Commands];
    /// The service's `container_name`, which rules out a second replica.
    CONTAINER_NAME = "skep.io/container-name", Annotation, ROLLED, Name, Author, [Commands];
    /// The service's `entrypoint` is empty, so the container's `command` is the service's.
    NO_ENTRYPOINT = "skep.io/no-entrypoint", Annotation, ROLLED, Flag, Author, [Commands];
    /// How its pods have ended.
    ENDED = "skep.io/Ended", Condition, ROLLED, Text, Status, [Commands];
    /// The paths at which its containers have Docker volumes for their images' `VOLUME`s.
    IMAGE_VOLUMES = "skep.io/ImageVolumes", Condition, POD, Json, Status, [Servers];
    /// The paths that all nodes share, such as those of a network file system.
    SHARED_PATHS = "skep.io/shared-paths", ComposeLabel, NONE, List, Author, [Commands];
    /// `NAME` or `NAME:PORT`: the built-in proxy serves the service under this host name, over HTTPS.
    HOST_NAME = "skep.io/host", ComposeLabel, NONE, Text, Author, [Commands];
    /// The ClusterIssuer of that host name's certificate; by default the cluster's own CA.
    HOST_ISSUER = "skep.io/issuer", ComposeLabel, NONE, Name, Author, [Commands];
    /// `true` puts the stack on the engine's networks, and `false` keeps the service off them.
    ENGINE_NETWORKS = "skep.io/engine-networks", ComposeLabel, NONE, Flag, Author, [Commands];

    // Images
    /// The deployment of a stack has built it.
    BUILT = "skep.io/built", ImageLabel, NONE, Flag, Author, [Commands];
    /// On a layer with a program of skep: `amd64` or `arm64`.
    ARCHITECTURE = "skep.io/architecture", ImageLabel, NONE, Text, Author, [Servers, Nodes, Commands];

    // The engine
    /// The cluster's id.
    ENGINE_CLUSTER = "skep.io/cluster", EngineLabel, NONE, Text, Agent, [Nodes];
    /// The node's name.
    ENGINE_NODE = "skep.io/node", EngineLabel, NONE, Name, Agent, [Nodes];
    /// The pod's uid.
    ENGINE_POD_UID = "skep.io/pod-uid", EngineLabel, NONE, Text, Agent, [Nodes];
    /// The pod's name.
    ENGINE_POD_NAME = "skep.io/pod-name", EngineLabel, NONE, Name, Agent, [Nodes];
    /// The pod's namespace.
    ENGINE_POD_NAMESPACE = "skep.io/pod-namespace", EngineLabel, NONE, Name, Agent, [Nodes, Commands];
    /// The pod's address; absent on the node's network.
    ENGINE_POD_ADDRESS = "skep.io/pod-address", EngineLabel, NONE, Text, Agent, [Nodes];
    /// The seconds that the pod's containers have to end.
    ENGINE_GRACE_SECONDS = "skep.io/termination-grace-seconds", EngineLabel, NONE, Number, Agent, [Nodes];
    /// The container's name within the pod; empty for a holder.
    ENGINE_CONTAINER_NAME = "skep.io/container-name", EngineLabel, NONE, Name, Agent, [Nodes];
    /// `init`, `app`, `holder` or `ephemeral`.
    ENGINE_CONTAINER_KIND = "skep.io/container-kind", EngineLabel, NONE, Text, Agent, [Nodes];
    /// How often the container was started before.
    ENGINE_ATTEMPT = "skep.io/attempt", EngineLabel, NONE, Number, Agent, [Nodes];
    /// The consecutive crashes before this run, so that the backoff survives a restart of the agent.
    ENGINE_CRASHES = "skep.io/crashes", EngineLabel, NONE, Number, Agent, [Nodes];
    /// The sandbox in which the run was started.
    ENGINE_SANDBOX = "skep.io/sandbox", EngineLabel, NONE, Text, Agent, [Nodes];
    /// How often all of the pod's containers were restarted together; absent if never.
    ENGINE_ROUND = "skep.io/round", EngineLabel, NONE, Number, Agent, [Nodes];
    /// A hash of the container's spec.
    ENGINE_SPEC_HASH = "skep.io/spec-hash", EngineLabel, NONE, Text, Agent, [Nodes];
    /// The image as the pod states it; the engine may know it by another name.
    ENGINE_IMAGE = "skep.io/image", EngineLabel, NONE, Name, Agent, [Nodes];
    /// The requests and limits that the run was created with.
    ENGINE_RESOURCES = "skep.io/resources", EngineLabel, NONE, Json, Agent, [Nodes];
    /// The pod's devices and CPUs, by container and resource; absent if it has none.
    ENGINE_DEVICES = "skep.io/devices", EngineLabel, NONE, Json, Agent, [Nodes];
    /// The instances of the device files that the run was created with.
    ENGINE_DEVICE_FILES = "skep.io/device-files", EngineLabel, NONE, Text, Agent, [Nodes];
    /// The CPUs that the container was made for; absent if it may run on any.
    ENGINE_CPUS = "skep.io/cpus", EngineLabel, NONE, List, Agent, [Nodes];
    /// The health check that gives the container's probes; absent if the pod states them.
    ENGINE_HEALTH_CHECK = "skep.io/health-check", EngineLabel, NONE, Json, Agent, [Nodes];
    /// The paths of the image's volumes that outlast the container.
    ENGINE_IMAGE_VOLUMES = "skep.io/image-volumes", EngineLabel, NONE, Json, Agent, [Nodes];
    /// The shim that it shares, as `NUMBER/UID` with the workload's uid; absent with a shim of its own.
    ENGINE_SHIM = "skep.io/shim", EngineLabel, NONE, Text, Agent, [Nodes];
    /// The agent connects it to the pod network, although it is on networks of the engine.
    ENGINE_BESIDE_POD_NETWORK = "skep.io/engine-networks", EngineLabel, NONE, Flag, Agent, [Nodes];
    /// On a network: the data directory of the agent that made it.
    ENGINE_DATA_DIR = "skep.io/data-dir", EngineLabel, NONE, Path, Agent, [Nodes];
    /// On a volume: its owner. The engine never changes the labels of a volume that exists.
    ENGINE_VOLUME = "skep.io/volume", EngineLabel, NONE, Text, Agent, [Nodes];
}
