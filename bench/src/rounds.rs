//! Measures several contenders in interleaved rounds, so that a change of the machine's speed affects all of them.

use std::{
    array,
    time::{Duration, Instant},
};

/// The median of each of `F` figures for each contender. Another contender goes first in each round.
pub(crate) fn interleaved<C, const N: usize, const F: usize>(
    rounds: usize,
    contenders: &[C; N],
    mut measure: impl FnMut(&C) -> [f64; F],
) -> [[f64; F]; N] {
    let mut samples: [[Vec<f64>; F]; N] = array::from_fn(|_| array::from_fn(|_| Vec::new()));
    for index in (0..rounds).flat_map(|round| (round..round + N).map(|position| position % N)) {
        for (samples, figure) in samples[index].iter_mut().zip(measure(&contenders[index])) {
            samples.push(figure);
        }
    }
    samples.map(|figures| figures.map(|mut samples| median(&mut samples)))
}

/// As [`interleaved`], after a round that does not count.
pub(crate) fn warmed_up<C, const N: usize, const F: usize>(
    rounds: usize,
    contenders: &[C; N],
    mut measure: impl FnMut(&C) -> [f64; F],
) -> [[f64; F]; N] {
    interleaved(1, contenders, &mut measure);
    interleaved(rounds, contenders, measure)
}

pub(crate) fn median(samples: &mut [f64]) -> f64 {
    percentile(samples, 50)
}

/// `percent` is below 100.
pub(crate) fn percentile(samples: &mut [f64], percent: usize) -> f64 {
    *samples
        .select_nth_unstable_by(samples.len() * percent / 100, f64::total_cmp)
        .1
}

/// The duration of the work, in seconds.
pub(crate) fn timed<T>(work: impl FnOnce() -> T) -> f64 {
    let start = Instant::now();
    work();
    start.elapsed().as_secs_f64()
}

#[expect(clippy::disallowed_methods, reason = "the time is part of the measurement")]
pub(crate) fn wait(duration: Duration) {
    std::thread::sleep(duration);
}
