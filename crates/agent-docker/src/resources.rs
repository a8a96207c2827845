//! CPU and memory limits in the engine's units.

/// Period of the CPU quota in microseconds, as in Kubernetes.
pub(super) const CPU_PERIOD: i64 = 100_000;

/// The smallest memory limit that the engine accepts.
const MEMORY_LIMIT_MIN: i64 = 6 << 20;

/// The engine's value for a memory limit; `None` for none.
pub(super) fn memory(limit_bytes: i64) -> Option<i64> {
    (limit_bytes > 0).then(|| limit_bytes.max(MEMORY_LIMIT_MIN))
}

/// The engine's value for a CPU limit; `None` for none. Not `nano_cpus`, which it refuses above the machine's number of CPUs.
pub(super) fn quota(limit_millis: i64) -> Option<i64> {
    (limit_millis > 0).then(|| limit_millis.saturating_mul(CPU_PERIOD / 1000))
}
