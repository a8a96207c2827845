//! Converts the engine's statistics of a container.

use async_trait::async_trait;
use bollard::models::{ContainerNetworkStats, ContainerStatsResponse};
use skep_agent_runtime::{EngineStats, RuntimeError, Stats};
use skep_proto::{NetworkCounters, NetworkUsage, Usage};

use super::{Docker, usage};

#[async_trait]
impl EngineStats for Docker {
    async fn read(&self, id: &str) -> Result<Option<Stats>, RuntimeError> {
        Ok(usage::stats(&self.client().await?, id).await?.and_then(convert))
    }

    async fn disk_bytes(&self, id: &str) -> Result<u64, RuntimeError> {
        usage::disk(&self.client().await?, id).await
    }
}

fn convert(stats: ContainerStatsResponse) -> Option<Stats> {
    let cpu = stats.cpu_stats?;
    let memory = stats.memory_stats.unwrap_or_default();
    let throttling = cpu.throttling_data.unwrap_or_default();
    let part = |keys: [&str; 2]| {
        keys.into_iter()
            .find_map(|key| memory.stats.as_ref()?.get(key).copied())
            .unwrap_or(0)
    };
    let devices = stats
        .blkio_stats
        .and_then(|io| io.io_service_bytes_recursive)
        .unwrap_or_default();
    let io = |wanted: &str| -> u64 {
        let entries = devices.iter().filter(|entry| {
            entry
                .op
                .as_ref()
                .is_some_and(|op| op.eq_ignore_ascii_case(wanted))
        });
        entries.filter_map(|entry| entry.value).sum()
    };
    let usage = Usage {
        // The engine answers with zeros for a container that has exited.
        cpu_nanos_total: cpu.cpu_usage?.total_usage.filter(|nanos| *nanos > 0)?,
        periods_total: throttling.periods.unwrap_or(0),
        throttled_periods_total: throttling.throttled_periods.unwrap_or(0),
        throttled_nanos_total: throttling.throttled_time.unwrap_or(0),
        working_set_bytes: usage::working_set(&memory),
        memory_bytes: memory.usage.unwrap_or(0),
        rss_bytes: part(["total_rss", "anon"]),
        cache_bytes: part(["total_cache", "file"]),
        read_bytes_total: io("read"),
        written_bytes_total: io("write"),
        ..Usage::default()
    };
    let network = stats.networks.and_then(|all| all.get("eth0").map(network));
    Some(Stats { usage, network })
}

fn network(eth: &ContainerNetworkStats) -> NetworkUsage {
    let counters = |values: [Option<u64>; 4]| {
        let [bytes_total, packets_total, errors_total, dropped_total] = values.map(Option::unwrap_or_default);
        Some(NetworkCounters {
            bytes_total,
            bytes_rate: 0,
            packets_total,
            errors_total,
            dropped_total,
        })
    };
    NetworkUsage {
        received: counters([eth.rx_bytes, eth.rx_packets, eth.rx_errors, eth.rx_dropped]),
        transmitted: counters([eth.tx_bytes, eth.tx_packets, eth.tx_errors, eth.tx_dropped]),
    }
}
