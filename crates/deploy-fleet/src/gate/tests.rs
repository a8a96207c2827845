//! Rollouts to a simulated fleet.

use skep_deploy_pull_plan::site::{Cause, SiteFinding, SiteReport};

use super::*;

/// Sites that install at once whatever they are offered; a revision `broken` is rejected. One that ends in `!` is required.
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
            max_restarts: None,
        };
        let release = Published {
            revision: revision.to_owned(),
            created: Some(Time::from_secs(self.seconds)),
            is_required: revision.ends_with('!'),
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
            self.plan.latch(&self.sites, now);
            let (revision, has_place) = self.plan.offer(&self.sites, &name);
            let site = self.sites.get_mut(&name).unwrap();
            if has_place {
                self.plan.latest().clone_into(&mut site.admitted);
            }
            if revision.is_empty() || revision == site.report.revision {
                continue;
            }
            let rejection = if revision.starts_with("broken") {
                "rolled back"
            } else {
                ""
            }
            .to_owned();
            let report = SiteReport {
                revision,
                rejection,
                health: "Healthy".to_owned(),
                ..SiteReport::default()
            };
            site.record_report(report, now);
            self.plan.latch(&self.sites, now);
        }
    }

    /// Publishes a release, and gives it the time to reach all of these sites.
    fn roll_out(&mut self, revision: &str, online: &std::ops::Range<usize>) {
        self.publish(revision, &[], 0);
        (0..8).for_each(|_| self.round(online.clone()));
    }

    fn now(&self) -> Time {
        Time::from_secs(self.seconds)
    }

    fn progress(&self) -> Progress {
        self.plan.progress(&self.sites, self.now())
    }

    fn site(&mut self, number: usize) -> &mut Site {
        self.sites.get_mut(&number.to_string()).unwrap()
    }

    /// The site reports with this change.
    fn report(&mut self, number: usize, change: impl FnOnce(&mut SiteReport)) {
        let now = self.now();
        let mut report = self.site(number).report.clone();
        change(&mut report);
        self.site(number).record_report(report, now);
        self.plan.latch(&self.sites, now);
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
    assert_eq!((fleet.count("broken"), fleet.progress().wave), (1, 1));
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
    assert_eq!(fleet.plan.offer(&fleet.sites, "0").0, "one");
}

#[test]
fn a_crash_begins_the_proof_anew_and_the_second_halts_until_a_person_resumes() {
    let mut fleet = Fleet::of(8);
    fleet.publish("one", &[], 0);
    fleet.round(0..1);
    fleet.seconds += 60;
    fleet.report(0, |report| report.crashes = 1);
    assert_eq!(fleet.plan.step(&fleet.sites["0"]), Step::Proving);
    fleet.report(0, |report| report.crashes = 2);
    assert_eq!(fleet.plan.step(&fleet.sites["0"]), Step::Failed);
    fleet.report(0, |report| report.crashes = 0);
    (0..4).for_each(|_| fleet.round(0..8));
    assert_eq!((fleet.count("one"), fleet.progress().is_halted), (1, true));
    fleet.plan.resume(&fleet.sites).unwrap();
    (0..4).for_each(|_| fleet.round(0..8));
    assert_eq!(fleet.count("one"), 8);
}

#[test]
fn a_resume_excuses_the_failures_so_far_and_no_further_one() {
    let mut fleet = Fleet::of(8);
    fleet.roll_out("broken", &(0..8));
    fleet.plan.resume(&fleet.sites).unwrap();
    (0..4).for_each(|_| fleet.round(0..8));
    assert_eq!((fleet.count("broken"), fleet.progress().is_halted), (2, true));
}

#[test]
fn a_halt_by_hand_outlasts_other_waves_and_keeps_the_release_from_becoming_stable() {
    let mut fleet = Fleet::of(2);
    fleet.roll_out("one", &(0..2));
    fleet.plan.halt("wrong prices".to_owned(), fleet.now()).unwrap();
    fleet.publish("one", &[], 5);
    assert!(fleet.progress().is_halted);
    fleet.publish("two", &[], 0);
    assert_eq!((&*fleet.plan.stable, fleet.progress().is_halted), ("", false));
}

