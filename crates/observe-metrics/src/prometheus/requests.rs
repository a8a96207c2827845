//! `apiserver_request_*`: counts and durations of requests to the Kubernetes API.

use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use super::{Exposition, Labels};

const BUCKET_SECONDS: [f64; 9] = [0.001, 0.005, 0.025, 0.1, 0.25, 1.0, 5.0, 30.0, f64::INFINITY];

/// Further pairs of verb and resource are counted without these labels.
const SERIES_MAX: usize = 1000;

/// Requests by verb and resource.
#[derive(Debug, Default)]
pub struct Requests(Mutex<BTreeMap<[String; 2], Histogram>>);

#[derive(Clone, Debug, Default)]
struct Histogram {
    codes: BTreeMap<u16, u64>,
    /// Cumulative.
    buckets: [u64; BUCKET_SECONDS.len()],
    seconds: f64,
}

impl Requests {
    /// Counts an answer. `verb` is an HTTP method, or a verb of authorization.
    pub fn observe(&self, verb: &str, resource: &str, code: u16, took: Duration) {
        let verb = match verb {
            "create" => "POST",
            "update" => "PUT",
            "deletecollection" => "DELETE",
            other => other,
        };
        let mut all = self.lock();
        let mut key = [verb.to_ascii_uppercase(), resource.to_owned()];
        if key.iter().any(|label| label.len() > 63) || all.len() >= SERIES_MAX && !all.contains_key(&key) {
            key = Default::default();
        }
        let histogram = all.entry(key).or_default();
        *histogram.codes.entry(code).or_default() += 1;
        histogram.seconds += took.as_secs_f64();
        for (count, bound) in histogram.buckets.iter_mut().zip(BUCKET_SECONDS) {
            *count += u64::from(took.as_secs_f64() <= bound);
        }
    }

    /// Writes both families.
    pub fn write(&self, out: &mut Exposition<'_>) {
        // A copy, because the sink may block.
        let all = self.lock().clone();
        let labelled = all
            .iter()
            .map(|([verb, resource], one)| (Labels::new(&[("verb", verb), ("resource", resource)]), one));
        out.group("apiserver_request", labelled)
            .samples("total", "Answered requests.", |histogram, out| {
                for (code, count) in &histogram.codes {
                    out.put(&[("code", &code.to_string())], *count);
                }
            })
            .family(
                "duration_seconds",
                "histogram",
                "Time to the answer's head.",
                &|histogram, out| {
                    for (count, bound) in histogram.buckets.into_iter().zip(BUCKET_SECONDS) {
                        out.put_suffixed(
                            "_bucket",
                            &[("le", &bound.to_string().replace("inf", "+Inf"))],
                            count as f64,
                        );
                    }
                    out.put_suffixed("_sum", &[], histogram.seconds);
                    out.put_suffixed("_count", &[], histogram.codes.values().sum::<u64>() as f64);
                },
            );
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<[String; 2], Histogram>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
