//! A site's count of crashes, and its ledger of requests.

use std::time::{Duration, Instant};

use skep_api::Time;
use skep_deploy_pull_plan::site::{
    Crashes, Errand, Ledger, Request, RequestOutcome, RequestState, Restarts, SiteReport,
};

fn container(id: &str, count: i32, is_of_reboot: bool) -> Vec<Restarts> {
    vec![Restarts {
        id: id.to_owned(),
        count,
        is_of_reboot,
    }]
}

#[test]
fn crashes_count_for_a_day_once_the_release_has_been_healthy() {
    let mut crashes = Crashes::default();
    let start = Instant::now();
    let mut observe = |release, is_healthy, containers, hours| {
        crashes.observe(
            release,
            is_healthy,
            containers,
            start + Duration::from_hours(hours),
        )
    };
    assert_eq!(observe("1", false, container("a", 2, false), 0), 0);
    assert_eq!(observe("1", true, container("a", 3, false), 0), 0);
    assert_eq!(observe("1", false, container("a", 4, false), 1), 1);
    assert_eq!(observe("1", true, container("a", 5, true), 2), 1, "a reboot");
    assert_eq!(observe("1", true, container("a", 6, false), 3), 2);
    assert_eq!(observe("1", true, container("b", 0, false), 4), 2, "another pod");
    assert_eq!(observe("1", true, container("b", 0, false), 25), 1);
    assert_eq!(observe("2", true, container("b", 9, false), 25), 0);
}

fn request(number: i64) -> Request {
    Request {
        id: number.to_string(),
        site: "york".to_owned(),
        cluster: "c1".to_owned(),
        lineage: "first".to_owned(),
        expires: Time::from_secs(1000 + number),
        author: String::new(),
        errand: Errand::SupportBundle,
    }
}

fn york() -> SiteReport {
    let mut report = SiteReport {
        site: "york".to_owned(),
        cluster: "c1".to_owned(),
        lineage: "first".to_owned(),
        ..SiteReport::default()
    };
    report.details.accepts = vec!["support-bundle".to_owned()];
    report
}

#[test]
fn only_a_signed_fresh_and_accepted_request_for_this_cluster_is_due() {
    let refusal = |request: Request, is_signed, seconds| {
        let outcome = Ledger::default().judge(&request, is_signed, &york(), Time::from_secs(seconds));
        outcome.map_or_default(|outcome| outcome.message)
    };
    let backup = Errand::Backup {
        schedule: String::new(),
    };
    assert_eq!(refusal(request(0), true, 1000), "");
    assert_eq!(
        refusal(request(0), true, 1001),
        "it has expired by the site's clock"
    );
    assert_eq!(
        refusal(request(0), false, 0),
        "no key that the site trusts has signed it"
    );
    assert_eq!(
        refusal(
            Request {
                cluster: "c2".to_owned(),
                ..request(0)
            },
            true,
            0
        ),
        "it is for another cluster"
    );
    assert_eq!(
        refusal(
            Request {
                errand: backup,
                ..request(0)
            },
            true,
            0
        ),
        "the site does not accept the request backup"
    );
    assert_eq!(
        refusal(
            Request {
                errand: Errand::Trust { keys: Vec::new() },
                ..request(0)
            },
            true,
            0
        ),
        ""
    );
}

#[test]
fn a_restore_ends_the_requests_from_before_it() {
    let restored = SiteReport {
        lineage: "second".to_owned(),
        ..york()
    };
    let outcome = Ledger::default().judge(&request(0), true, &restored, Time::from_secs(0));
    assert_eq!(outcome.map(|outcome| outcome.state), Some(RequestState::Refused));
}

#[test]
fn no_request_is_due_twice_also_when_the_ledger_is_full_and_the_clock_set_back() {
    let mut ledger = Ledger::default();
    let is_due = |ledger: &Ledger, number| {
        ledger
            .judge(&request(number), true, &york(), Time::from_secs(0))
            .is_none()
    };
    for number in 0..300 {
        assert!(is_due(&ledger, number));
        ledger.enter(
            &request(number),
            RequestOutcome::new(&number.to_string(), RequestState::Done, ""),
        );
    }
    assert!((0..300).all(|number| !is_due(&ledger, number)));
}
