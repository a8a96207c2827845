//! Reads the facts about the machine: resources, system, address, name servers.

use std::{
    fs,
    net::{IpAddr, Ipv6Addr},
    path::Path,
};

use nix::{
    sys::utsname::uname,
    unistd::{SysconfVar, sysconf},
};
use skep_api::{NodeSystemInfo, Quantity, ResourceList};
use skep_net_plan::names::ResolvConf;

use super::{
    address::{self, Hints, Uplink},
    interfaces::Interfaces,
};
use crate::{config::AgentConfig, gauges::disk, spec::Dns};

/// The file with the machine's model, below the system's root.
const PRODUCT: &str = "sys/class/dmi/id/product_name";

/// One reading of the facts about the machine.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct MachineFacts {
    /// `cpu`, `memory`, `ephemeral-storage`, `pods`.
    pub capacity: ResourceList,
    /// The part of the capacity that pods may request.
    pub allocatable: ResourceList,
    /// Machine, kernel and distribution; the engine's version is added later.
    pub info: NodeSystemInfo,
    /// The kernel's host name, which may differ from the node's name.
    pub host_name: String,
    /// The model as the firmware reports it, such as `t3.large` or `PowerEdge-R640`; empty if unknown.
    pub instance_type: String,
    /// The interface with the node's address.
    pub uplink: Option<Uplink>,
    /// The uplink's global IPv6 address.
    pub ipv6: Option<Ipv6Addr>,
    /// Set while the machine lacks the configured address or interface.
    pub address_error: Option<String>,
    /// Total memory, including the part that is reserved for the system.
    pub memory_bytes: u64,
    storage_bytes: u64,
    /// The node's DNS configuration, for the engine.
    pub dns: Dns,
    /// The same, for the files that the agent writes.
    pub resolv_conf: ResolvConf,
}

impl MachineFacts {
    /// Reads the facts from the system; sizes and addresses that cannot be read stay as `before`.
    pub(super) fn read(config: &AgentConfig, hints: &Hints, before: &Self) -> Self {
        let memory_bytes = steady(before.memory_bytes, crate::gauges::memory().total_bytes);
        let storage = disk(&config.data_dir).map_or(0, |disk| disk.total_bytes);
        let storage_bytes = steady(before.storage_bytes, storage);
        let bytes = |count: u64| Quantity::from_bytes(i64::try_from(count).unwrap_or(i64::MAX));
        let capacity = [
            ("cpu", Quantity::from_units(cpus())),
            ("memory", bytes(memory_bytes)),
            ("ephemeral-storage", bytes(storage_bytes)),
            ("pods", Quantity::from_units(i64::from(config.pods_max))),
        ];
        let capacity: ResourceList = capacity.map(|(name, amount)| (name.to_owned(), amount)).into();
        let Some(interfaces) =
            Interfaces::read().or_else(|| before.capacity.is_empty().then(Interfaces::default))
        else {
            return before.clone();
        };
        let chosen = address::choose(&config.node_ip, &interfaces, hints);
        let uplink = chosen.clone().unwrap_or_default();
        let woken = uplink.as_ref().filter(|_| config.power_off_command.is_some());
        let read = |path: &str| fs::read_to_string(path).ok();
        Self {
            allocatable: allocatable(&capacity, config),
            capacity,
            info: system_info(config, woken.and_then(|uplink| interfaces.mac(&uplink.interface))),
            host_name: crate::config::host_name(),
            instance_type: instance_type(&line(config.system_root.join(PRODUCT))),
            ipv6: uplink.as_ref().and_then(|uplink| match uplink.address {
                IpAddr::V4(_) => interfaces.lasting_ipv6(&uplink.interface),
                IpAddr::V6(address) => Some(address),
            }),
            uplink,
            address_error: chosen.err(),
            memory_bytes,
            storage_bytes,
            dns: Dns::of_machine(read),
            resolv_conf: ResolvConf::of_machine(read),
        }
    }

    /// The node's address.
    pub fn address(&self) -> Option<IpAddr> {
        self.uplink.as_ref().map(|uplink| uplink.address)
    }
}

/// Ignores a failed reading, and changes below 1 %: the sizes of ZFS datasets and of ballooned memory move all the time, and
/// each change of a node is a write.
fn steady(before: u64, now: u64) -> u64 {
    if now == 0 || now.abs_diff(before) < before / 100 {
        before
    } else {
        now
    }
}

/// Allocatable resources: the capacity minus the reserves for the system and for eviction thresholds.
fn allocatable(capacity: &ResourceList, config: &AgentConfig) -> ResourceList {
    let mut reserved = config.system_reserved.clone();
    if let Some(cpus) = &config.reserved_cpus {
        let count = i64::try_from(cpus.len()).unwrap_or(i64::MAX);
        reserved.insert("cpu".to_owned(), Quantity::from_units(count));
    }
    for (name, amount) in config.eviction.kept_back(capacity) {
        *reserved.entry(name).or_default() += amount;
    }
    let left = |(name, amount): (&String, &Quantity)| {
        let rest = *amount - reserved.get(name).copied().unwrap_or_default();
        let rest = if rest.is_negative() {
            Quantity::default()
        } else {
            rest
        };
        (name.clone(), rest)
    };
    capacity.iter().map(left).collect()
}

