//! [`Code`]: the kinds of findings. A released name never changes, as scripts and silences use it.

use std::{fmt, time::Duration};

use serde::{Deserialize, Serialize};

/// How urgent a finding is. Either makes the verdict not OK.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// Users or data suffer now, or with the next failure.
    Critical,
    /// It can wait for the morning.
    #[default]
    #[serde(other)]
    Warning,
}

impl fmt::Display for Severity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Critical => "critical",
            Self::Warning => "warning",
        })
    }
}

macro_rules! codes {
    ($($code:ident: $severity:ident, $meaning:literal, $remedy:literal;)*) => {
        /// The kind of a finding. Causes come before their effects.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Code {
            $(#[doc = $meaning] $code,)*
        }

        impl Code {
            /// In their order.
            pub const ALL: &[Self] = &[$(Self::$code,)*];
        }

        /// Name, severity, meaning and remedy, in the order of the variants.
        const TABLE: &[(&str, Severity, &str, &str)] = &[$((stringify!($code), Severity::$severity, $meaning, $remedy),)*];
    };
}

impl Code {
    /// The code with this name, in any case.
    pub fn parse(name: &str) -> Option<Self> {
        let mut all = Self::ALL.iter().copied();
        all.find(|code| code.name().eq_ignore_ascii_case(name))
    }

    /// Such as `NodeNotReady`.
    pub fn name(self) -> &'static str {
        TABLE[self as usize].0
    }

    /// The same for all its findings.
    pub fn severity(self) -> Severity {
        TABLE[self as usize].1
    }

    /// Its meaning and its usual remedy, for the manual.
    pub fn entry(self) -> (&'static str, &'static str) {
        let (_, _, meaning, remedy) = TABLE[self as usize];
        (meaning, remedy)
    }

    /// The minimum age of a finding before receivers are notified.
    pub fn hold(self) -> Duration {
        match self {
            // The machine has missed several checks already.
            Self::DiskFailing
            | Self::DataMisplaced
            | Self::NodeCopied
            | Self::StateOutdated
            | Self::EngineFailing
            | Self::ShimFailing
            | Self::DnsFailing
            | Self::ProxyFailing
            | Self::RoutesFailing
            | Self::PathMtuTooSmall
            | Self::NameServersFailing => Duration::from_secs(10),
            // A rollout, a reboot or a move causes these, and they pass by themselves.
            Self::NodeShutDown
            | Self::BackupMissing
            | Self::ClaimFailing
            | Self::NotServed
            | Self::ProgramAbsent
            | Self::WorkloadDegraded
            | Self::WorkloadStarting
            | Self::ContainerCrashing
            | Self::ApplicationFailing
            | Self::SiteDegraded => Duration::from_mins(5),
            _ => Duration::from_secs(25),
        }
    }

    /// True for the faults of a machine that explain later findings on that machine.
    pub(crate) fn is_cause(self) -> bool {
        (Self::DiskFailing..=Self::PathMtuTooSmall).contains(&self)
    }
}

