//! Evaluates eviction thresholds over time. Pure.

use std::{cmp::Reverse, collections::BTreeMap, time::Duration};

use skep_agent_node::{
    Pressures, Scarcity,
    config::{Amount, EvictionConfig, Pressure, Signal},
};
use skep_api::Time;

use super::{gains::Gains, levels::Levels, shortage::Shortage};

/// Remembers since when thresholds are crossed, and recent pressures.
#[derive(Clone, Debug, Default)]
pub(super) struct Thresholds {
    /// Soft thresholds that are crossed without interruption, and since when.
    soft_since: BTreeMap<Signal, Time>,
    /// The last time of each pressure, with its description.
    short_at: BTreeMap<Pressure, (Time, Scarcity)>,
    pub(super) gains: Gains,
}

/// The result of a measurement.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Evaluation {
    /// Current and recent pressures with their descriptions.
    pub(super) pressures: Pressures,
    /// The most urgent threshold for which a pod has to be evicted now.
    pub(super) act: Option<Shortage>,
}

/// Termination grace period of an immediate eviction: enough for a signal.
const IMMEDIATE_GRACE: Duration = Duration::from_secs(1);

impl Thresholds {
    /// Evaluates a measurement.
    pub(super) fn observe(&mut self, config: &EvictionConfig, levels: &Levels, now: Time) -> Evaluation {
        let hard = config.hard.iter();
        let hard = Vec::from_iter(hard.filter_map(|(signal, amount)| crossed(levels, *signal, *amount)));
        let soft = config.soft.iter();
        let soft = BTreeMap::from_iter(
            soft.filter_map(|(signal, soft)| Some((*signal, crossed(levels, *signal, soft.amount)?))),
        );
        self.soft_since.retain(|signal, _| soft.contains_key(signal));
        let mut due = hard.clone();
        for (signal, short) in &soft {
            let since = *self.soft_since.entry(*signal).or_insert(now);
            if now.since(since) >= config.soft[signal].grace {
                due.push(Shortage {
                    grace: config.pod_grace_max,
                    ..short.clone()
                });
            }
        }
        let all = Vec::from_iter(hard.iter().chain(soft.values()));
        // The transition period keeps evicted pods from returning at once. Without any, it would only keep the node closed.
        let is_over = |signal| self.gains.has_spared(signal) && !all.iter().any(|short| short.is_of_disk());
        self.short_at.retain(|_, (_, scarcity)| !is_over(scarcity.signal));
        self.gains.observe(&all);
        self.record(&all, now);
        self.short_at
            .retain(|_, (at, _)| *at == now || now.since(*at) < config.transition);
        // Of two thresholds for a signal, the hard one takes precedence, and then the higher one.
        due.sort_by_key(|short| (short.signal, short.grace, Reverse(short.threshold)));
        due.dedup_by_key(|short| short.signal);
        let act = due.into_iter().find(|short| self.gains.allow(short));
        Evaluation {
            pressures: self
                .short_at
                .iter()
                .map(|(pressure, (_, why))| (*pressure, why.clone()))
                .collect(),
            act,
        }
    }

    /// A description stays that of its signal's first measurement: otherwise the node's status would be written each time.
    fn record(&mut self, all: &[&Shortage], now: Time) {
        for pressure in [Pressure::Memory, Pressure::Disk, Pressure::Pid] {
            let own = || all.iter().filter(|short| short.signal.pressure() == pressure);
            let Some(urgent) = own().min_by_key(|short| short.signal) else {
                continue;
            };
            let known = self.short_at.remove(&pressure).map(|(_, known)| known);
            let known = known.filter(|known| known.signal == urgent.signal);
            let scarcity = Scarcity {
                signal: urgent.signal,
                description: known.map_or_else(|| urgent.to_string(), |known| known.description),
                is_foreign: own().all(|short| self.gains.has_spared(short.signal) && !short.is_critical()),
            };
            self.short_at.insert(pressure, (now, scarcity));
        }
    }
}

/// A signal that cannot be measured is not crossed. Two signals of one disk are one shortage, under one name.
fn crossed(levels: &Levels, signal: Signal, amount: Amount) -> Option<Shortage> {
    let level = levels.get(&signal).filter(|level| level.capacity > 0)?;
    let threshold = amount.of(level.capacity);
    (level.available < threshold).then_some(Shortage {
        signal: level.same_as.unwrap_or(signal),
        threshold,
        available: level.available,
        grace: IMMEDIATE_GRACE,
    })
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
            same_as: None,
        };
        [
            (Signal::MemoryAvailable, level(memory)),
            (Signal::NodefsAvailable, level(disk)),
        ]
        .into()
    }

    #[test]
    fn a_pressure_for_which_no_pod_was_evicted_ends_with_its_shortage() {
        let pressures_after = |is_spared: bool| {
            let config = EvictionConfig::default();
            let mut thresholds = Thresholds::default();
            let disk = |available| {
                Levels::from([(
                    Signal::NodefsAvailable,
                    levels(0, available)[&Signal::NodefsAvailable],
                )])
            };
            let short = thresholds
                .observe(&config, &disk(1), Time::from_secs(0))
                .act
                .unwrap();
            if is_spared {
                thresholds.gains.spare(&short);
            } else {
                thresholds.gains.begin(&short);
            }
            thresholds
                .observe(&config, &disk(900), Time::from_secs(10))
                .pressures
                .len()
        };
        assert_eq!([true, false].map(pressures_after), [0, 1]);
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
            evaluation.pressures[&Pressure::Memory].description,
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
    fn two_signals_of_one_disk_are_one_shortage_which_is_foreign_until_it_is_critical() {
        let mut thresholds = Thresholds::default();
        let config = EvictionConfig::default();
        let disk = |available| {
            let level = |same_as| Level {
                available,
                capacity: 1000,
                same_as,
            };
            Levels::from([
                (Signal::NodefsAvailable, level(None)),
                (Signal::ImagefsAvailable, level(Some(Signal::NodefsAvailable))),
            ])
        };
        let short = thresholds.observe(&config, &disk(70), at(0)).act.unwrap();
        thresholds.gains.spare(&short);
        let spared = thresholds.observe(&config, &disk(70), at(10));
        assert_eq!(spared.act, None);
        assert!(spared.pressures[&Pressure::Disk].is_foreign);
        assert!(!thresholds.observe(&config, &disk(19), at(20)).pressures[&Pressure::Disk].is_foreign);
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