/// Converts the model to a valid label value.
fn instance_type(product: &str) -> String {
    let kept = |c: char| {
        if c.is_ascii_alphanumeric() || matches!(c, '.' | '_') {
            c
        } else {
            '-'
        }
    };
    let name: String = product.chars().take(63).map(kept).collect();
    name.trim_matches(|c: char| !c.is_ascii_alphanumeric()).to_owned()
}

fn cpus() -> i64 {
    sysconf(SysconfVar::_NPROCESSORS_ONLN)
        .ok()
        .flatten()
        .unwrap_or(1)
        .max(1)
}

fn system_info(config: &AgentConfig, mac: Option<String>) -> NodeSystemInfo {
    let kernel = uname()
        .ok()
        .map(|name| name.release().to_string_lossy().into_owned());
    let first = |paths: &[&str]| paths.iter().map(line).find(|text| !text.is_empty());
    NodeSystemInfo {
        machine_id: first(&["/etc/machine-id", "/var/lib/dbus/machine-id"]).unwrap_or_default(),
        system_uuid: line("/sys/class/dmi/id/product_uuid"),
        boot_id: skep_sys::boot_id().to_owned(),
        kernel_version: kernel.unwrap_or_default(),
        os_image: os_image(&fs::read_to_string("/etc/os-release").unwrap_or_default()),
        container_runtime_version: String::new(),
        kubelet_version: skep_api::kubernetes::kubelet_version(env!("CARGO_PKG_VERSION")),
        operating_system: "linux".to_owned(),
        architecture: architecture(std::env::consts::ARCH).to_owned(),
        provider_id: config.provider_id.clone(),
        wake_on_lan_address: mac.unwrap_or_default(),
        ..NodeSystemInfo::default()
    }
}

fn line(path: impl AsRef<Path>) -> String {
    fs::read_to_string(path).map_or_default(|text| text.trim().to_owned())
}

fn os_image(release: &str) -> String {
    let value = |key: &str| {
        let line = release
            .lines()
            .find_map(|line| line.strip_prefix(key)?.strip_prefix('='));
        line.map(|text| text.trim_matches(['"', '\'']).to_owned())
    };
    value("PRETTY_NAME")
        .or_else(|| value("NAME"))
        .unwrap_or_else(|| "Linux".to_owned())
}

/// The architecture's name in images.
fn architecture(rust: &str) -> &str {
    match rust {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        "x86" => "386",
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn allocatable_excludes_reservations_and_is_never_negative() {
        let list = |cpu: i64, memory: i64| {
            ResourceList::from([
                ("cpu".to_owned(), Quantity::from_millis(cpu)),
                ("memory".to_owned(), Quantity::from_bytes(memory)),
            ])
        };
        let with = |cpu, memory| AgentConfig {
            system_reserved: list(cpu, memory),
            ..AgentConfig::default()
        };
        assert_eq!(
            allocatable(&list(2000, 1 << 30), &with(500, 24 << 20)),
            list(1500, 900 << 20)
        );
        assert_eq!(allocatable(&list(2000, 100), &with(2500, 0)), list(0, 0));
        let of_cpus = AgentConfig {
            reserved_cpus: Some([0, 5].into()),
            ..with(500, 0)
        };
        assert_eq!(allocatable(&list(4000, 1 << 30), &of_cpus)["cpu"].units(), 2);
    }

    #[test]
    fn disk_below_the_threshold_of_eviction_is_not_allocatable() {
        let capacity = ResourceList::from([("ephemeral-storage".to_owned(), Quantity::from_bytes(1000))]);
        assert_eq!(
            allocatable(&capacity, &AgentConfig::default())["ephemeral-storage"].units(),
            900
        );
    }

    #[test]
    fn the_kind_of_machine_is_a_labels_value() {
        for (product, label) in [
            ("t3.large", "t3.large"),
            ("PowerEdge R640 (rev. 2)", "PowerEdge-R640--rev.-2"),
            ("", ""),
            ("???", ""),
        ] {
            assert_eq!(instance_type(product), label);
            assert_eq!(skep_api::names::label_value(label), None);
        }
    }

    #[test]
    fn the_distribution_is_named_as_it_names_itself() {
        assert_eq!(
            os_image("NAME=x\nPRETTY_NAME=\"Debian GNU/Linux 12\"\n"),
            "Debian GNU/Linux 12"
        );
        assert_eq!(os_image(""), "Linux");
    }

    #[test]
    fn a_size_is_followed_unless_it_only_jitters() {
        assert_eq!(steady(0, 1000), 1000);
        assert_eq!(steady(1000, 2000), 2000);
        assert_eq!(steady(1000, 995), 1000);
        assert_eq!(steady(1000, 0), 1000);
    }
}