codes! {
    ClockUnset: Warning,
        "A server's clock is before 2026, so it counts on from the last time that it knew.",
        "Set the clock, or give the machine a time server.";
    ClockSkew: Warning,
        "A machine's clock differs from most others by more than 2 minutes. Certificates and schedules depend on it.",
        "Set the clock of the machine that is wrong.";
    DiskFailing: Critical,
        "A disk of a machine is full, has no inodes, is read-only or does not answer.",
        "Free space, or look for errors in `dmesg`. Back up a read-only disk now.";
    DataMisplaced: Critical,
        "A path with data does not lead to the disk that has it: that is not mounted, or another one is. New pods and backups wait.",
        "Mount the disk. To go on with what is there, run `skep agent accept PATH` on that machine, and restart the path's pods.";
    NodeCopied: Critical,
        "A machine has gone back to an older image of a node's disk, or is a clone. It is refused: containers that run keep running, and no others start.",
        "If it is the original, run `skep node accept NAME`. If it is a new one, run `skep reset` there, and join under another name.";
    StateOutdated: Critical,
        "The servers have gone back to an older disk image. A node that knows a later state is refused, and keeps its pods as they are.",
        "Restore a later snapshot, or go on with this state: `skep node accept --all`.";
    LogRefusesWrites: Critical,
        "A server cannot add to its log. While it leads, nothing can be changed, and pods' states are out of date.",
        "Free space on the disk with its data directory.";
    NoQuorum: Critical,
        "The answering server reaches no leader that has a majority. Pods go on, but nothing can be changed.",
        "Start or connect the other servers.";
    ServerUnreachable: Critical,
        "The leader gets no answer from a server; without a quorum, the answering server gets none.",
        "Start it, or remove it if it is lost. If it runs, mend the cause that is listed above it.";
    ServerStalled: Critical,
        "A server answers, but does not store new entries. It does not help the quorum.",
        "Check its disk and its log.";
    MachineCertificateExpired: Critical,
        "The certificate of a node or a server has expired.",
        "Check the clocks.";
    NodeShutDown: Warning,
        "A node has been shut down in order.",
        "Boot it.";
    EngineFailing: Critical,
        "Docker or containerd does not answer on a node. No container starts or stops there.",
        "Restart the one that hangs.";
    ShimFailing: Critical,
        "A shim does not answer. Its containers cannot stop or restart.",
        "Kill it: its pods start again.";
    NodeSilent: Critical,
        "No server has had evidence from a node for 30 s, whatever its condition says.",
        "Ask the node itself, with `skep agent status`. Start or connect it, or remove it if it is lost.";
    NodeNotReady: Critical,
        "A node is heard, and reports that it cannot run pods.",
        "Its condition `Ready` has the reason.";
    NodePressure: Critical,
        "A node is short of disk space, inodes, memory or process ids.",
        "Free some.";
    DnsFailing: Critical,
        "`skep netd`, which resolves the names of a node's pods, does not answer.",
        "The agent replaces it. If that lasts, read the agent's log.";
    ProxyFailing: Critical,
        "A node's proxy for Ingresses and Gateways does not answer.",
        "The agent replaces it. If that lasts, read the agent's log.";
    RoutesFailing: Critical,
        "A node cannot keep the routes and rules of its pods in the kernel.",
        "Check its uplink, and programs that change its firewall.";
    PeerUnreachable: Critical,
        "Packets between two ready nodes get lost.",
        "Check the cables, switches and firewalls between them.";
    PathMtuTooSmall: Critical,
        "Small packets pass between two nodes, and those of full size do not. Large answers hang.",
        "Raise the MTU of the path, or lower that of the nodes' interfaces.";
    NameServersFailing: Warning,
        "Pods ask for names outside the cluster, and name servers that have answered before no longer do.",
        "Check those servers, and the way to them. On a site that is offline on purpose, silence it.";
    TaskFailing: Warning,
        "A loop within a server or an agent, the poll of an application, a CSI driver or a device plug-in has hung. Also a part that this release does not know.",
        "Delete the pod of the driver or plug-in, or restart skep on that machine.";
    ControllerIncident: Critical,
        "A controller has crashed or hung on an object, and has set it aside.",
        "Change or delete that object.";
    NodeUninitialized: Warning,
        "A node takes no pods until a cloud controller manager has initialized it.",
        "Install the manager, or start the node without `--cloud-provider`.";
    DevicesLost: Warning,
        "A node has unhealthy devices, or fewer than its pods use.",
        "Check the hardware and its plug-in.";
    LimitNotEnforced: Warning,
        "A pod states a limit that its node's kernel does not enforce.",
        "The finding names the kernel's setting.";
    PolicyNotEnforced: Warning,
        "A node is too old for a ClusterNetworkPolicy.",
        "Upgrade or drain it.";
    DiskFilling: Warning,
        "A node's disk, or a volume with an enforced size, is 85% full and has less than 20 GiB free.",
        "Free space, or enlarge the volume.";
    WebhookFailing: Critical,
        "An admission webhook has no ready pod, or its last call has failed and it still does not answer.",
        "Repair it, or delete its configuration.";
    ApiServiceUnavailable: Warning,
        "An extension of the API does not answer.",
        "Repair it, or delete its APIService.";
    ProgramAbsent: Warning,
        "A program that has taken over from skep, such as cert-manager, has no ready pod. Nobody does its work meanwhile.",
        "Repair it, or uninstall it: skep then takes over.";
    BackupDamaged: Critical,
        "A check has found a repository damaged.",
        "Repair it, or use a new one.";
    BackupFailing: Warning,
        "A schedule's last backup has failed or is stalled, or its server does not exist.",
        "Mend the cause, then run `skep backup now`.";
    BackupMissing: Warning,
        "A schedule has no good backup.",
        "Wait for the first one, or request it.";
    BackupOverdue: Warning,
        "A backup is an hour overdue, or the last one is dated in the future.",
        "Check the schedule's server and its clock.";
    ClaimLost: Critical,
        "A claim's volume is gone, or is on a node that is lost or shut down.",
        "Bring the node back, or restore a backup.";
    ClaimFailing: Warning,
        "A claim is down to one of two copies, cannot be bound or resized, waits for its data, or was deleted while in use.",
        "The finding says which.";
    CertificateExpired: Critical,
        "The certificate of a Certificate has expired.",
        "See why it is not renewed.";
    CertificateNotRenewed: Warning,
        "A Certificate cannot be issued or renewed, or its renewal is an hour overdue.",
        "Check its issuer.";
    CertificateUnusable: Warning,
        "A certificate of your own expires soon or has expired, is for another host, or does not match its key.",
        "Replace its Secret.";
    SecretStale: Warning,
        "An ExternalSecret or a SealedSecret cannot fill its Secret.",
        "Its condition has the reason.";
    NotServed: Warning,
        "A Service, Ingress, Gateway, second interface or the cluster's DNS configuration is not served as it is written. Also an object that nobody serves, and an add-on that cannot work here.",
        "The finding says why.";
    RouteBroken: Critical,
        "An Ingress or a route lacks its Service, port, pods or Gateway, or is not accepted.",
        "Correct it, or create what it names.";
    AddressMissing: Critical,
        "A load balancer has no address.",
        "Add an address to its pool.";
    AddressOutsideNetwork: Warning,
        "An announced address is outside the nodes' network. Only the command finds this, from its machine's routes.",
        "Change the AddressPool.";
    PodDeviceFailing: Critical,
        "A device of a running pod is unplugged or unhealthy.",
        "Check the hardware and its plug-in.";
    PodInterfaceLost: Critical,
        "A ready pod has lost a second interface, its carrier or its lease.",
        "Check that network.";
    WorkloadDown: Critical,
        "A Deployment, StatefulSet or DaemonSet has no available pod. While it starts, only if a pod keeps crashing, or cannot get its image or a second interface.",
        "Describe the pod that the finding names.";
    WorkloadDegraded: Warning,
        "Such a workload has too few available pods, or its rollout has failed.",
        "Describe the pod that the finding names.";
    WorkloadStarting: Warning,
        "Such a workload lacks pods, and is less than 5 minutes old, or is a Deployment whose rollout has advanced within that time. This ends once a pod that was ready fails.",
        "Wait.";
    PodNotReady: Critical,
        "Any other pod keeps failing, is not ready 3 minutes after its creation, or has run unready for 20 s since it was ready.",
        "Describe the pod.";
    PodNotStopping: Warning,
        "A deleted pod still runs 5 minutes after its grace period, on a ready node.",
        "Check that node's engine.";
    NamespaceNotDeleted: Warning,
        "A namespace is still there 15 minutes after its deletion.",
        "Describe it: its conditions name the objects, finalizers or extension servers that hold it.";
    ContainerCrashing: Warning,
        "A container has crashed, and has three or more restarts. This ends once it has run twice as long as last time, or 10 minutes.",
        "Read its previous log.";
    CronJobFailing: Warning,
        "A CronJob's latest Job has failed.",
        "Describe that Job.";
    CronJobOverdue: Warning,
        "A CronJob has not started a Job 5 minutes after its time, or for a day while an earlier Job runs.",
        "Describe it.";
    ApplicationFailing: Warning,
        "An application has failed or drifted, or its source is unreadable.",
        "`skep app status` has the details.";
    ExportLosingData: Warning,
        "A TelemetryExport drops data, or its receiver refuses it.",
        "Describe it.";
    ChannelUnreadable: Warning,
        "The directory of a --dashboard-channel cannot be read, so nothing is known of its sites.",
        "Mount it, or correct the flag.";
    RolloutHalted: Warning,
        "The rollout of a channel's last release is halted.",
        "Publish a corrected bundle, or run `skep fleet resume` or `skep fleet withdraw`.";
    SiteFailing: Critical,
        "The release has failed at a site of a channel, or the site reports a critical finding.",
        "`skep fleet status --channel DIR --site NAME` has the cause.";
    SiteOverdue: Warning,
        "A site of a channel has not reported in time.",
        "Check its power and link, or collect its stick. For a site that is often off, run `skep fleet site --overdue`.";
    SiteDegraded: Warning,
        "A site of a channel reports another finding or drift, or two clusters report under its name.",
        "`skep fleet status --channel DIR --site NAME` has the details.";
    ReceiverFailing: Warning,
        "A receiver of findings is set up wrongly, or three deliveries in a row have failed.",
        "`skep status notify NAME` sends a test.";
}
