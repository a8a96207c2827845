//! The limits that a node's kernel cannot enforce, and the condition that reports them.

use crate::{
    ConditionStatus, Node, NodeCondition, NodeConditionType, Pod, ResourceRequirements,
    stack::ContainerOptions,
};

/// The type of the condition. A node that enforces all limits does not have it.
pub const CONDITION: &str = "LimitsNotEnforced";

/// A kind of limit that needs a cgroup controller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Limit {
    /// `limits.memory`.
    Memory,
    /// `limits.cpu`.
    CpuQuota,
    /// The weight that follows from `requests.cpu`.
    CpuWeight,
    /// Exclusive CPUs.
    Cpuset,
    /// Compose's `pids_limit`.
    Pids,
}

impl Limit {
    const ALL: [Self; 5] = [
        Self::Memory,
        Self::CpuQuota,
        Self::CpuWeight,
        Self::Cpuset,
        Self::Pids,
    ];

    /// The condition of a node that cannot enforce these; its reason lists them.
    pub fn condition(unenforced: &[Self]) -> Option<NodeCondition> {
        let reasons: Vec<_> = unenforced.iter().copied().map(Self::reason).collect();
        let messages: Vec<_> = unenforced.iter().copied().map(Self::message).collect();
        (!unenforced.is_empty()).then(|| NodeCondition {
            r#type: NodeConditionType::Other(CONDITION.to_owned()),
            status: ConditionStatus::True,
            reason: reasons.join(","),
            message: messages.join("; "),
            ..NodeCondition::default()
        })
    }

    /// The limits in the node's [`Self::condition`].
    pub fn unenforced_on(node: &Node) -> Vec<Self> {
        let conditions = node.status.conditions.iter();
        conditions
            .filter(|one| one.r#type.as_str() == CONDITION && one.status == ConditionStatus::True)
            .flat_map(|one| one.reason.split(','))
            .filter_map(|reason| Self::ALL.into_iter().find(|limit| limit.reason() == reason))
            .collect()
    }

    /// True if these resources state the limit.
    pub fn is_stated_in(self, resources: &ResourceRequirements) -> bool {
        let amount = match self {
            Self::Memory => resources.limits.get("memory"),
            Self::CpuQuota => resources.limits.get("cpu"),
            Self::CpuWeight => resources.requests.get("cpu"),
            Self::Cpuset | Self::Pids => None,
        };
        amount.is_some_and(|amount| !amount.is_zero())
    }

    /// True if the pod states the limit. Exclusive CPUs are the choice of its node.
    pub fn is_stated_by(self, pod: &Pod) -> bool {
        if self == Self::Pids {
            return ContainerOptions::all(&pod.metadata)
                .is_ok_and(|all| all.values().any(|one| one.pids_limit > 0));
        }
        let mut containers = pod.spec.init_containers.iter().chain(&pod.spec.containers);
        self.is_stated_in(&pod.spec.resources) || containers.any(|one| self.is_stated_in(&one.resources))
    }

    /// The name in a sentence, in the plural.
    pub fn plural(self) -> &'static str {
        match self {
            Self::Memory => "memory limits",
            Self::CpuQuota => "CPU limits",
            Self::CpuWeight => "CPU requests",
            Self::Cpuset => "exclusive CPUs",
            Self::Pids => "limits on processes",
        }
    }

    /// The step that makes a machine enforce the limit.
    pub fn remedy(self) -> &'static str {
        match self {
            Self::Memory => {
                "boot without cgroup_disable=memory (on Raspberry Pi OS, add cgroup_enable=memory to /boot/firmware/cmdline.txt)"
            }
            Self::CpuQuota => "boot a kernel with the cgroup controller cpu and CONFIG_CFS_BANDWIDTH",
            Self::CpuWeight => "boot a kernel with the cgroup controller cpu",
            Self::Cpuset => "boot a kernel with the cgroup controller cpuset",
            Self::Pids => "boot a kernel with the cgroup controller pids",
        }
    }

    /// The fault with its remedy.
    pub fn message(self) -> String {
        format!(
            "the node's kernel does not enforce {}: {}",
            self.plural(),
            self.remedy()
        )
    }

    fn reason(self) -> &'static str {
        match self {
            Self::Memory => "NoMemoryLimit",
            Self::CpuQuota => "NoCPUQuota",
            Self::CpuWeight => "NoCPUWeight",
            Self::Cpuset => "NoCPUSet",
            Self::Pids => "NoPIDsLimit",
        }
    }
}
