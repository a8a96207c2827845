//! Arguments that describe this machine as a node, for `skep agent` and `skep up`.

#[cfg(test)]
mod tests;
mod values;

use std::{
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use clap::Args;
use skep_agent::{
    AgentConfig, CpuManager, DeviceDeclaration, DomainServers, EvictionConfig, GpuConfig, ImageGcThresholds,
    IngressConfig, NodeIp, PodNetwork, SoftThreshold,
};
use skep_api::{
    Quantity, ResourceList, Taint, TaintEffect, duration, node_label,
    well_known::{CLOUD_UNINITIALIZED, POOL, ZONE},
};
use skep_cli::parse_taint;

use self::values::{Connector, CpuList, CpuPolicy, Periods, Thresholds};

/// The most GPUs that can be declared, and the most containers that can share one.
const GPUS_MAX: u32 = 64;

/// This program, also after its file was replaced.
const CHECKPOINT_CHECK: [&str; 3] = ["/proc/self/exe", "agent", "check-checkpoint"];

const NODE: &str = "The node";
const DEVICES: &str = "Devices and CPUs";
const PRESSURE: &str = "When the node runs short";

/// Describes this machine as a node.
#[derive(Args, Clone, Debug)]
pub(crate) struct NodeArgs {
    /// Name of the node [default: its previous name, at first the host name]
    #[arg(long, value_name = "NAME")]
    pub(crate) node_name: Option<String>,
    /// Accept a new container engine although pods ran on another one before: the code is printed in the log
    #[arg(long, value_name = "CODE")]
    accept_engine: Option<String>,
    /// Address at which other nodes reach this one [default: the source address of its connection to the server; with a
    /// local server, that of the default route]
    #[arg(long, value_name = "IP", value_parser = values::node_ip, help_heading = NODE)]
    node_ip: Option<IpAddr>,
    /// Take the node's address from this interface, also when it changes
    #[arg(long, value_name = "NAME", value_parser = values::interface, conflicts_with = "node_ip", help_heading = NODE)]
    node_interface: Option<String>,
    /// Label of the node, KEY=VALUE; can be repeated
    #[arg(long = "label", value_name = "LABEL", value_parser = values::label, value_delimiter = ',', help_heading = NODE)]
    labels: Vec<(String, String)>,
    /// Taint of the node at registration, KEY[=VALUE]:EFFECT; can be repeated
    #[arg(long = "taint", value_name = "TAINT", value_parser = parse_taint, value_delimiter = ',', help_heading = NODE)]
    taints: Vec<Taint>,
    /// Node pool: the label skep.io/pool
    #[arg(long, value_name = "NAME", value_parser = values::value, help_heading = NODE)]
    pool: Option<String>,
    /// Zone: the label topology.kubernetes.io/zone
    #[arg(long, value_name = "NAME", value_parser = values::value, help_heading = NODE)]
    zone: Option<String>,
    /// Machine type: the label node.kubernetes.io/instance-type [default: as reported by the firmware]
    #[arg(long, value_name = "NAME", value_parser = values::value, help_heading = NODE)]
    instance_type: Option<String>,
    /// Maximum number of pods
    #[arg(long, value_name = "NUMBER", default_value_t = 110, help_heading = NODE)]
    max_pods: u32,
    /// Time between readings of resource usage, from 1s to 1m
    #[arg(long, value_name = "DURATION", default_value = "10s", value_parser = values::metrics_interval, help_heading = NODE)]
    metrics_interval: Duration,
    /// Serve this node's /metrics here, over HTTP and without authentication
    #[arg(long, value_name = "IP:PORT", help_heading = NODE)]
    metrics_listen: Option<SocketAddr>,
    /// Port on 127.0.0.1 for `docker push` and `docker pull`; 0 for none. Pods do not need it
    #[arg(long, value_name = "PORT", default_value_t = 7450, help_heading = NODE)]
    registry_port: u16,
    /// Directory whose pods/ and containers/ get links to the logs of containers, for log shippers; none for no links
    #[arg(long, value_name = "DIR", default_value = "/var/log", value_parser = values::directory_or_none, help_heading = NODE)]
    pod_log_dir: String,
    /// Directory that the manifests of CSI drivers and device plug-ins take for the kubelet's; none for neither. Untouched until a pod mounts it
    #[arg(long, value_name = "DIR", default_value = "/var/lib/kubelet", value_parser = values::directory_or_none, help_heading = NODE)]
    kubelet_dir: String,
    /// Start pods also on volumes that a CSI driver provides as plain directories, as a kubelet does
    #[arg(long, help_heading = NODE)]
    no_csi_mount_check: bool,
    /// Take no ordinary pods until a cloud controller manager has initialized this node
    #[arg(long, value_name = "external", value_parser = ["external"], help_heading = NODE)]
    cloud_provider: Option<String>,
    /// Id of this machine for a cloud controller manager or the node autoscaler's externalgrpc provider, if its name is not enough
    #[arg(long, value_name = "ID", help_heading = NODE)]
    provider_id: Option<String>,
    /// Let a Wake-on-LAN pool power this machine off when it is idle, with a shell command such as 'systemctl poweroff'
    #[arg(long, value_name = "COMMAND", help_heading = NODE)]
    power_off_command: Option<String>,
    /// Time to stop all pods and release their volumes when the machine goes down, up to 1h; 0 leaves the containers to Docker
    #[arg(long, value_name = "DURATION", default_value = "90s", value_parser = crate::shutdown::parse_grace_period, help_heading = NODE)]
    shutdown_grace_period: Duration,
    /// Give each new container a shim process of its own, for about 4 MiB each
    #[arg(long, help_heading = NODE)]
    no_shared_shims: bool,
    /// Run pods with the engine's default runtime, even if the engine has crun
    #[arg(long, help_heading = NODE)]
    no_crun: bool,
    #[command(flatten)]
    isolation: super::isolation::IsolationArgs,
    /// Who connects pods
    #[arg(long, value_name = "WHO", value_enum, default_value_t = Connector::Skep, help_heading = NODE)]
    pod_network: Connector,
    /// With --pod-network skep: the largest packet of pods, for a path between nodes that drops larger ones [default: the MTU of
    /// the node's interface, less the tunnel's headers]
    #[arg(long, value_name = "BYTES", value_parser = clap::value_parser!(u32).range(576..=65535), help_heading = NODE)]
    pod_mtu: Option<u32>,
    /// Name servers that pods query for a domain and all names below it, such as corp.example=10.0.0.1,10.0.0.2; may be given several times
    /// [default: those of the machine]
    #[arg(long, value_name = "DOMAIN=ADDRESSES", help_heading = NODE)]
    domain_servers: Vec<DomainServers>,
    /// With --pod-network skep: the address at which this node serves Ingresses over HTTP
    #[arg(long, value_name = "ADDRESS", default_value = "0.0.0.0:80", help_heading = NODE)]
    ingress_http: SocketAddr,
    /// The same for HTTPS
    #[arg(long, value_name = "ADDRESS", default_value = "0.0.0.0:443", help_heading = NODE)]
    ingress_https: SocketAddr,
    /// Serve no Ingresses on this node
    #[arg(long, conflicts_with_all = ["ingress_http", "ingress_https"], help_heading = NODE)]
    no_ingress: bool,
    /// Resources reserved for the system, such as cpu=500m,memory=1Gi,ephemeral-storage=5Gi
    #[arg(long, value_name = "AMOUNTS", value_parser = values::amount, value_delimiter = ',', help_heading = NODE)]
    system_reserved: Vec<(String, Quantity)>,
    /// Devices that pods can request: NAME=PATH[,PATH...], or NAME=COUNT for things without a file; PATH*COUNT lets COUNT
    /// containers share a device
    #[arg(long = "device", value_name = "DEVICES", help_heading = DEVICES)]
    devices: Vec<DeviceDeclaration>,
    /// GPUs that pods can request as nvidia.com/gpu, by id or index [default: detected]
    #[arg(long = "gpu", value_name = "ID", value_delimiter = ',', value_parser = values::gpu, help_heading = DEVICES)]
    gpu_ids: Vec<String>,
    /// Number of GPUs, from index 0 on; 0 disables detection
    #[arg(long, value_name = "NUMBER", conflicts_with = "gpu_ids", value_parser = clap::value_parser!(u32).range(..=i64::from(GPUS_MAX)), help_heading = DEVICES)]
    gpus: Option<u32>,
    /// Number of containers that share a GPU (time slicing)
    #[arg(long, value_name = "NUMBER", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=i64::from(GPUS_MAX)), help_heading = DEVICES)]
    gpu_shares: u32,
    /// Exclusive CPUs for containers that request whole CPUs in Guaranteed pods
    #[arg(long, value_name = "POLICY", value_enum, default_value_t = CpuPolicy::None, help_heading = DEVICES)]
    cpu_manager: CpuPolicy,
    /// CPUs reserved for the system, such as 0-1; containers without exclusive CPUs can still use them
    #[arg(long, value_name = "CPUS", help_heading = DEVICES)]
    reserved_cpus: Option<CpuList>,
    /// Hard eviction thresholds, such as memory.available<100Mi,nodefs.available<10%; none disables them. They replace all defaults
    /// [default: memory.available<100Mi, 10% of nodefs.available and imagefs.available, 5% of nodefs.inodesFree,
    /// imagefs.inodesFree and pid.available]
    #[arg(long, value_name = "THRESHOLDS", help_heading = PRESSURE)]
    eviction_hard: Option<Thresholds>,
    /// Soft eviction thresholds, which need --eviction-soft-grace-period
    #[arg(long, value_name = "THRESHOLDS", requires = "eviction_soft_grace_period", help_heading = PRESSURE)]
    eviction_soft: Option<Thresholds>,
    /// How long soft thresholds may be crossed before pods are evicted, such as memory.available=90s
    #[arg(long, value_name = "PERIODS", requires = "eviction_soft", help_heading = PRESSURE)]
    eviction_soft_grace_period: Option<Periods>,
    /// Longest termination grace period in seconds for evictions by a soft threshold
    #[arg(long, value_name = "SECONDS", default_value_t = 30, help_heading = PRESSURE)]
    eviction_max_pod_grace_period: u32,
    /// How long a pressure condition lasts at least
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = duration::parse, help_heading = PRESSURE)]
    eviction_pressure_transition_period: Duration,
    /// Disk usage in percent above which unused images are removed
    #[arg(long, value_name = "PERCENT", default_value_t = 85, value_parser = clap::value_parser!(u8).range(0..=100), help_heading = PRESSURE)]
    image_gc_high_threshold: u8,
    /// Disk usage in percent below which removal stops
    #[arg(long, value_name = "PERCENT", default_value_t = 80, value_parser = clap::value_parser!(u8).range(0..=100), help_heading = PRESSURE)]
    image_gc_low_threshold: u8,
}

