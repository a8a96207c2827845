//! The usage of a workload's containers: a decaying histogram of CPU, and daily peaks of memory.

use std::collections::{BTreeMap, HashMap};

use skep_api::{Pod, Time};
use skep_proto::{PodUsage, Usage};
use skep_state::State;

use super::workload_of;

const HOUR_MILLIS: i64 = 3_600_000;
const HALF_LIFE_HOURS: f64 = 24.0;
const PEAK_DAYS: usize = 8;
const FIRST_BUCKET_MILLICORES: f64 = 5.0;
const BUCKET_RATIO: f64 = 1.05;

/// Profiles by the uid of their workload, so that they outlast pods and rollouts.
#[derive(Debug, Default)]
pub(crate) struct Profiles(HashMap<String, Vec<Profile>>);

/// One container, over all replicas.
#[derive(Debug, Default)]
pub(super) struct Profile {
    container: String,
    /// The first and the latest reading.
    pub(super) span: Option<(Time, Time)>,
    /// Weights by bucket.
    cpu: BTreeMap<u8, f64>,
    /// The day of the latest reading first.
    memory_peaks: [u64; PEAK_DAYS],
}

impl Profiles {
    /// Starts profiles for the containers of the pod's workload, if it has one; returns its uid.
    pub(crate) fn register(&mut self, state: &State, pod: &Pod) -> Option<String> {
        let workload = workload_of(state, pod)?;
        let spec = &workload.pod_template()?.0.spec;
        let profiles = self.0.entry(workload.meta().uid.clone()).or_default();
        profiles.retain(|profile| spec.container(&profile.container).is_some());
        for container in spec.lasting_containers() {
            if profiles.iter().all(|profile| profile.container != container.name) {
                profiles.reserve_exact(1);
                profiles.push(Profile {
                    container: container.name.clone(),
                    ..Profile::default()
                });
            }
        }
        Some(workload.meta().uid.clone())
    }

    pub(crate) fn observe(&mut self, workload: &str, pod: &PodUsage, now: Time) {
        for profile in self.0.get_mut(workload).into_iter().flatten() {
            let container = pod.containers.iter().find(|one| one.name == profile.container);
            if let Some(usage) = container.and_then(|one| one.usage.as_ref()) {
                profile.observe(usage, now);
            }
        }
    }

    /// Drops the profiles of deleted workloads.
    pub(crate) fn sweep(&mut self, state: &State) {
        self.0.retain(|uid, _| state.by_uid(uid).is_some());
    }

    pub(super) fn get(&self, workload: &str, container: &str) -> Option<&Profile> {
        self.0
            .get(workload)?
            .iter()
            .find(|profile| profile.container == container)
    }
}

impl Profile {
    fn observe(&mut self, usage: &Usage, now: Time) {
        let (first, latest) = self.span.unwrap_or((now, now));
        self.span = Some((first, now));
        self.age(latest.as_millis() / HOUR_MILLIS, now.as_millis() / HOUR_MILLIS);
        let bucket = (usage.nanocores as f64 / 1e6 / FIRST_BUCKET_MILLICORES)
            .log(BUCKET_RATIO)
            .ceil() as u8;
        *self.cpu.entry(bucket).or_default() += f64::from(usage.window_millis);
        self.memory_peaks[0] = self.memory_peaks[0].max(usage.working_set_bytes);
    }

    fn age(&mut self, from_hour: i64, to_hour: i64) {
        if to_hour <= from_hour {
            return;
        }
        let factor = 0.5_f64.powf((to_hour - from_hour) as f64 / HALF_LIFE_HOURS);
        self.cpu.values_mut().for_each(|weight| *weight *= factor);
        let days = PEAK_DAYS.min((to_hour / 24 - from_hour / 24) as usize);
        self.memory_peaks.rotate_right(days);
        self.memory_peaks[..days].fill(0);
    }

    /// The upper end of the bucket that holds the quantile, in millicores.
    pub(super) fn cpu_quantile(&self, quantile: f64) -> f64 {
        let mut remaining = self.cpu.values().sum::<f64>() * quantile;
        let bucket = self.cpu.iter().find(|(_, weight)| {
            remaining -= **weight;
            remaining <= 0.0
        });
        FIRST_BUCKET_MILLICORES * BUCKET_RATIO.powi(bucket.map_or(0, |(index, _)| (*index).into()))
    }

    pub(super) fn memory_peak(&self) -> f64 {
        self.memory_peaks.into_iter().max().unwrap_or(0) as f64
    }
}
