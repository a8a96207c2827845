//! Arithmetic on the counters of traffic between workloads.

use std::time::Duration;

use crate::FlowCounters;

/// Upper bounds of the buckets of [`FlowCounters::responses`]; one more bucket has no bound.
pub const LATENCY_BOUNDS_MICROS: [u64; 14] = [
    250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000, 2_500_000,
    10_000_000,
];

impl FlowCounters {
    /// Counts a response.
    pub fn observe(&mut self, latency: Duration) {
        let micros = u64::try_from(latency.as_micros()).unwrap_or(u64::MAX);
        self.responses.resize(LATENCY_BOUNDS_MICROS.len() + 1, 0);
        self.responses[LATENCY_BOUNDS_MICROS.partition_point(|bound| *bound < micros)] += 1;
        self.latency_micros = self.latency_micros.saturating_add(micros);
    }

    /// The responses of all buckets.
    pub fn response_count(&self) -> u64 {
        self.responses.iter().copied().fold(0, u64::saturating_add)
    }

    /// Combines each counter with its counterpart in `other`.
    pub fn combine(&mut self, other: &Self, operation: impl Fn(u64, u64) -> u64) {
        self.responses
            .resize(self.responses.len().max(other.responses.len()), 0);
        let scalars = [
            (&mut self.connections, &other.connections),
            (&mut self.failed_connections, &other.failed_connections),
            (&mut self.request_bytes, &other.request_bytes),
            (&mut self.response_bytes, &other.response_bytes),
            (&mut self.latency_micros, &other.latency_micros),
            (&mut self.server_errors, &other.server_errors),
        ];
        let buckets = other.responses.iter().chain(std::iter::repeat(&0));
        for (own, other) in self.responses.iter_mut().zip(buckets).chain(scalars) {
            *own = operation(*own, *other);
        }
    }
}
