//! Which backups a list of snapshots has, and which of them expire.

use std::collections::BTreeSet;

use skep_api::ObjectKey;

use super::{
    retention::{expired, protected, protected_for_namespaces},
    *,
};

/// A file and, unless `state` is empty, a marker.
fn backup(host: &str, name: &str, state: &str) -> Vec<Snapshot> {
    let snapshot = |id: String, state: &str| Snapshot {
        id,
        hostname: host.to_owned(),
        paths: vec!["/shop.db.v1.tar".to_owned()],
        tags: vec![
            "schedule=nightly".to_owned(),
            format!("backup={name}"),
            state.to_owned(),
        ],
    };
    let marker = (!state.is_empty()).then(|| snapshot(format!("{name}!"), state));
    [snapshot(name.to_owned(), "")]
        .into_iter()
        .chain(marker)
        .collect()
}

#[test]
fn only_the_unwanted_backups_of_this_cluster_expire() {
    let states = [
        COMPLETE, PARTIAL, COMPLETE, "", PARTIAL, PARTIAL, PARTIAL, PARTIAL,
    ];
    let own = states
        .iter()
        .zip(1..)
        .flat_map(|(state, name)| backup("here", &name.to_string(), state));
    let all = Vec::from_iter(own.chain(backup("there", "0", "")));
    let found = backups(&all);
    assert_eq!(
        Vec::from_iter(found.iter().map(|one| one.label.name.as_str())),
        ["1", "2", "3", "5", "6", "7", "8"]
    );
    assert_eq!(
        Vec::from_iter(found[0].sources()),
        [&Source::Claim(ObjectKey::new("shop", "db.v1"))]
    );
    let expired = expired(&all, &found[6].label, [found[2].label.clone()].into());
    assert_eq!(expired, ["1!", "2!", "5!", "1", "2", "4", "5"]);
}

/// The files of the claim `shop/db` by their endings, and a marker.
fn with_changes(name: &str, base: &str, endings: &[&str], marker: &[&str]) -> Vec<Snapshot> {
    let snapshot = |ending: &str, tags: &[&str]| Snapshot {
        id: format!("{name}.{ending}"),
        hostname: "here".to_owned(),
        paths: vec![format!("/shop.db.{ending}")],
        tags: [
            "schedule=nightly",
            &format!("backup={name}"),
            &format!("base={base}"),
        ]
        .iter()
        .chain(tags)
        .map(ToString::to_string)
        .collect(),
    };
    let files = endings.iter().map(|ending| snapshot(ending, &[]));
    files.chain([snapshot("txt", marker)]).collect()
}

const FULL: [&str; 3] = ["base", "listing", "changes"];

#[test]
fn a_base_stays_until_its_last_backup_expires() {
    let all = Vec::from_iter(
        [("1", "1", &FULL[..]), ("2", "1", &["changes"]), ("3", "3", &FULL)]
            .into_iter()
            .flat_map(|(name, base, endings)| with_changes(name, base, endings, &[COMPLETE])),
    );
    let [_, second, third] = &backups(&all)[..] else {
        panic!("three backups")
    };
    assert_eq!(second.files["/shop.db.base"], "1.base");
    assert_eq!(
        expired(&all, &third.label, [second.label.clone()].into()),
        ["1.txt", "1.changes"]
    );
    assert_eq!(
        expired(&all, &third.label, [].into()),
        ["1.txt", "2.txt", "1.base", "1.listing", "1.changes", "2.changes"]
    );
}

#[test]
fn a_base_is_not_reused_after_a_failed_check_or_its_removal() {
    let claim = Source::Claim(ObjectKey::new("shop", "db"));
    let only =
        |endings: &[&str], marker: &[&str]| backups(&with_changes("1", "1", endings, marker)).remove(0);
    assert_eq!(only(&FULL, &[PARTIAL]).reusable_base(&claim), Some("1"));
    let damaged = only(&FULL, &[PARTIAL, DAMAGED]);
    assert_eq!(
        (damaged.base(&claim), damaged.reusable_base(&claim)),
        (Some("1"), None)
    );
    assert_eq!(
        only(&["base", "changes"], &[COMPLETE]).reusable_base(&claim),
        None
    );
    let without = only(&["listing", "changes"], &[COMPLETE]);
    assert_eq!((without.is_complete, without.sources().count()), (false, 0));
}

