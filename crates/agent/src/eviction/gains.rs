//! Checks whether evictions free any space on a disk. Pure.

use std::collections::BTreeMap;

use skep_agent_node::config::Signal;

use super::shortage::Shortage;

/// Divisor: an eviction has to free at least a tenth of what is missing; if the largest pod frees less, something else is
/// filling the disk.
const GAIN_MIN: u64 = 10;

/// Divisor: after a futile eviction, the next one waits until the available amount has dropped by a tenth of the threshold, or
/// by half.
const LOSS_MIN: u64 = 10;

/// Measuring pods takes a walk over their files. If none was worth evicting, that is repeated after so many rounds, or once enough
/// is gone for one to be.
const ROUNDS_SKIPPED_MAX: u32 = 30;

/// The effect of past evictions.
#[derive(Clone, Debug, Default)]
pub(super) struct Gains {
    /// The signal of the last eviction, and the available amount before it.
    last: Option<(Signal, u64)>,
    /// The available amount after a futile eviction, by signal.
    futile: BTreeMap<Signal, u64>,
    /// The signals for which no pod was worth evicting: the available amount then, and the rounds since.
    spared: BTreeMap<Signal, (u64, u32)>,
}

impl Gains {
    /// Records an eviction.
    pub(super) fn begin(&mut self, short: &Shortage) {
        self.last = short.is_of_disk().then_some((short.signal, short.available));
        self.futile.remove(&short.signal);
        self.spared.remove(&short.signal);
    }

    /// Records that no pod is worth evicting; true if that is new.
    pub(super) fn spare(&mut self, short: &Shortage) -> bool {
        short.is_of_disk() && self.spared.insert(short.signal, (short.available, 0)).is_none()
    }

    /// True if the pods do not hold what is missing.
    pub(super) fn has_spared(&self, signal: Signal) -> bool {
        self.spared.contains_key(&signal)
    }

    /// Records that the evicted pod has terminated; true if that has freed nothing.
    pub(super) fn end(&mut self, short: &Shortage) -> bool {
        let Some((signal, before)) = self.last.take() else {
            return false;
        };
        let won = short.available.saturating_sub(before);
        let missing = short.threshold.saturating_sub(before);
        let is_futile = signal == short.signal && won < missing.div_ceil(GAIN_MIN);
        if is_futile {
            self.futile.insert(signal, short.available);
        }
        is_futile
    }

    /// Forgets signals above their threshold.
    pub(super) fn observe(&mut self, short: &[&Shortage]) {
        let is_short = |signal: Signal| short.iter().any(|short| short.signal == signal);
        self.futile.retain(|signal, _| is_short(*signal));
        self.spared.retain(|signal, (_, rounds)| {
            *rounds = rounds.saturating_add(1);
            is_short(*signal)
        });
        self.last.take_if(|(signal, _)| !is_short(*signal));
    }

    /// False if another eviction would be futile, too.
    pub(super) fn allow(&self, short: &Shortage) -> bool {
        let has_lost = |amount: u64, left: u64| short.available.saturating_add(amount) < left;
        let futile = self.futile.get(&short.signal);
        let spared = self.spared.get(&short.signal);
        futile.is_none_or(|&left| has_lost((short.threshold / LOSS_MIN).min(left / 2), left))
            && spared.is_none_or(|&(left, rounds)| {
                rounds >= ROUNDS_SKIPPED_MAX || has_lost(short.gain_min(), left)
            })
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn short(signal: Signal, available: u64) -> Shortage {
        Shortage {
            signal,
            threshold: 1000,
            available,
            grace: Duration::ZERO,
        }
    }

    #[test]
    fn an_eviction_that_wins_nothing_is_the_last_until_less_is_left() {
        let disk = |available| short(Signal::NodefsAvailable, available);
        let mut gains = Gains::default();
        gains.begin(&disk(500));
        assert!(!gains.end(&disk(550)), "a tenth of what is missing");
        assert!(gains.allow(&disk(550)));
        gains.begin(&disk(550));
        assert!(gains.end(&disk(560)));
        assert!(!gains.allow(&disk(560)) && !gains.allow(&disk(460)));
        assert!(gains.allow(&disk(459)), "somebody goes on writing");
        gains.observe(&[]);
        assert!(gains.allow(&disk(560)), "there was enough meanwhile");
    }

    #[test]
    fn spared_pods_are_measured_again_after_a_while_or_when_less_is_left() {
        let disk = |available| short(Signal::NodefsInodesFree, available);
        let mut gains = Gains::default();
        assert!(gains.spare(&disk(500)) && !gains.spare(&disk(500)));
        assert!(!gains.allow(&disk(450)) && gains.allow(&disk(350)));
        (0..ROUNDS_SKIPPED_MAX).for_each(|_| gains.observe(&[&disk(500)]));
        assert!(gains.allow(&disk(500)));
    }

    #[test]
    fn memory_is_released_in_any_case() {
        let memory = short(Signal::MemoryAvailable, 500);
        let mut gains = Gains::default();
        gains.begin(&memory);
        assert!(!gains.end(&memory));
        assert!(gains.allow(&memory));
    }
}