#[test]
fn a_withdrawn_release_reaches_no_further_site_and_revives_no_broken_one() {
    let mut fleet = Fleet::of(8);
    fleet.roll_out("one", &(0..7));
    fleet.roll_out("broken", &(0..7));
    fleet.publish("three", &[], 0);
    fleet.round(1..7);
    for expected in [[6, 1, 1], [6, 1, 1]] {
        fleet.plan.withdraw(fleet.now()).unwrap();
        (0..4).for_each(|_| fleet.round(0..8));
        assert_eq!(
            ["one", "broken", "three"].map(|revision| fleet.count(revision)),
            expected
        );
    }
    assert_eq!(fleet.plan.step(&fleet.sites["1"]), Step::Withdrawn);
    fleet.roll_out("four", &(0..8));
    assert_eq!(fleet.count("four"), 8);
}

#[test]
fn held_and_pinned_sites_stay_and_hold_up_no_wave() {
    let mut fleet = Fleet::of(8);
    fleet.roll_out("one@1", &(0..8));
    fleet.site(0).is_held = true;
    fleet.roll_out("two@2", &(2..8));
    fleet.site(1).pinned = fleet
        .plan
        .pin_for("two", &["1".to_owned()], &fleet.sites)
        .unwrap()
        .to_owned();
    fleet.publish("three@3", &["0"], 0);
    (0..8).for_each(|_| fleet.round(0..8));
    assert_eq!(
        ["one@1", "two@2", "three@3"].map(|revision| fleet.count(revision)),
        [1, 1, 6]
    );
    let older = fleet.plan.pin_for("two", &["5".to_owned()], &fleet.sites);
    assert!(matches!(older, Err(SteeringError::Older { .. })));
}

#[test]
fn a_site_passes_each_required_release_and_a_new_one_none() {
    let mut fleet = Fleet::of(8);
    fleet.roll_out("one", &(0..7));
    for revision in ["two!", "three", "four!", "five"] {
        fleet.roll_out(revision, &(0..6));
    }
    let ways = [(); 4].map(|()| {
        fleet.round(6..8);
        [6, 7]
            .map(|number| fleet.site(number).report.revision.clone())
            .join(" ")
    });
    assert_eq!(ways, ["two! five", "four! five", "five five", "five five"]);
}

#[test]
fn the_correction_of_a_halted_release_is_required_in_its_place() {
    let mut fleet = Fleet::of(8);
    for revision in ["one", "broken!", "three"] {
        fleet.roll_out(revision, &(0..8));
    }
    assert_eq!(fleet.count("three"), 8);
    assert_eq!(
        Vec::from_iter(fleet.plan.releases.iter().map(|release| release.is_required)),
        [false, false, true]
    );
}

#[test]
fn a_silent_site_is_overdue_and_still_counts_for_its_wave() {
    let mut fleet = Fleet::of(8);
    fleet.publish("one", &[], 0);
    (0..2).for_each(|_| fleet.round(0..1));
    fleet.report(0, |report| report.interval_seconds = 60);
    (0..4).for_each(|_| fleet.round(1..8));
    assert_eq!((fleet.progress().healthy, fleet.progress().overdue), (8, 0));
    fleet.round(1..8);
    assert_eq!((fleet.progress().healthy, fleet.progress().overdue), (7, 1));
    assert_eq!(fleet.plan.step_at(&fleet.sites["0"], fleet.now()), Step::Overdue);
    fleet.site(0).overdue_seconds = 3600;
    assert_eq!(fleet.progress().overdue, 0);
}

#[test]
fn a_report_is_outdated_only_if_both_its_clock_and_its_sequence_say_so() {
    let report = |sequence, seconds| SiteReport {
        sequence,
        made: Some(Time::from_secs(seconds)),
        ..SiteReport::default()
    };
    let site = Site {
        report: report(50, 500),
        ..Site::default()
    };
    let seen = [(40, 400), (50, 500), (50, 400), (50, 600), (40, 600), (60, 1)]
        .map(|(sequence, seconds)| site.has_seen(&report(sequence, seconds)));
    assert_eq!(seen, [true, true, true, false, false, false]);
}

