//! Traffic between workloads, as the proxies for mutual TLS count it for each pod.

use std::{collections::BTreeMap, time::Duration};

use skep_proto::{Flow, FlowCounters, FlowEnd, LATENCY_BOUNDS_MICROS};

/// Sums the flows of replicas, sorted by server, port and client.
pub fn by_workload<'a>(flows: impl IntoIterator<Item = &'a Flow>) -> Vec<Flow> {
    let mut sums = BTreeMap::new();
    for flow in flows {
        let key = (names(&flow.server), flow.port, names(&flow.client), flow.mtls);
        sums.entry(key)
            .and_modify(|sum| add(sum, flow))
            .or_insert_with(|| flow.clone());
    }
    sums.into_values().collect()
}

/// Namespace, workload and ServiceAccount.
pub fn names(end: &Option<FlowEnd>) -> [&str; 3] {
    end.as_ref().map_or([""; 3], |end| {
        [&end.namespace, &end.workload, &end.service_account].map(String::as_str)
    })
}

/// A quantile of the latency, interpolated within its bucket as Prometheus does; `None` without responses.
pub fn latency(counters: &FlowCounters, quantile: f64) -> Option<Duration> {
    let count = Some(counters.response_count()).filter(|count| *count > 0)?;
    let mut rank = count as f64 * quantile;
    let mut lower = 0;
    for (count, upper) in counters
        .responses
        .iter()
        .map(|count| *count as f64)
        .zip(LATENCY_BOUNDS_MICROS)
    {
        if rank <= count {
            return Some(Duration::from_micros(
                lower + ((upper - lower) as f64 * rank / count) as u64,
            ));
        }
        (rank, lower) = (rank - count, upper);
    }
    Some(Duration::from_micros(lower))
}

/// Recent counters are scaled to the longer period, so that rates add up.
fn add(sum: &mut Flow, flow: &Flow) {
    sum.open = sum.open.saturating_add(flow.open);
    if let (Some(sum), Some(total)) = (&mut sum.total, &flow.total) {
        sum.combine(total, u64::saturating_add);
    }
    let longer = sum.recent_millis.max(flow.recent_millis);
    let [own, other] =
        [sum.recent_millis, flow.recent_millis].map(|millis| f64::from(longer) / f64::from(millis.max(1)));
    if let (Some(sum), Some(recent)) = (&mut sum.recent, &flow.recent) {
        sum.combine(recent, |sum, part| {
            (sum as f64 * own + part as f64 * other).round() as u64
        });
    }
    sum.recent_millis = longer;
}

#[cfg(test)]
mod tests {
    use super::*;

    fn flow(port: u32, seconds: u32, latencies_millis: &[u64]) -> Flow {
        let mut counters = FlowCounters::default();
        for millis in latencies_millis {
            counters.observe(Duration::from_millis(*millis));
        }
        Flow {
            port,
            total: Some(counters.clone()),
            recent: Some(counters),
            recent_millis: seconds * 1000,
            ..Flow::default()
        }
    }

    #[test]
    fn rates_of_replicas_add_up_although_their_periods_differ() {
        let sums = by_workload(&[
            flow(80, 60, &[1; 60]),
            flow(81, 60, &[1]),
            flow(80, 120, &[1; 120]),
        ]);
        let figures = sums.into_iter().map(|sum| {
            (
                sum.total.unwrap().response_count(),
                sum.recent.unwrap().response_count(),
                sum.recent_millis,
            )
        });
        assert_eq!(figures.collect::<Vec<_>>(), [(180, 240, 120_000), (1, 1, 60_000)]);
    }

    #[test]
    fn quantiles_are_interpolated_and_end_at_the_last_bound() {
        let counters = flow(80, 60, &[2, 60, 90, 60_000]).total.unwrap();
        assert_eq!(latency(&counters, 0.5), Some(Duration::from_millis(75)));
        assert_eq!(latency(&counters, 0.99), Some(Duration::from_secs(10)));
        assert_eq!(latency(&FlowCounters::default(), 0.5), None);
    }
}
