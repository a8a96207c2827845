//! The directory of a channel, with messages that are late, forged or meant for another site.

use serde_json::json;
use skep_deploy_bundle::SigningKey;
use skep_deploy_pull_plan::site::{Errand, RequestOutcome, RequestState, Share, SiteReport};

use super::{
    intake::{Way, parse_report},
    *,
};
use crate::signed::{Purpose, short_key};

struct Office {
    channel: Channel,
    /// Of the site `york`.
    key: SigningKey,
    _directory: tempfile::TempDir,
}

impl Office {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let channel = Channel::create(directory.path()).unwrap();
        ["york", "bath"]
            .iter()
            .for_each(|site| channel.enroll(site, site).unwrap());
        Self {
            channel,
            key: SigningKey::generate().unwrap(),
            _directory: directory,
        }
    }

    fn signed(&self, sequence: u64, change: impl FnOnce(&mut SiteReport)) -> String {
        let mut report = SiteReport {
            site: "york".to_owned(),
            sequence,
            made: Some(Time::from_secs(sequence.cast_signed())),
            share: Share::State,
            key: short_key(&self.key),
            ..SiteReport::default()
        };
        change(&mut report);
        Purpose::Report.sign(&report, Some(&self.key)).unwrap()
    }

    fn take(&self, site: &str, json: &str, way: Way) -> String {
        let taken =
            parse_report(site, json).and_then(|report| self.channel.take_report(site, json, report, way));
        taken.map_or_else(|error| error.to_string(), |is_new| is_new.to_string())
    }
}

#[test]
fn a_stick_brings_only_later_reports_that_the_site_has_signed() {
    let mut office = Office::new();
    let [monday, friday] = [1, 5].map(|sequence| office.signed(sequence, |_| {}));
    assert_eq!(
        [&friday, &monday, &friday].map(|json| office.take("york", json, Way::Stick)),
        ["true", "false", "false"]
    );
    assert_eq!(
        office.take("bath", &friday, Way::Stick),
        "it is the report of another site"
    );
    assert_eq!(
        office.take("york", &friday.replace(":5,", ":6,"), Way::Stick),
        "it was changed after it was signed"
    );
    office.key = SigningKey::generate().unwrap();
    let foreign = office.signed(9, |_| {});
    for json in [&foreign, r#"{"health":"Healthy"}"#] {
        assert!(
            office
                .take("york", json, Way::Stick)
                .starts_with("the key of site york has not signed it")
        );
    }
    office.channel.enroll("york", "anew").unwrap();
    assert_eq!(office.take("york", &foreign, Way::Stick), "true");
    assert!(
        office.channel.site("york").unwrap().is_overdue(now()),
        "it was made in 1970"
    );
}

#[test]
fn a_copy_follows_its_differences_and_goes_when_the_site_shares_less() {
    let office = Office::new();
    let channel = &office.channel;
    let mut copy = SiteCopy::default();
    "york".clone_into(&mut copy.head.site);
    copy.add_object(json!({"kind": "Pod"}));
    let whole = copy.pack(None, None).unwrap();
    assert!(
        channel.take_copy("york", &whole, Way::Link).is_err(),
        "no report has announced it"
    );
    office.take("york", &office.signed(1, |_| {}), Way::Link);
    let base = copy.index();
    copy.add_gap("the logs".to_owned());
    let difference = copy.pack(Some(&base), None).unwrap();
    let taken = [&difference, &whole, &difference]
        .map(|packed| channel.take_copy("york", packed, Way::Link).unwrap());
    assert_eq!(taken, [false, true, true]);
    assert!(
        channel.confirm_copy("york", &copy.digest()).unwrap()
            && !channel.confirm_copy("york", "other").unwrap()
    );
    assert!(
        channel.take_copy("bath", &whole, Way::Link).is_err()
            && channel.take_copy("york", &whole, Way::Stick).is_err()
    );
    office.take(
        "york",
        &office.signed(2, |report| report.share = Share::Findings),
        Way::Link,
    );
    assert!(channel.copy("york").is_err());
}

#[test]
fn a_request_is_listed_until_its_outcome_and_the_announced_file_have_arrived() {
    let office = Office::new();
    let channel = &office.channel;
    let asking = Asking {
        errand: Errand::SupportBundle,
        key: &office.key,
        author: String::new(),
        lifetime: std::time::Duration::from_mins(1),
    };
    office.take("york", &office.signed(1, |_| {}), Way::Link);
    assert!(channel.ask("york", &asking).is_err(), "it accepts none");
    office.take(
        "york",
        &office.signed(2, |report| {
            report.details.accepts.push("support-bundle".to_owned());
        }),
        Way::Link,
    );
    let trust = |key: &SigningKey| {
        let keys = vec![short_key(key)];
        channel
            .update("york", |site| {
                Ok(std::mem::replace(&mut site.report.details.keys, keys))
            })
            .unwrap();
    };
    trust(&SigningKey::generate().unwrap());
    let refusal = channel.ask("york", &asking).unwrap_err().to_string();
    assert!(refusal.starts_with("it trusts another key"), "{refusal}");
    trust(&office.key);
    let request = channel.ask("york", &asking).unwrap();
    let listed = |site| channel.answer(site).unwrap().requests.len();
    assert_eq!([listed("york"), listed("bath")], [1, 0]);
    let outcome = RequestOutcome {
        file: digest_of(b"bundle").hex(),
        ..RequestOutcome::new(&request.id, RequestState::Done, "")
    };
    office.take(
        "york",
        &office.signed(3, |report| report.details.outcomes.push(outcome)),
        Way::Link,
    );
    assert!(
        channel.take_result("york", &request.id, b"other").is_err()
            && channel.take_result("bath", &request.id, b"bundle").is_err()
    );
    assert_eq!(listed("york"), 1);
    channel.take_result("york", &request.id, b"bundle").unwrap();
    assert_eq!(
        (
            listed("york"),
            fs::read(channel.result_file("york", &request)).unwrap()
        ),
        (0, b"bundle".into())
    );
}

#[test]
fn a_mistyped_site_gets_the_name_that_was_meant() {
    let error = |name| Office::new().channel.site(name).unwrap_err().to_string();
    assert_eq!(
        error("yorck"),
        "the channel has no site yorck: did you mean york?"
    );
    assert_eq!(
        error("leeds"),
        "the channel has no site leeds: `skep fleet enroll` adds it"
    );
}