impl NodeArgs {
    /// Applies the arguments to an agent's configuration, except for the name.
    pub(crate) fn apply(&self, config: &mut AgentConfig) {
        config.accept_engine.clone_from(&self.accept_engine);
        config.checkpoint_check = CHECKPOINT_CHECK.map(str::to_owned).into();
        config.labels.extend(self.labels.iter().cloned());
        let named = [
            (POOL, &self.pool),
            (ZONE, &self.zone),
            (node_label::INSTANCE_TYPE, &self.instance_type),
        ];
        for (key, value) in named {
            let value = value.iter().map(|value| (key.to_owned(), value.clone()));
            config.labels.extend(value);
        }
        config.taints.clone_from(&self.taints);
        config.taints.extend(self.cloud_provider.is_some().then(|| Taint {
            key: CLOUD_UNINITIALIZED.to_owned(),
            value: "true".to_owned(),
            effect: TaintEffect::NoSchedule,
            time_added: None,
        }));
        config.node_ip = match (self.node_ip, &self.node_interface) {
            (Some(address), _) => NodeIp::Address(address),
            (None, Some(name)) => NodeIp::Interface(name.clone()),
            (None, None) => NodeIp::Detect,
        };
        config.pod_network = match self.pod_network {
            Connector::Engine => PodNetwork::Engine,
            Connector::Skep => PodNetwork::Own,
        };
        config.pod_mtu = self.pod_mtu;
        let serves_ingresses = self.pod_network == Connector::Skep && !self.no_ingress;
        config.ingress = serves_ingresses.then(|| IngressConfig {
            http: self.ingress_http,
            https: self.ingress_https,
            ..IngressConfig::default()
        });
        config.netd_program = Some(IngressConfig::default().program);
        config.domain_servers.clone_from(&self.domain_servers);
        config.pods_max = self.max_pods;
        config.metrics_interval = self.metrics_interval;
        config.metrics_listen = self.metrics_listen;
        config.registry_listen =
            (self.registry_port != 0).then(|| ([127, 0, 0, 1], self.registry_port).into());
        config.log_dir = (self.pod_log_dir != "none").then(|| self.pod_log_dir.clone().into());
        config.checks_csi_mounts = !self.no_csi_mount_check;
        config.kubelet_dir = (self.kubelet_dir != "none").then(|| self.kubelet_dir.clone().into());
        config.provider_id = self.provider_id.clone().unwrap_or_default();
        config.power_off_command.clone_from(&self.power_off_command);
        config.shares_shims = !self.no_shared_shims;
        config.prefers_crun = !self.no_crun;
        config.isolation = self.isolation.config();
        config.shutdown_grace_period = self.shutdown_grace_period;
        config.system_reserved.extend(self.reserved());
        config.devices.clone_from(&self.devices);
        config.gpus = GpuConfig {
            declared: self.declared_gpus(),
            shares: self.gpu_shares,
        };
        config.cpu_manager = match self.cpu_manager {
            CpuPolicy::None => CpuManager::None,
            CpuPolicy::Static => CpuManager::Static,
        };
        config.reserved_cpus = self.reserved_cpus.as_ref().map(|list| list.0.clone());
        config.eviction = self.eviction();
        config.image_gc = ImageGcThresholds {
            high_percent: self.image_gc_high_threshold,
            low_percent: self.image_gc_low_threshold,
            ..config.image_gc
        };
    }

