//! A fleet lives through a year: each month brings a release, and many bring a fault of the matrix at each real site.
//!
//! Only the office is asked. It has to name each cause, and its rehearsal has to agree with what the sites then do. `SKEP_MONTHS`, such
//! as `7-12`, chooses a part of the year; its first release has to be a good one.

mod calendar;
mod fleet;
mod twins;

use std::{
    collections::BTreeMap,
    env,
    time::{Duration, Instant},
};

use serde_json::Value;

use self::{
    calendar::{Release, YEAR},
    fleet::{Fleet, OFFICE, REAL},
    twins::Twin,
};
use super::{Cell, HEALED_WITHIN, Part, Way, shop::lines, within};

/// A finding begins after 25 s, at the site and again in the office.
const TOLD_WITHIN: Duration = Duration::from_secs(150);

const ENDED_WITHIN: Duration = Duration::from_secs(180);

const TWINS: u32 = 24;

/// The answer and the reasons for each site.
type Answers = BTreeMap<String, (String, String)>;

#[test]
#[ignore = "takes half an hour: ./dev soak fleet-year"]
fn the_office_foresees_each_release_and_names_each_cause() {
    let months = env::var("SKEP_MONTHS").unwrap_or_else(|_| "1-12".to_owned());
    let months = Vec::from_iter(months.split('-').map(|month| month.parse().expect("FIRST-LAST")));
    let fleet = Fleet::open();
    let mut twins = Vec::from_iter((1..=TWINS).map(|number| Twin::enroll(&fleet, number)));
    let mut wrong = Vec::new();
    for month in months[0]..=months[1] {
        let (release, cells): &(Release, Option<[Cell; 3]>) = &YEAR[month - 1];
        fleet.site.note(&format!("month {month}: {release:?}"));
        let mut found = ship(&fleet, &mut twins, *release, month);
        found.extend(cells.iter().flat_map(|cells| suffer(&fleet, *cells)));
        found
            .iter()
            .for_each(|why| eprintln!("WRONG in month {month}: {why}"));
        wrong.extend(found.into_iter().map(|why| format!("month {month}: {why}")));
        fleet.assert_no_password();
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// Rehearses and publishes a release, and returns what is wrong.
fn ship(fleet: &Fleet, twins: &mut [Twin], release: Release, month: usize) -> Vec<String> {
    let is_first = fleet.status()["release"] == "";
    fleet.site.ok(OFFICE, &release.build(month));
    let mut answers = Answers::new();
    let mut wrong = Vec::new();
    let expected = |name: &str| {
        if release.is_foreseeably_bad_at(name) {
            "fails"
        } else {
            "fits"
        }
    };
    // A copy may still show the last release or fault. Even then, it must not let a bad release fit.
    let is_foreseen = within(ENDED_WITHIN, || {
        answers = rehearse(fleet);
        let is_missed = |name: &&str| answers[*name].0 == "fits" && expected(name) == "fails";
        wrong.extend(
            REAL.into_iter()
                .filter(is_missed)
                .map(|name| format!("it fits at {name}")),
        );
        is_first || REAL.into_iter().all(|name| answers[name].0 == expected(name))
    });
    eprintln!("REHEARSAL {answers:?}");
    wrong.extend((!is_foreseen).then(|| format!("the rehearsal says {answers:?}")));
    let publish = "skep fleet publish shop next.bundle --skip-signature --waves 100% --max-failures 99 --min-healthy 0s";
    if release == Release::OtherClaim {
        let refused = fleet.site.run(OFFICE, publish);
        let warned = |name: &&str| {
            answers[*name]
                .1
                .contains("would no longer use the claim default/rows")
        };
        wrong.extend(
            (refused.code == 0 || !REAL.iter().all(warned))
                .then(|| format!("a claim is dropped: {answers:?}")),
        );
        return wrong;
    }
    fleet.site.ok(OFFICE, &format!("{publish} --force"));
    let has_ended = |name: &str, status: &Value| {
        let site = fleet::row(status, name);
        site["step"] == "Healthy" || site["step"] == "Failed" && site["report"]["health"] == "Healthy"
    };
    let mut status = fleet.until(ENDED_WITHIN, |status| {
        REAL.iter().all(|name| has_ended(name, status))
    });
    for name in REAL {
        let site = fleet::row(&status, name);
        let told = format!(
            "{} {}",
            site["trouble"]["cause"], site["report"]["details"]["cause"]["lines"]
        );
        eprintln!("OUTCOME {name}: {} {told}", site["step"]);
        let is_right = match release.cause_at(name) {
            None => site["step"] == "Healthy",
            Some(words) => site["step"] == "Failed" && words.iter().all(|word| told.contains(word)),
        };
        wrong.extend((!is_right).then(|| format!("the office has {site}")));
    }
    fleet.await_copy();
    twins.iter_mut().for_each(|twin| twin.take(fleet, release));
    status = fleet.status();
    for (name, (answer, reasons)) in &answers {
        let step = &fleet::row(&status, name)["step"];
        let agrees = match answer.as_str() {
            "fits" => step == "Healthy" || release.has_bug(),
            "fails" => step == "Failed",
            _ => true,
        };
        wrong.extend(
            (!agrees).then(|| format!("{name} is {step}, and the rehearsal has said {answer} {reasons}")),
        );
    }
    if release == Release::OtherKey {
        fleet.rotate_key();
    }
    wrong
}

fn rehearse(fleet: &Fleet) -> Answers {
    let printed = fleet.at_office("skep fleet publish shop next.bundle --skip-signature --dry-run -o json");
    let mut answers = Answers::new();
    for group in printed["groups"].as_array().expect("a rehearsal") {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let answer = (text(&group["answer"]), group["reasons"].to_string());
        answers.extend(
            group["sites"]
                .as_array()
                .into_iter()
                .flatten()
                .map(|name| (text(name), answer.clone())),
        );
    }
    answers
}

/// Has one fault at each real site at once, and returns what is wrong.
fn suffer(fleet: &Fleet, cells: [Cell; 3]) -> Vec<String> {
    let began = Instant::now();
    let mut open = BTreeMap::from_iter(REAL.into_iter().zip(cells));
    let faults = Vec::from_iter((1..).zip(cells).map(|(machine, cell)| fleet.begin(machine, cell)));
    let status = fleet.until(TOLD_WITHIN, |status| {
        let heard = fleet.heard();
        open.retain(|name, cell| {
            let trouble = fleet::row(status, name)["trouble"].to_string();
            let marks = if is_silenced_by(*cell) {
                &["Overdue"]
            } else {
                cell.marks()
            };
            let names = |text: &String| marks.iter().any(|mark| text.contains(mark));
            let is_heard = heard
                .iter()
                .any(|line| line.contains(&format!("site {name} of")) && names(line));
            // Receivers hear of a mere warning only after minutes.
            let is_told = names(&trouble) && (is_heard || trouble.contains("Degraded"));
            if is_told {
                eprintln!(
                    "CELL {cell} at {name}: told after {} s: {trouble}",
                    began.elapsed().as_secs()
                );
            }
            !is_told
        });
        open.is_empty()
    });
    let mut wrong = Vec::from_iter(open.iter().map(|(name, cell)| {
        format!(
            "{cell}: the office has {}, its receiver {:?}",
            fleet::row(&status, name),
            fleet.heard()
        )
    }));
    drop(faults);
    let complaints = |status: &Value| {
        let is_whole = |site: &&Value| {
            site["step"] == "Healthy" && lines(&site["report"]["details"]["findings"]).count() == 0
        };
        let sites = REAL.iter().map(|name| fleet::row(status, name));
        Vec::from_iter(
            sites
                .filter(|site| !is_whole(site))
                .map(|site| format!("afterwards the office has {site}")),
        )
    };
    wrong.extend(complaints(
        &fleet.until(HEALED_WITHIN, |status| complaints(status).is_empty()),
    ));
    wrong
}

/// The office knows only that such a site is overdue.
fn is_silenced_by(cell: Cell) -> bool {
    cell.ends_skep() || matches!(cell, Cell(Part::Link, Way::Dead | Way::Deaf))
}
