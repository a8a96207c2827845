//! Reproducible random numbers: the same seed gives the same sequence.

/// A pseudo-random number generator.
pub struct SeededRng(u64);

impl SeededRng {
    /// With the seed in `SKEP_SEED`, or else this one; prints it, so that a failure can be reproduced.
    pub fn new(what: &str, seed: u64) -> Self {
        let given = std::env::var("SKEP_SEED").ok();
        let seed = given.map_or(seed, |text| text.parse().expect("SKEP_SEED is a number"));
        eprintln!("{what}: SKEP_SEED={seed}");
        Self(seed)
    }

    /// A number from `low` up to, not including, `high`.
    pub fn between(&mut self, low: u64, high: u64) -> u64 {
        low + self.next() % (high - low)
    }

    /// A random index of a list of this length.
    pub fn index(&mut self, len: usize) -> usize {
        usize::try_from(self.next() % len as u64).expect("below a length")
    }

    /// True with the probability of one in `many`.
    pub fn one_in(&mut self, many: u64) -> bool {
        self.next().is_multiple_of(many)
    }

    /// The SplitMix64 generator.
    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }
}
