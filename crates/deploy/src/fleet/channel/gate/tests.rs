//! Rollouts to a simulated fleet.

use super::*;

/// Sites that install at once whatever they are offered; a revision `broken` is rejected.
struct Fleet {
    plan: Plan,
    sites: Sites,
    seconds: i64,
}

impl Fleet {
    fn of(count: usize) -> Self {
        let sites = (0..count)
            .map(|number| (number.to_string(), Site::default()))
            .collect();
        Self {
            plan: Plan::default(),
            sites,
            seconds: 0,
        }
    }

    fn publish(&mut self, revision: &str, first: &[&str], max_failures: usize) {
        let rollout = Rollout {
            first: first.iter().map(|name| (*name).to_owned()).collect(),
            waves: vec![
                WaveSize::Clusters(1),
                WaveSize::Percent(25),
                WaveSize::Percent(100),
            ],
            max_failures,
            min_healthy_seconds: 60,
        };
        let release = Published {
            revision: revision.to_owned(),
            ..Published::default()
        };
        self.plan.publish(release, rollout, &self.sites);
    }

    /// Each of these sites reports and asks once, a minute later than in the last round.
    fn round(&mut self, online: impl IntoIterator<Item = usize>) {
        self.seconds += 60;
        for name in online.into_iter().map(|number| number.to_string()) {
            let now = Time::from_secs(self.seconds);
            let site = self.sites.get_mut(&name).unwrap();
            site.record_report(site.report.clone(), now);
            let revision = self.plan.offer(&self.sites, &name).to_owned();
            let rejection = if revision == "broken" { "rolled back" } else { "" }.to_owned();
            let report = SiteReport {
                revision,
                rejection,
                health: "Healthy".to_owned(),
                ..SiteReport::default()
            };
            self.sites.get_mut(&name).unwrap().record_report(report, now);
        }
    }

    fn count(&self, revision: &str) -> usize {
        self.sites
            .values()
            .filter(|site| site.report.revision == revision)
            .count()
    }
}

#[test]
fn a_wave_opens_once_the_one_before_has_been_healthy_for_long_enough() {
    let mut fleet = Fleet::of(20);
    fleet.publish("one", &[], 0);
    let counts = [(); 3].map(|()| {
        fleet.round(0..20);
        fleet.count("one")
    });
    assert_eq!(counts, [1, 6, 20]);
}

#[test]
fn a_broken_release_stays_in_the_first_wave_whichever_third_is_off() {
    for shift in 0..30 {
        let mut fleet = Fleet::of(20);
        for (revision, expected) in [("one", 20), ("broken", 1), ("three", 20)] {
            fleet.publish(revision, &[], 0);
            for round in 0..12 {
                fleet.round(
                    (0..20)
                        .map(|site| (site * 7 + shift) % 20)
                        .filter(|site| (site + round + shift / 10) % 3 > 0),
                );
            }
            assert_eq!(fleet.count(revision), expected, "{revision}, shift {shift}");
        }
    }
}

#[test]
fn a_silent_site_keeps_its_slot_and_a_new_one_gets_the_stable_release() {
    let mut fleet = Fleet::of(8);
    fleet.publish("one", &[], 0);
    (0..4).for_each(|_| fleet.round(0..7));
    fleet.publish("two", &["3"], 0);
    fleet.round(0..8);
    (0..9).for_each(|_| fleet.round((0..8).filter(|site| *site != 3)));
    assert_eq!(
        (fleet.count("one"), &*fleet.sites["3"].report.revision),
        (7, "two")
    );
}

#[test]
fn a_release_that_is_replaced_in_its_last_wave_reaches_no_further_site() {
    let mut fleet = Fleet::of(8);
    fleet.publish("one", &[], 0);
    (0..4).for_each(|_| fleet.round(0..8));
    fleet.publish("two", &[], 0);
    (0..4).for_each(|_| fleet.round(0..5));
    fleet.publish("three", &["0"], 0);
    fleet.round(0..8);
    assert_eq!(
        ["one", "two", "three"].map(|revision| fleet.count(revision)),
        [3, 4, 1]
    );
}

#[test]
fn two_clusters_with_one_name_are_noticed_and_a_replaced_or_upgraded_one_is_not() {
    for (clusters, is_shared, healthy_since) in [
        (["", "a", "a"], false, 0),
        (["a", "b", "b"], false, 1),
        (["", "a", ""], false, 2),
        (["a", "b", "a"], true, 2),
    ] {
        let mut site = Site::default();
        for (second, cluster) in (0..).zip(clusters) {
            let report = SiteReport {
                cluster: cluster.to_owned(),
                health: "Healthy".to_owned(),
                ..SiteReport::default()
            };
            site.record_report(report, Time::from_secs(second));
        }
        let expected = (is_shared, Some(Time::from_secs(healthy_since)));
        assert_eq!((site.is_shared, site.healthy_since), expected, "{clusters:?}");
    }
}

#[test]
fn a_clone_is_noticed_and_restarts_and_elections_are_not() {
    let is_shared = |reporters: &str| {
        let mut site = Site::default();
        for reporter in reporters.chars() {
            let report = SiteReport {
                reporter: reporter.to_string(),
                ..SiteReport::default()
            };
            site.record_report(report, Time::from_secs(0));
        }
        site.is_shared
    };
    assert!(is_shared("aabbaba"));
    assert!(!is_shared("abcdefg") && !is_shared("aababbbcbccdcd"));
}

#[test]
fn publishing_again_with_more_failures_allowed_resumes() {
    let mut fleet = Fleet::of(8);
    fleet.publish("broken", &[], 0);
    (0..3).for_each(|_| fleet.round(0..8));
    assert_eq!(
        (fleet.count("broken"), fleet.plan.progress(&fleet.sites).wave),
        (1, 1)
    );
    fleet.publish("broken", &[], 1);
    (0..3).for_each(|_| fleet.round(0..8));
    assert_eq!((fleet.count("broken"), &*fleet.plan.stable), (2, ""));
}

/// The site 0 has only the first of two good releases, and a third is halted.
fn halted_with_a_site_behind(count: usize) -> Fleet {
    let mut fleet = Fleet::of(count);
    for (revision, first_online) in [("one", 0), ("two", 1), ("broken", 1)] {
        fleet.publish(revision, &[], 0);
        (0..4).for_each(|_| fleet.round(first_online..count));
    }
    fleet
}

#[test]
fn a_site_that_has_missed_a_good_release_gets_it_while_a_later_one_is_halted() {
    for count in [2, 8] {
        let mut fleet = halted_with_a_site_behind(count);
        fleet.round(0..count);
        assert_eq!(
            ["two", "broken"].map(|revision| fleet.count(revision)),
            [count - 1, 1]
        );
    }
}

#[test]
fn a_halt_does_not_spread_an_earlier_release_that_has_failed_since() {
    let mut fleet = halted_with_a_site_behind(8);
    fleet.sites.get_mut("7").unwrap().report.health = "Degraded".to_owned();
    assert_eq!(fleet.plan.offer(&fleet.sites, "0"), "one");
}
