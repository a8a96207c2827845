//! The recent CPU and memory use of a pod or a node, for graphs.

use serde::Serialize;
use skep_api::Time;
use skep_proto::Usage;

const STEP_MILLIS: i64 = 15_000;
const STEPS: usize = 60;

/// A point of a graph. Points are 15 s apart, and reach back 15 minutes.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Point {
    /// Since the Unix epoch, by the server's clock.
    pub time_millis: i64,
    /// CPU use.
    pub cores: f64,
    /// The working set.
    pub memory_bytes: f64,
}

/// A ring buffer indexed by step number, so that the series of all nodes line up.
#[derive(Debug)]
pub(crate) struct Series {
    newest: i64,
    /// Cores and bytes; `GAP` where there was no reading.
    slots: Box<[[f32; 2]; STEPS]>,
}

const GAP: [f32; 2] = [f32::NAN; 2];

impl Default for Series {
    fn default() -> Self {
        Self {
            newest: 0,
            slots: Box::new([GAP; STEPS]),
        }
    }
}

impl Series {
    /// Records a reading for the current step, and for skipped steps within its window.
    pub(crate) fn push(&mut self, usage: &Usage, now: Time) {
        let value = [usage.nanocores as f32 / 1e9, usage.working_set_bytes as f32];
        let current = step(now.as_millis());
        let covered = step(now.as_millis() - i64::from(usage.window_millis));
        if current < self.newest {
            // The clock was set back.
            self.slots.fill(GAP);
        }
        for skipped in (self.newest + 1..current).rev().take(STEPS) {
            self.slots[slot(skipped)] = if skipped >= covered { value } else { GAP };
        }
        self.slots[slot(current)] = value;
        self.newest = current;
    }

    /// The newest value holds until the next reading: a sum must not dip because some nodes report later than others.
    fn at(&self, step: i64) -> Option<[f32; 2]> {
        let value = self.slots[slot(step.min(self.newest))];
        (self.newest - step < STEPS as i64 && !value[0].is_nan()).then_some(value)
    }
}

/// Adds series up, oldest point first. Steps without any reading are left out.
pub(crate) fn sum<'a>(all: impl Iterator<Item = &'a Series>, now: Time) -> Vec<Point> {
    let first = step(now.as_millis()) + 1 - STEPS as i64;
    let mut points: [Option<Point>; STEPS] = [None; STEPS];
    for series in all {
        for (point, step) in points.iter_mut().zip(first..) {
            let Some([cores, bytes]) = series.at(step) else {
                continue;
            };
            let point = point.get_or_insert(Point {
                time_millis: step * STEP_MILLIS,
                cores: 0.0,
                memory_bytes: 0.0,
            });
            point.cores += f64::from(cores);
            point.memory_bytes += f64::from(bytes);
        }
    }
    points.into_iter().flatten().collect()
}

fn step(millis: i64) -> i64 {
    millis.div_euclid(STEP_MILLIS)
}

fn slot(step: i64) -> usize {
    step.rem_euclid(STEPS as i64) as usize
}