#[test]
fn numbers_go_before_the_clock() {
    let made = [
        ("2026", "number=2"),
        ("2099", "number=1"),
        ("1970", "number=3"),
        ("1969", ""),
    ];
    let all = made
        .iter()
        .flat_map(|(name, number)| with_changes(name, name, &FULL, &[COMPLETE, number]));
    let names = backups(&Vec::from_iter(all))
        .into_iter()
        .map(|backup| backup.label.name);
    assert_eq!(Vec::from_iter(names), ["1969", "2099", "2026", "1970"]);
}

#[test]
fn consecutive_checks_read_all_data() {
    let shares = BTreeSet::from_iter((7..10).filter_map(|number| share(number, 30)));
    assert_eq!(shares, [(1, 3), (2, 3), (3, 3)].into());
    assert_eq!([share(7, 0), share(7, 100)], [None, Some((1, 1))]);
}

#[test]
fn a_file_from_which_restic_has_cut_damage_does_not_count() {
    for mut all in [
        backup("here", "1", COMPLETE),
        with_changes("1", "1", &FULL, &[COMPLETE]),
    ] {
        all[0].tags.push(REPAIRED.to_owned());
        let found = backups(&all).remove(0);
        assert!(!found.is_complete && found.files.values().all(|id| *id != all[0].id));
    }
}

#[test]
fn a_backup_that_covers_less_displaces_nothing_and_the_last_one_with_the_data_stays_for_a_month() {
    let made: [(&str, &[&str]); 4] = [
        ("20260101", &["tar"]),
        ("20260102", &["tar"]),
        ("20260103", &[]),
        ("20260104", &[]),
    ];
    let all = made
        .iter()
        .flat_map(|(name, endings)| with_changes(name, name, endings, &[COMPLETE]));
    let mut all = backups(&Vec::from_iter(all));
    for (backup, day) in all.iter_mut().zip(1..) {
        backup.series_age = Duration::from_hours(24 * day);
    }
    let kept = |count: usize, day: u64| {
        let kept = protected(&all[..count], 1, Duration::from_hours(24 * day));
        Vec::from_iter(kept.into_iter().map(|label| label.name))
    };
    assert_eq!(kept(2, 2), ["20260102"]);
    assert_eq!(kept(3, 3), ["20260101", "20260102", "20260103"]);
    assert_eq!(kept(4, 32), ["20260102", "20260104"]);
    assert_eq!(kept(4, 33), ["20260104"]);
}

/// A backup with a claim in each of these namespaces, and a marker with these tags.
fn of_namespaces(name: &str, namespaces: &[&str], marker: &[&str]) -> Vec<Snapshot> {
    let mut all = with_changes(name, name, &[], marker);
    for namespace in namespaces {
        let mut file = with_changes(name, name, &["tar"], &[]).remove(0);
        (file.id, file.paths) = (
            format!("{name}.{namespace}"),
            vec![format!("/{namespace}.db.tar")],
        );
        all.push(file);
    }
    all
}

/// `team` fails in 2, `bank` from 3 on; 7 is partial as release 1.0 writes it.
fn with_failures() -> Vec<Backup> {
    let mut all = of_namespaces("1", &["bank", "team"], &[COMPLETE]);
    all.extend(of_namespaces("2", &["bank"], &[PARTIAL, SCOPED, "lacks=team"]));
    for name in ["3", "4", "5", "6"] {
        all.extend(of_namespaces(name, &["team"], &[PARTIAL, SCOPED, "lacks=bank"]));
    }
    all.extend(of_namespaces("7", &["bank", "team"], &[PARTIAL]));
    backups(&all)
}

#[test]
fn each_namespace_keeps_the_last_backup_that_is_complete_for_it() {
    let all = with_failures();
    let last = |namespace| {
        &all.iter()
            .rfind(|one| one.is_complete_for(namespace))
            .unwrap()
            .label
            .name
    };
    assert_eq!([last("bank"), last("team")], ["2", "6"]);
    let kept = protected_for_namespaces(&all, 1, Duration::ZERO);
    assert_eq!(
        Vec::from_iter(kept.into_iter().map(|label| label.name)),
        ["2", "6"]
    );
}

