//! The policy for exclusive CPUs.

use std::{collections::BTreeSet, fs, path::Path};

use skep_agent_node::config::{AgentConfig, CpuManager};
use skep_api::Quantity;

use super::pool::Cpu;

const CPU_DIRECTORY: &str = "sys/devices/system/cpu";

/// A change of the online CPUs. The lists are in the kernel's notation.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct CpuChange {
    /// The CPUs that containers get from now on.
    pub(super) usable: String,
    /// Offline, but allocated to a container.
    pub(super) lost: String,
    /// Online, but not at the agent's start. They stay unused: an engine may refuse CPUs that were added after its own start.
    pub(super) added: String,
}

/// The policy for exclusive CPUs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct CpuPolicy {
    /// The CPUs that were online at the agent's start.
    all: Vec<Cpu>,
    /// CPUs that are never exclusive; `None` if the policy is disabled.
    reserved: Option<BTreeSet<u32>>,
}

impl CpuPolicy {
    /// From the configuration.
    ///
    /// # Errors
    /// If reserved CPUs do not exist, or none would be left for the system.
    pub(crate) fn of(config: &AgentConfig) -> Result<Self, String> {
        let all = cpus_of(&config.system_root);
        let reserved = reserved(config, &all)?;
        match config.cpu_manager {
            CpuManager::None => Ok(Self::none(all)),
            CpuManager::Static if reserved.is_empty() => Err(
                "the CPU manager `static` leaves the system no CPU of its own: keep some back with --reserved-cpus, such as \
                 --reserved-cpus 0, or with --system-reserved, such as --system-reserved cpu=500m"
                    .to_owned(),
            ),
            CpuManager::Static => Ok(Self::whole(all, reserved)),
        }
    }

    /// Disables exclusive CPUs.
    pub(crate) fn none(all: Vec<Cpu>) -> Self {
        Self { all, reserved: None }
    }

    /// Enables exclusive CPUs, except for the reserved ones.
    pub(crate) fn whole(all: Vec<Cpu>, reserved: BTreeSet<u32>) -> Self {
        Self {
            all,
            reserved: Some(reserved),
        }
    }

    /// CPUs that are never exclusive; `None` if the policy is disabled.
    pub(super) fn kept(&self) -> Option<&BTreeSet<u32>> {
        self.reserved.as_ref()
    }

    pub(super) fn all(&self) -> &[Cpu] {
        &self.all
    }
}

/// The configured CPUs, or else the first ones, as many as are reserved.
fn reserved(config: &AgentConfig, all: &[Cpu]) -> Result<BTreeSet<u32>, String> {
    let ids: BTreeSet<u32> = all.iter().map(|cpu| cpu.id).collect();
    if let Some(named) = &config.reserved_cpus {
        return match named.difference(&ids).next() {
            Some(unknown) => Err(format!(
                "cannot reserve CPU {unknown}: this machine has no such CPU"
            )),
            None => Ok(named.clone()),
        };
    }
    let kept_back = config.system_reserved.get("cpu").map_or(0, Quantity::millis);
    let count = usize::try_from(kept_back.max(0))
        .unwrap_or(usize::MAX)
        .div_ceil(1000);
    Ok(ids.into_iter().take(count).collect())
}

/// The numbers of the online CPUs; `None` if they cannot be read.
pub(super) fn online(root: &Path) -> Option<BTreeSet<u32>> {
    let list = fs::read_to_string(root.join(CPU_DIRECTORY).join("online")).ok()?;
    parse_cpu_list(list.trim()).ok()
}

/// The online CPUs and their topology; `root` is the system's root directory.
fn cpus_of(root: &Path) -> Vec<Cpu> {
    let dir = root.join(CPU_DIRECTORY);
    let number = |id: u32, name: &str| {
        let path = dir.join(format!("cpu{id}/topology/{name}"));
        let text = fs::read_to_string(path).ok()?;
        text.trim().parse::<u32>().ok()
    };
    let cpu = |id: u32| Cpu {
        package: number(id, "physical_package_id").unwrap_or(0),
        // Without topology information, each CPU counts as a core.
        core: number(id, "core_id").unwrap_or(id),
        id,
    };
    let ids = online(root).unwrap_or_default();
    let mut cpus: Vec<Cpu> = ids.into_iter().map(cpu).collect();
    cpus.sort_unstable();
    cpus
}

/// Parses a list of CPU numbers such as `0-2,5`.
///
/// # Errors
/// If the text is not such a list.
pub fn parse_cpu_list(text: &str) -> Result<BTreeSet<u32>, String> {
    /// The largest valid CPU number.
    const CPU_MAX: u32 = 65_536;
    let wrong = || format!("`{text}` is no list of CPUs: write such as 0-2,5");
    let mut ids = BTreeSet::new();
    for part in text.split(',') {
        let (first, last) = part.split_once('-').unwrap_or((part, part));
        let number = |text: &str| text.trim().parse::<u32>().ok().filter(|id| *id < CPU_MAX);
        let (first, last) = number(first).zip(number(last)).ok_or_else(wrong)?;
        if first > last {
            return Err(wrong());
        }
        ids.extend(first..=last);
    }
    Ok(ids)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_of_cpus_are_read_as_the_kernel_writes_them() {
        assert_eq!(parse_cpu_list("0-2,5"), Ok(BTreeSet::from([0, 1, 2, 5])));
        for wrong in ["", "a", "3-1", "0,", "-1", "0-99999999"] {
            assert!(
                parse_cpu_list(wrong).unwrap_err().contains("write such as 0-2,5"),
                "{wrong}"
            );
        }
    }

    #[test]
    fn cpus_are_known_by_their_socket_and_core() {
        let root = tempfile::tempdir().unwrap();
        let dir = root.path().join("sys/devices/system/cpu");
        fs::create_dir_all(&dir).unwrap();
        fs::write(dir.join("online"), "0-3\n").unwrap();
        for (id, core) in [(0, 0), (1, 1), (2, 0), (3, 1)] {
            let topology = dir.join(format!("cpu{id}/topology"));
            fs::create_dir_all(&topology).unwrap();
            fs::write(topology.join("physical_package_id"), "0\n").unwrap();
            fs::write(topology.join("core_id"), format!("{core}\n")).unwrap();
        }
        let found: Vec<(u32, u32)> = cpus_of(root.path())
            .iter()
            .map(|cpu| (cpu.core, cpu.id))
            .collect();
        assert_eq!(found, [(0, 0), (0, 2), (1, 1), (1, 3)]);
        assert!(!cpus_of(Path::new("/")).is_empty());
    }
}
