//! The quality of the path to one node: whether it loses many probes, or the large ones.

/// The probes whose fate is remembered.
const WINDOW: u16 = 128;

/// The latest probes, whose replies may still come.
const IN_FLIGHT: u32 = 8;

/// Separate gaps in the window that make a path lossy: about a tenth of the probes. An outage is one gap, however long.
const GAPS_MAX: u32 = 12;

/// A link that flaps has few gaps, and long ones: so many, with a fifth of the probes, make a path lossy too.
const FLAPS_MAX: u32 = 3;
const FLAPPED_PROBES_MAX: u32 = 24;

/// A lossy path is good again once this many probes have at most one gap.
const RECOVERY: u32 = 64;

/// Small probes between two large ones: normally, after a lost one, and while the path is known to be narrow.
const LARGE_EVERY: u8 = 50;
const LARGE_EVERY_IN_DOUBT: u8 = 3;
const LARGE_EVERY_WHILE_NARROW: u8 = 12;

/// Large probes in a row that were lost among answered small ones, after which a path is narrow.
const LARGE_MISSES_MAX: u8 = 8;

#[derive(Debug, Default)]
pub(super) struct Path {
    /// The sequence number of the last probe.
    sequence: u16,
    /// A bit for each small probe without a reply, the last one lowest.
    lost: u128,
    is_lossy: bool,
    /// Small probes until the next large one.
    until_large: u8,
    /// Small probes since a large one that has no reply yet.
    since_large: Option<u8>,
    large_misses: u8,
}

impl Path {
    /// Paths with different `phase`s have their large probes in different rounds.
    pub(super) fn new(phase: usize) -> Self {
        Self {
            until_large: (phase % usize::from(LARGE_EVERY)) as u8,
            ..Self::default()
        }
    }

    /// Records a small probe. Returns its sequence number, and whether a large one goes with it.
    pub(super) fn probe(&mut self) -> (u16, bool) {
        self.judge_losses();
        self.judge_large();
        self.sequence = self.sequence.wrapping_add(1);
        self.lost = self.lost << 1 | 1;
        let is_large = self.until_large == 0;
        if is_large {
            self.until_large = LARGE_EVERY;
            self.since_large = Some(0);
        }
        self.until_large -= 1;
        (self.sequence, is_large)
    }

    pub(super) fn on_reply(&mut self, sequence: u16) {
        let age = self.sequence.wrapping_sub(sequence);
        if age < WINDOW {
            self.lost &= !(1 << age);
        }
    }

    /// Also a late one counts.
    pub(super) fn on_large_reply(&mut self) {
        self.since_large = None;
        self.large_misses = 0;
        self.until_large = LARGE_EVERY - 1;
    }

    pub(super) fn is_lossy(&self) -> bool {
        self.is_lossy
    }

    /// True if it drops packets of full size, and not small ones.
    pub(super) fn is_narrow(&self) -> bool {
        self.large_misses >= LARGE_MISSES_MAX
    }

    fn judge_losses(&mut self) {
        let settled = self.lost >> IN_FLIGHT;
        let gaps = settled & !(settled >> 1);
        if !self.is_lossy {
            let flaps = gaps.count_ones() >= FLAPS_MAX && settled.count_ones() >= FLAPPED_PROBES_MAX;
            self.is_lossy = flaps || gaps.count_ones() >= GAPS_MAX;
        } else if (gaps & ((1 << RECOVERY) - 1)).count_ones() <= 1 {
            self.is_lossy = false;
            self.lost &= (1 << IN_FLIGHT) - 1;
        }
    }

    /// A large probe counts as lost once the small one that went with it is answered.
    fn judge_large(&mut self) {
        let Some(age) = self.since_large else { return };
        let age = age + 1;
        self.since_large = Some(age);
        if age < LARGE_EVERY_IN_DOUBT {
            return;
        }
        // The replies of a far node may be on their way.
        let is_answered = self.lost >> (age - 1) & 1 == 0;
        if !is_answered && u32::from(age) < IN_FLIGHT {
            return;
        }
        self.since_large = None;
        if is_answered && !self.is_lossy {
            self.large_misses = self.large_misses.saturating_add(1);
        }
        if self.large_misses > 0 {
            let is_sure = self.is_narrow() || !is_answered;
            self.until_large = if is_sure { LARGE_EVERY_WHILE_NARROW } else { 0 };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Plays probes whose replies come `delay` probes later. Returns the number of large probes.
    fn play(path: &mut Path, count: u16, delay: u16, passes: impl Fn(u16, bool) -> bool) -> usize {
        let mut sent = Vec::new();
        for index in 0..count {
            sent.push(path.probe());
            let Some(&(sequence, is_large)) = index.checked_sub(delay).map(|at| &sent[usize::from(at)])
            else {
                continue;
            };
            if is_large && passes(sequence, true) {
                path.on_large_reply();
            }
            if passes(sequence, false) {
                path.on_reply(sequence);
            }
        }
        sent.iter().filter(|(_, is_large)| *is_large).count()
    }

    #[test]
    fn paths_are_judged_within_a_hundred_probes() {
        type Passes = fn(u16, bool) -> bool;
        let cases: [(&str, u16, Passes, (bool, bool)); 10] = [
            ("good", 0, |_, _| true, (false, false)),
            ("far", 5, |_, _| true, (false, false)),
            ("dead", 0, |_, _| false, (false, false)),
            ("an outage", 0, |at, _| !(10..70).contains(&at), (false, false)),
            ("loses 4 %", 0, |at, _| at % 25 != 0, (false, false)),
            ("loses 20 %", 0, |at, _| at % 5 != 0, (true, false)),
            ("flaps", 0, |at, _| at % 20 < 8, (true, false)),
            (
                "two outages",
                0,
                |at, _| !(10..30).contains(&at) && !(50..70).contains(&at),
                (false, false),
            ),
            ("narrow", 0, |_, is_large| !is_large, (false, true)),
            ("narrow and far", 2, |_, is_large| !is_large, (false, true)),
        ];
        for (name, delay, passes, expected) in cases {
            let mut path = Path::new(49);
            play(&mut path, 100, delay, passes);
            assert_eq!((path.is_lossy(), path.is_narrow()), expected, "{name}");
        }
    }

    #[test]
    fn a_path_that_is_mended_is_good_again() {
        let mut path = Path::new(0);
        play(&mut path, 100, 0, |_, is_large| !is_large);
        play(&mut path, 20, 0, |_, _| true);
        assert!(!path.is_narrow());
        play(&mut path, 200, 0, |at, _| at % 3 != 0);
        play(&mut path, 75, 0, |_, _| true);
        assert!(!path.is_lossy());
    }

    #[test]
    fn one_probe_in_50_is_large_on_a_good_or_dead_path() {
        assert_eq!(play(&mut Path::new(0), 500, 0, |_, _| true), 10);
        assert_eq!(play(&mut Path::new(0), 500, 0, |_, _| false), 10);
    }
}