#[test]
fn a_site_takes_a_failed_namespace_from_an_older_backup() {
    let all = with_failures();
    let mut site = all[5].clone();
    site.complete_from(&all[..5]);
    assert_eq!(
        [&site.files["/bank.db.tar"], &site.files["/team.db.tar"]],
        ["2.bank", "6.team"]
    );
    assert_eq!(site.borrowed(), [("bank".to_owned(), all[1].clone())]);
}

#[test]
fn a_jump_of_the_clock_ages_a_series_by_a_day_at_most() {
    let mut previous = backups(&backup("here", "20260101-030000.000", COMPLETE)).remove(0);
    previous.series_age = Duration::from_hours(100);
    let hours = |now: &str, watched| {
        let now = format!("{now}:00:00Z").parse().unwrap();
        series_age(Some(&previous), now, Duration::from_hours(watched)).as_secs() / 3600 - 100
    };
    assert_eq!(hours("2026-01-01T04", 1), 1);
    assert_eq!(hours("2026-01-08T03", 168), 168);
    assert_eq!(hours("2026-01-02T03", 0), 24, "the machine was off at night");
    assert_eq!(hours("2027-01-01T03", 1), 24, "the clock is ahead");
    assert_eq!(hours("2025-01-01T03", 5), 0, "the clock is behind");
}

/// The backup that stops the schedule `nightly` of a cluster, whose status knows the good backup `known`.
fn stopped_by(made: &[(&str, &str, &str)], cluster: &str, known: &str) -> Option<String> {
    let snapshots = made.iter().flat_map(|(host, name, author)| {
        let mut all = backup(host, name, if name.ends_with('p') { PARTIAL } else { COMPLETE });
        all[1].tags.push(format!("author={author}"));
        all
    });
    let writer = SeriesWriter {
        cluster,
        schedule: "nightly",
        uid: "own",
        created: "1",
        last_good: known,
    };
    let all = backups(&Vec::from_iter(snapshots));
    writer.foreign(&all).map(|backup| backup.label.name.clone())
}

#[test]
fn a_schedule_stops_at_a_good_backup_of_its_series_that_it_has_not_made() {
    let [one, two] = [("a", "1", "own"), ("a", "2", "own")];
    for (story, made, cluster, known, expected) in [
        ("the first backup", &[][..], "a", "", None),
        ("the latest writer", &[one, two], "a", "2", None),
        ("an old image", &[one, two], "a", "1", Some("2")),
        (
            "an image from before the first backup",
            &[one],
            "a",
            "",
            Some("1"),
        ),
        ("a clone has removed the own one", &[two], "a", "1", Some("2")),
        ("a person has removed the own one", &[one], "a", "2", None),
        (
            "a partial one counts for nothing",
            &[one, ("a", "2p", "own")],
            "a",
            "1",
            None,
        ),
        (
            "the schedule was created again",
            &[("a", "1", "former")],
            "a",
            "",
            None,
        ),
        ("the same, after 1.0.0", &[("a", "0", "")], "a", "", None),
        ("an old image of 1.0.0", &[("a", "2", "")], "a", "", Some("2")),
        (
            "another site in the repository",
            &[one, ("b", "2", "other")],
            "a",
            "1",
            None,
        ),
        (
            "the first backup beside another site",
            &[("b", "2", "other")],
            "a",
            "",
            None,
        ),
        ("restored under a new id", &[one, two], "b", "1", Some("2")),
        ("restored from its first backup", &[one], "b", "", Some("1")),
        (
            "restored from 1.0.0",
            &[("a", "1", ""), ("a", "2", "")],
            "b",
            "1",
            Some("2"),
        ),
        (
            "a fork that has gone on",
            &[one, ("b", "2", "own"), ("a", "3", "own")],
            "b",
            "2",
            None,
        ),
    ] {
        assert_eq!(stopped_by(made, cluster, known).as_deref(), expected, "{story}");
    }
}

#[test]
fn the_start_of_a_backup_is_read_from_its_name() {
    let time = skep_api::Time::from_millis(1_798_599_600_123);
    let read = |name: &str| backups(&backup("here", name, COMPLETE))[0].label.time();
    assert_eq!(read(&Label::name_at(time)), Some(time));
    assert_eq!(read("latest"), None);
}
