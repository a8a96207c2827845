//! Evaluates eviction thresholds over time. Pure.

use std::{collections::BTreeMap, time::Duration};

use skep_agent_node::config::{Amount, EvictionConfig, Pressure, Signal};
use skep_api::Time;

use super::{gains::Gains, levels::Levels, shortage::Shortage};

/// Remembers since when thresholds are crossed, and recent pressures.
#[derive(Clone, Debug, Default)]
pub(super) struct Thresholds {
    /// Soft thresholds that are crossed without interruption, and since when.
    soft_since: BTreeMap<Signal, Time>,
    /// The last time of each pressure, with its description.
    short_at: BTreeMap<Pressure, (Time, String)>,
    pub(super) gains: Gains,
}

/// The result of a measurement.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Evaluation {
    /// Current and recent pressures with their descriptions.
    pub(super) pressures: BTreeMap<Pressure, String>,
    /// The most urgent threshold for which a pod has to be evicted now.
    pub(super) act: Option<Shortage>,
}

/// Termination grace period of an immediate eviction: enough for a signal.
const IMMEDIATE_GRACE: Duration = Duration::from_secs(1);

impl Thresholds {
    /// Evaluates a measurement.
    pub(super) fn observe(&mut self, config: &EvictionConfig, levels: &Levels, now: Time) -> Evaluation {
        let hard = crossed(
            levels,
            config.hard.iter().map(|(signal, amount)| (*signal, *amount)),
        );
        let soft = crossed(
            levels,
            config.soft.iter().map(|(signal, soft)| (*signal, soft.amount)),
        );
        self.soft_since
            .retain(|signal, _| soft.iter().any(|short| short.signal == *signal));
        for short in &soft {
            self.soft_since.entry(short.signal).or_insert(now);
        }
        for short in hard.iter().chain(&soft) {
            // The description stays that of the first measurement: otherwise the node's status would be written each time.
            let words = || (now, short.to_string());
            self.short_at
                .entry(short.signal.pressure())
                .or_insert_with(words)
                .0 = now;
        }
        self.short_at
            .retain(|_, (at, _)| *at == now || now.since(*at) < config.transition);
        self.gains.observe(&hard.iter().chain(&soft).collect::<Vec<_>>());
        let due = soft.into_iter().filter(|short| {
            let grace = config.soft.get(&short.signal).map(|soft| soft.grace);
            let since = self.soft_since.get(&short.signal);
            since
                .zip(grace)
                .is_some_and(|(since, grace)| now.since(*since) >= grace)
        });
        let due = due.map(|short| Shortage {
            grace: config.pod_grace_max,
            ..short
        });
        // Of two thresholds for a signal, the hard one takes precedence.
        let act = hard
            .into_iter()
            .chain(due)
            .filter(|short| self.gains.allow(short))
            .min_by_key(|short| short.signal);
        Evaluation {
            pressures: self
                .short_at
                .iter()
                .map(|(pressure, (_, why))| (*pressure, why.clone()))
                .collect(),
            act,
        }
    }
}

/// A signal that cannot be measured is not crossed.
fn crossed(levels: &Levels, thresholds: impl Iterator<Item = (Signal, Amount)>) -> Vec<Shortage> {
    let short = thresholds.filter_map(|(signal, amount)| {
        let level = levels.get(&signal).filter(|level| level.capacity > 0)?;
        let threshold = amount.of(level.capacity);
        (level.available < threshold).then_some(Shortage {
            signal,
            threshold,
            available: level.available,
            grace: IMMEDIATE_GRACE,
        })
    });
    short.collect()
}

#[cfg(test)]
mod tests {
    use skep_agent_node::config::SoftThreshold;

    use super::*;
    use crate::eviction::levels::Level;

    fn levels(memory: u64, disk: u64) -> Levels {
        let level = |available| Level {
            available,
            capacity: 1000,
        };
        [
            (Signal::MemoryAvailable, level(memory)),
            (Signal::NodefsAvailable, level(disk)),
        ]
        .into()
    }

    fn config() -> EvictionConfig {
        let soft = SoftThreshold {
            amount: Amount::Quantity(500),
            grace: Duration::from_secs(60),
        };
        EvictionConfig {
            hard: [
                (Signal::MemoryAvailable, Amount::Quantity(100)),
                (Signal::NodefsAvailable, Amount::Share(1000)),
            ]
            .into(),
            soft: [(Signal::MemoryAvailable, soft)].into(),
            pod_grace_max: Duration::from_secs(20),
            ..EvictionConfig::default()
        }
    }

    fn at(secs: i64) -> Time {
        Time::from_secs(secs)
    }

    #[test]
    fn a_hard_threshold_acts_at_once_and_memory_comes_first() {
        let mut thresholds = Thresholds::default();
        assert_eq!(
            thresholds.observe(&config(), &levels(900, 100), at(0)),
            Evaluation::default()
        );
        let evaluation = thresholds.observe(&config(), &levels(99, 99), at(10));
        let short = evaluation.act.unwrap();
        assert_eq!(
            (short.signal, short.grace),
            (Signal::MemoryAvailable, IMMEDIATE_GRACE)
        );
        assert_eq!(evaluation.pressures.len(), 2);
        assert_eq!(
            evaluation.pressures[&Pressure::Memory],
            "memory.available fell to 0, below 0"
        );
    }

    #[test]
    fn a_soft_threshold_acts_when_it_was_crossed_for_long_enough_without_a_break() {
        let mut thresholds = Thresholds::default();
        let mut act = |memory, secs| thresholds.observe(&config(), &levels(memory, 900), at(secs)).act;
        assert_eq!(act(400, 0), None);
        assert_eq!(act(400, 59), None);
        assert_eq!(act(600, 60), None, "a break");
        assert_eq!(act(400, 61), None);
        assert_eq!(act(400, 120), None);
        assert_eq!(act(400, 121).unwrap().grace, Duration::from_secs(20));
        assert_eq!(
            act(50, 122).unwrap().grace,
            IMMEDIATE_GRACE,
            "and below the hard one at once"
        );
    }

    #[test]
    fn the_node_reports_pressure_for_a_while() {
        let mut thresholds = Thresholds::default();
        let mut is_pressed = |memory, secs| {
            let evaluation = thresholds.observe(&config(), &levels(memory, 900), at(secs));
            (
                evaluation.pressures.contains_key(&Pressure::Memory),
                evaluation.act.is_some(),
            )
        };
        assert_eq!(
            is_pressed(400, 0),
            (true, false),
            "a soft threshold shows before it acts"
        );
        assert_eq!(is_pressed(900, 10), (true, false));
        assert_eq!(is_pressed(900, 299), (true, false));
        assert_eq!(is_pressed(900, 300), (false, false));
    }

    #[test]
    fn an_unmeasured_signal_crosses_no_threshold() {
        let mut thresholds = Thresholds::default();
        assert_eq!(
            thresholds.observe(&config(), &Levels::new(), at(0)),
            Evaluation::default()
        );
        let none = Level::default();
        let unknown = [(Signal::MemoryAvailable, none)].into();
        assert_eq!(
            thresholds.observe(&config(), &unknown, at(0)),
            Evaluation::default()
        );
    }
}
