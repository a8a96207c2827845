//! Measures NVIDIA GPUs with `nvidia-smi`. A container is charged with the whole of each GPU that it was granted.

use std::{process::Stdio, time::Duration};

use skep_agent_node::config::{AgentConfig, GPU};
use skep_proto::Usage;
use tokio::{
    process::Command,
    sync::watch,
    time::{sleep, timeout},
};

use crate::devices::Devices;

const QUERY: [&str; 2] = [
    "--query-gpu=index,uuid,utilization.gpu,memory.used",
    "--format=csv,noheader,nounits",
];
const TIMEOUT: Duration = Duration::from_secs(10);

/// The GPUs that report their load.
#[derive(Debug, Default)]
pub(super) struct Gpus(Vec<Load>);

#[derive(Debug)]
struct Load {
    /// Index and uuid; a grant may name either.
    ids: [String; 2],
    percent: u32,
    memory_bytes: u64,
}

pub(super) async fn measure(config: &AgentConfig, devices: &Devices, latest: &watch::Sender<Gpus>) {
    loop {
        if devices.amounts().0.contains_key(GPU) {
            latest.send_replace(query().await.unwrap_or_default());
        }
        sleep(config.metrics_interval).await;
    }
}

async fn query() -> Option<Gpus> {
    let mut command = Command::new("nvidia-smi");
    command.args(QUERY).stdin(Stdio::null()).kill_on_drop(true);
    let output = timeout(TIMEOUT, command.output()).await.ok()?.ok()?;
    Some(Gpus::parse(&String::from_utf8_lossy(&output.stdout)))
}

impl Gpus {
    fn parse(csv: &str) -> Self {
        let load = |line: &str| {
            let mut cells = line.split(',').map(str::trim);
            Some(Load {
                ids: [cells.next()?.to_owned(), cells.next()?.to_owned()],
                percent: cells.next()?.parse().ok()?,
                memory_bytes: cells.next()?.parse::<u64>().unwrap_or(0) << 20,
            })
        };
        Self(csv.lines().filter_map(load).collect())
    }

    pub(super) fn add_all(&self, usage: Usage) -> Usage {
        self.0.iter().fold(usage, add)
    }

    /// `granted` is not called on a machine without GPUs.
    pub(super) fn add_granted(&self, usage: Usage, granted: impl FnOnce() -> Vec<String>) -> Usage {
        let granted = if self.0.is_empty() { Vec::new() } else { granted() };
        self.0
            .iter()
            .filter(|load| load.ids.iter().any(|id| granted.contains(id)))
            .fold(usage, add)
    }
}

fn add(mut usage: Usage, load: &Load) -> Usage {
    *usage.gpu_percent.get_or_insert(0) += load.percent;
    usage.gpu_memory_bytes += load.memory_bytes;
    usage
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_container_is_charged_with_its_own_gpus() {
        let gpus = Gpus::parse("0, GPU-a, 80, 1024\n1, GPU-b, 15, 2\n2, GPU-c, [N/A], [N/A]\n");
        let granted = |id: &str| gpus.add_granted(Usage::default(), || vec![id.to_owned()]);
        assert_eq!(gpus.add_all(Usage::default()).gpu_percent, Some(95));
        assert_eq!(granted("GPU-a").gpu_memory_bytes, 1 << 30);
        assert_eq!(granted("1").gpu_percent, Some(15));
        assert_eq!(granted("GPU-c").gpu_percent, None);
    }
}
