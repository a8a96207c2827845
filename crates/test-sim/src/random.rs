//! Random choices, derived from the seed like all randomness in the process.

use rand::{
    RngExt,
    distr::uniform::{SampleRange, SampleUniform},
    seq::IndexedRandom,
};

/// A random number in a range.
pub(crate) fn range<T: SampleUniform>(range: impl SampleRange<T>) -> T {
    rand::rng().random_range(range)
}

/// True with this probability, in thousandths.
pub(crate) fn permille(times: u32) -> bool {
    range(0..1000) < times
}

/// A random element; `None` if there are none.
pub(crate) fn choose<T: Clone>(from: &[T]) -> Option<T> {
    from.choose(&mut rand::rng()).cloned()
}