    fn eviction(&self) -> EvictionConfig {
        let usual = EvictionConfig::default();
        let soft = self.eviction_soft.iter().flat_map(|soft| &soft.0);
        let soft = soft.filter_map(|(signal, amount)| {
            let threshold = SoftThreshold {
                amount: *amount,
                grace: *self.eviction_soft_grace_period.as_ref()?.0.get(signal)?,
            };
            Some((*signal, threshold))
        });
        EvictionConfig {
            soft: soft.collect(),
            hard: self
                .eviction_hard
                .as_ref()
                .map_or(usual.hard, |hard| hard.0.clone()),
            pod_grace_max: Duration::from_secs(self.eviction_max_pod_grace_period.into()),
            transition: self.eviction_pressure_transition_period,
            every: usual.every,
        }
    }

    /// Checks the arguments against each other.
    ///
    /// # Errors
    /// If they are contradictory.
    pub(crate) fn check(&self) -> anyhow::Result<()> {
        for (index, device) in self.devices.iter().enumerate() {
            if self.devices[..index]
                .iter()
                .any(|other| other.resource == device.resource)
            {
                anyhow::bail!(
                    "--device: {} is declared twice: name all its paths at once, as in {}=PATH,PATH",
                    device.resource,
                    device.resource
                );
            }
        }
        if self.image_gc_low_threshold >= self.image_gc_high_threshold {
            anyhow::bail!(
                "--image-gc-low-threshold {} must be below --image-gc-high-threshold, which is {}",
                self.image_gc_low_threshold,
                self.image_gc_high_threshold
            );
        }
        self.check_soft()
    }

    /// Each soft threshold needs a grace period, and vice versa.
    fn check_soft(&self) -> anyhow::Result<()> {
        let (Some(soft), Some(periods)) = (&self.eviction_soft, &self.eviction_soft_grace_period) else {
            return Ok(());
        };
        if let Some(signal) = soft.0.keys().find(|signal| !periods.0.contains_key(signal)) {
            anyhow::bail!("--eviction-soft-grace-period lacks {signal}: write such as {signal}=90s");
        }
        if let Some(signal) = periods.0.keys().find(|signal| !soft.0.contains_key(signal)) {
            anyhow::bail!(
                "--eviction-soft-grace-period names {signal}, for which --eviction-soft has no threshold"
            );
        }
        Ok(())
    }

    fn reserved(&self) -> ResourceList {
        self.system_reserved.iter().cloned().collect()
    }

    fn declared_gpus(&self) -> Option<Vec<String>> {
        match self.gpus {
            Some(count) => Some((0..count).map(|index| index.to_string()).collect()),
            None if self.gpu_ids.is_empty() => None,
            None => Some(self.gpu_ids.clone()),
        }
    }
}
