//! CPU and memory at one time: the part of a reading that autoscalers and `metrics.k8s.io` use.

use std::time::Duration;

use skep_api::Time;
use skep_proto::Usage;

/// CPU and memory of a container, a pod or a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sample {
    /// End of the window, by the node's clock, which also stamps the conditions of its pods.
    pub time: Time,
    /// The time over which CPU is averaged.
    pub window: Duration,
    /// Billionths of a core.
    pub nanocores: u64,
    /// The working set.
    pub memory_bytes: u64,
}

/// The samples of a pod's running containers, sidecars included.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PodSample {
    /// Their sum, with the longest of their windows.
    pub total: Sample,
    /// By container name.
    pub containers: Vec<(String, Sample)>,
}

impl Sample {
    /// `None` for a first reading: unknown CPU use must not pass for 0.
    pub(crate) fn of(usage: &Usage, time_millis: i64) -> Option<Self> {
        (usage.window_millis > 0).then(|| Self {
            time: Time::from_millis(time_millis),
            window: Duration::from_millis(usage.window_millis.into()),
            nanocores: usage.nanocores,
            memory_bytes: usage.working_set_bytes,
        })
    }

    /// Thousandths of a core, rounded up.
    pub fn cpu_millis(&self) -> u64 {
        self.nanocores.div_ceil(1_000_000)
    }
}