#[test]
fn sites_are_grouped_by_their_deepest_cause() {
    let mut fleet = Fleet::of(6);
    fleet.roll_out("one", &(0..6));
    for number in 0..4 {
        fleet.report(number, |report| {
            "Degraded".clone_into(&mut report.health);
            let summary = "deployment/shop/till:\nexited with code 3".to_owned();
            report.details.cause = Some(Cause {
                summary,
                ..Cause::default()
            });
            report.details.findings.extend((number > 2).then(|| SiteFinding {
                code: "DiskFailing".to_owned(),
                severity: "critical".to_owned(),
                subject: format!("node/till-{number}"),
                ..SiteFinding::default()
            }));
        });
    }
    fleet.report(4, |report| {
        drop(
            report
                .details
                .drift
                .insert("shop/till".to_owned(), vec!["deployment/till".to_owned()]),
        );
    });
    let groups = fleet.plan.troubles(&fleet.sites, fleet.now());
    let lines = groups
        .iter()
        .map(|(trouble, names)| format!("{:?} {}: {}", trouble.level, names.join(","), trouble.cause));
    expect_test::expect![[r"
        Failing 0,1,2: deployment/shop/till: exited with code 3
        Failing 3: DiskFailing: A disk of a machine is full, has no inodes, is read-only or does not answer
        Degraded 4: drift in shop/till: deployment/till"]]
    .assert_eq(&Vec::from_iter(lines).join("\n"));
    let codes = Vec::from_iter(
        fleet
            .plan
            .findings(&fleet.sites, ("shop", "/srv/shop"), fleet.now())
            .iter()
            .map(skep_observe_verdict::Finding::id),
    );
    assert_eq!(
        [&codes[0], &codes[1], &codes[5]],
        [
            "RolloutHalted channel/shop",
            "SiteFailing site/shop/0",
            "SiteDegraded site/shop/4"
        ]
    );
}

#[test]
fn a_site_that_installs_a_release_is_offered_a_later_one_and_no_earlier_one() {
    let mut fleet = Fleet::of(1);
    fleet.publish("1", &[], 0);
    fleet.round([0]);
    fleet.publish("2", &[], 0);
    fleet.publish("3", &[], 0);
    let site = fleet.sites.get_mut("0").unwrap();
    "3".clone_into(&mut site.report.installing);
    "2".clone_into(&mut site.pinned);
    assert_eq!(fleet.plan.offer(&fleet.sites, "0").0, "1");
    fleet.sites.get_mut("0").unwrap().pinned.clear();
    fleet.publish("4", &[], 0);
    assert_eq!(fleet.plan.offer(&fleet.sites, "0").0, "4");
}

#[test]
fn the_findings_of_an_ordinary_update_are_no_trouble() {
    let now = Time::from_secs(0);
    let trouble = |health: &str| {
        let mut report = SiteReport {
            health: health.to_owned(),
            ..SiteReport::default()
        };
        report.details.findings =
            Vec::from(
                ["WorkloadStarting", "ApplicationFailing"].map(|code| SiteFinding {
                    code: code.to_owned(),
                    severity: "warning".to_owned(),
                    ..SiteFinding::default()
                }),
            );
        let mut site = Site::default();
        site.record_report(report, now);
        Plan::default().trouble(&site, now).map(|trouble| trouble.level)
    };
    assert_eq!(
        [trouble("Installing"), trouble("Healthy")],
        [None, Some(Level::Degraded)]
    );
}

#[test]
fn another_fault_at_a_failing_site_is_another_finding_of_the_office() {
    let now = Time::from_secs(0);
    let id = |code: &str| {
        let mut report = SiteReport::default();
        report.details.findings.push(SiteFinding {
            code: code.to_owned(),
            severity: "critical".to_owned(),
            subject: "node/m1".to_owned(),
            ..SiteFinding::default()
        });
        let mut site = Site::default();
        site.record_report(report, now);
        Plan::default().findings(&[("york".to_owned(), site)].into(), ("shop", "shop/"), now)[0].id()
    };
    assert_eq!(
        ["NodeNotReady", "EngineFailing"].map(id),
        [
            "SiteFailing site/shop/york NodeNotReady",
            "SiteFailing site/shop/york EngineFailing"
        ]
    );
}
