//! Revisions that wait for dependencies, waves or a window, and those that are given up.

use skep_api::{Application, ApplicationReference, ApplicationRelease, ReleasePhase, Time};
use skep_deploy_pull_plan::{Memory, Outcome, Reason};

use super::{Site, compared};

fn installed() -> [Outcome; 2] {
    [Outcome::Installed(None, None), compared(&[], &[])]
}

#[test]
fn the_request_of_a_parent_polls_at_once_and_forces_nothing() {
    let mut site = Site::synced();
    site.app
        .metadata
        .annotations
        .insert("skep.io/sync".to_owned(), "poll-1".to_owned());
    assert_eq!(site.reconcile(Ok("v1"), &[]), "poll, 180s");
    assert!(site.age_max.is_zero());
    assert_eq!(site.app.status.source.unwrap().request, "poll-1");
}

#[test]
fn a_mistake_in_the_dependencies_shows_without_a_new_revision() {
    let mut site = Site::synced();
    site.source.depends_on = vec![ApplicationReference::default()];
    site.unmet = Some(Reason::Misconfigured.with("typo"));
    assert_eq!(site.reconcile(Ok("v1"), &[]), "poll, Misconfigured!, 5s");
    site.unmet = None;
    assert_eq!(site.reconcile(Ok("v1"), &[]), "poll, Synced, 180s");
}

#[test]
fn a_dropped_child_that_returns_applies_its_revision_again() {
    let mut site = Site::synced();
    site.app
        .metadata
        .annotations
        .insert(Application::DROPPED_BY.to_owned(), "site/root".to_owned());
    assert_eq!(site.reconcile(Ok("v1"), &[]), "Suspended, on change");
    site.app.metadata.annotations.clear();
    site.reconcile(Ok("v1"), &[Outcome::Unapplied("a sibling has it".to_owned())]);
    site.reconcile(Ok("v1"), &installed());
    assert!(site.last_pull.take().unwrap().is_forced);
    assert_eq!(site.reconcile(Ok("v1"), &[]), "poll, 180s");
}

#[test]
fn a_revision_waits_for_its_dependencies_without_a_process() {
    let mut site = Site::synced();
    site.source.depends_on = vec![ApplicationReference::default()];
    site.unmet = Some(Reason::DependencyNotReady.with("db"));
    assert_eq!(site.reconcile(Ok("v1"), &[]), "poll, 180s");
    assert_eq!(site.reconcile(Ok("v2"), &[]), "poll, DependencyNotReady, 180s");
    site.unmet = None;
    assert_eq!(
        site.reconcile(Ok("v2"), &installed()),
        "poll, install v2, discard, compare, Synced, 180s"
    );
}

#[test]
fn a_release_that_has_begun_its_waves_needs_neither_window_nor_link() {
    let mut site = Site::synced();
    site.close_window();
    site.app
        .metadata
        .annotations
        .insert("skep.io/sync".to_owned(), "1".to_owned());
    site.reconcile(Ok("v2"), &[Outcome::Progressing("wave 0".to_owned())]);
    site.app.spec.releases.push(ApplicationRelease::default());
    site.memory = Memory::default();
    assert_eq!(
        site.reconcile(Err("down"), &installed()),
        "poll, install v2, discard, compare, Unreachable!, 5s"
    );
}

#[test]
fn a_fetched_revision_outlasts_a_restart_and_a_new_leader_fetches_it_too() {
    let mut site = Site::synced();
    site.close_window();
    site.reconcile(Ok("v2"), &[Outcome::Fetched]);
    site.memory = Memory::default();
    assert_eq!(
        site.reconcile(Ok("v2"), &[Outcome::Fetched, compared(&[], &[])]),
        "poll, fetch v2, compare, window in 60s"
    );
    site.memory = Memory::default();
    site.source.window = None;
    assert_eq!(
        site.reconcile(Err("down"), &installed()),
        "poll, install v2, discard, compare, Unreachable!, 5s"
    );
    assert_eq!(site.app.status.source.unwrap().fetched, "");
}

#[test]
fn a_stopped_pull_is_followed_at_once_also_by_the_revision_before_it() {
    let mut site = Site::synced();
    site.has_successor = true;
    assert_eq!(site.reconcile(Ok("v2"), &[]), "poll, Progressing, 0ns");
    assert_eq!(
        site.reconcile(Ok("v1"), &installed()),
        "poll, install v1, discard, compare, Synced, 180s"
    );
    assert!(site.last_pull.unwrap().supersedes);
}

#[test]
fn new_values_of_a_site_do_not_bring_a_rejected_bundle_back() {
    let mut site = Site::synced();
    site.app.spec.releases.push(ApplicationRelease {
        phase: ReleasePhase::Deployed,
        ..ApplicationRelease::default()
    });
    site.reconcile(
        Ok("v2"),
        &[Outcome::Rejected("no".to_owned()), compared(&[], &[])],
    );
    site.values += 1;
    assert_eq!(
        site.reconcile(Ok("v2"), &installed()),
        "poll, change values, discard, compare, 180s"
    );
    assert_eq!(site.reconcile(Ok("v2"), &[]), "poll, 180s");
    assert_eq!(site.rejection, "no");
}

#[test]
fn a_higher_minor_version_may_be_older_than_a_hotfix_but_not_than_its_base() {
    let mut site = Site::default();
    let tags = [
        ("1.0.0", 10),
        ("1.0.1", 30),
        ("1.0.2", 40),
        ("1.1.0", 20),
        ("1.0.3", 50),
    ];
    let limits = tags.map(|(tag, signed_at)| install_tag(&mut site, &format!("{tag}@1a"), signed_at));
    assert_eq!(limits, [0, 10, 30, 11, 20]);
}

#[test]
fn a_superseded_commit_does_not_return_under_a_higher_tag() {
    let mut site = Site::default();
    let commit = "b".repeat(40);
    install_tag(&mut site, "1.0.0@1a", 10);
    install_tag(&mut site, &format!("1.0.1@{commit}"), 30);
    install_tag(&mut site, "1.0.2@3c", 40);
    site.app.spec.releases.push(ApplicationRelease {
        source: format!("git v1.0.1@{}", &commit[..12]),
        phase: ReleasePhase::Superseded,
        ..ApplicationRelease::default()
    });
    assert_eq!(install_tag(&mut site, &format!("1.1.0@{commit}"), 30), 40);
}

#[test]
fn a_rejected_tag_does_not_carry_an_old_limit_into_its_series() {
    let mut site = Site::default();
    install_tag(&mut site, "1.0.0@1a", 10);
    site.reconcile(
        Ok("refs/tags/v1.1.0@2b"),
        &[Outcome::Rejected("unsigned".to_owned())],
    );
    install_tag(&mut site, "1.1.1@3c", 50);
    assert_eq!(install_tag(&mut site, "1.2.0@4d", 20), 50);
}

/// Returns the earliest time of signing that the pull was to accept.
fn install_tag(site: &mut Site, tag: &str, signed_at: i64) -> i64 {
    let outcome = Outcome::Installed(Some(Time::from_millis(signed_at)), None);
    site.reconcile(Ok(&format!("refs/tags/v{tag}")), &[outcome]);
    site.last_pull
        .take()
        .expect("it has pulled")
        .not_before
        .map_or(0, Time::as_millis)
}
