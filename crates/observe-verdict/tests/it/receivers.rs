//! The keys of a receiver's Secret, and the messages that it gets.

use expect_test::expect;
use serde_json::Value;
use skep_observe_verdict::{
    Code, Finding, Subject,
    notify::{Message, Notice, Receiver},
};
use skep_test_kit::at;

fn parse(keys: &[(&str, &str)]) -> Result<Receiver, String> {
    let value_of = |key: &str| {
        keys.iter()
            .find(|(name, _)| *name == key)
            .map(|(_, value)| (*value).to_owned())
    };
    Receiver::parse(&value_of, "m1").map_err(|error| error.to_string())
}

/// The URL and the body for a notice of these findings.
fn post(kind: &str, url: &str, began: Vec<Finding>) -> (String, String) {
    let notice = Notice {
        began,
        ..Notice::new("Müller & Co")
    };
    match Message::of(&parse(&[("kind", kind), ("url", url)]).unwrap(), &notice, at(0)) {
        Message::Post { url, body, .. } => (url.into(), body),
        other => panic!("{other:?}"),
    }
}

fn finding(code: Code) -> Finding {
    Finding::new(code, Subject::Server("m1"), "é".repeat(300), "mend it")
}

#[test]
fn a_wrong_key_is_named_without_its_value() {
    let hook = [("kind", "webhook"), ("url", "https://example.com/s3cret")];
    let mail = [
        ("kind", "email"),
        ("url", "smtps://me:s3cret@mail"),
        ("to", "a@example.com"),
    ];
    let changes: [(&[_], _); 9] = [
        (&hook, ("kind", "pigeon")),
        (&hook, ("url", "example.com/s3cret")),
        (&hook, ("url", "https://me:s3cret@example.com")),
        (&hook, ("authorization", "Bearer s3cret\nX: y")),
        (&hook, ("ca.crt", "s3cret")),
        (&hook, ("site", "a\nb")),
        (&mail, ("url", "smtp://me:s3cret@mail")),
        (&mail, ("url", "https://mail")),
        (&mail, ("to", "a@example.com, s3cret")),
    ];
    let errors = changes.map(|(keys, change)| parse(&[&[change], keys].concat()).err().unwrap() + "\n");
    expect![[r#"
        kind: write webhook, alertmanager, ntfy, email or heartbeat
        url: write a URL that begins with http:// or https://, with a valid host and port
        url: leave out the user and the password, and give the header Authorization instead
        authorization: write one line of ASCII, such as `Bearer TOKEN`
        ca.crt: give certificates in PEM
        site: write one line of at most 100 bytes
        url: the password would travel unencrypted: write smtps://, or add ?tls=required
        url: write smtps://USER:PASSWORD@HOST, smtp://USER:PASSWORD@HOST?tls=required or smtp://HOST
        to: write e-mail addresses, separated by commas
    "#]]
    .assert_eq(&errors.concat());
}

#[test]
fn a_misspelled_key_is_no_receiver() {
    let mut secret = skep_test_kit::secret("notify-phone")
        .data("autorization", "eA==")
        .build();
    Receiver::SECRET_TYPE.clone_into(&mut secret.r#type);
    let (name, receiver) = Receiver::of_secret(&secret, "m1").unwrap();
    assert_eq!((name.as_str(), receiver.err().unwrap().key), ("phone", "data"));
}

#[test]
fn values_from_files_as_people_save_them_are_read() {
    let receiver = parse(&[
        ("kind", "email"),
        ("url", "\u{feff}smtps://me:s3cret@mail:465/\r\n"),
        ("to", "a@example.com, b@example.com,\n"),
    ]);
    let receiver = receiver.unwrap();
    assert_eq!(receiver.origin(), "smtps://mail:465");
    assert_eq!(
        (receiver.from.as_str(), receiver.to.len(), receiver.site.as_str()),
        ("a@example.com", 2, "m1")
    );
}

#[test]
fn ntfy_gets_an_encoded_title_and_a_body_that_is_no_attachment() {
    let (url, body) = post(
        "ntfy",
        "https://ntfy.example.com/shop?auth=x",
        vec![finding(Code::DiskFailing); 50],
    );
    expect!["https://ntfy.example.com/shop?auth=x&title=M%C3%BCller+%26+Co%3A+DiskFailing+server%2Fm1%2C+and+49+more&priority=high"].assert_eq(&url);
    assert!(body.len() <= 4096 && body.ends_with("more in `skep status`\n"));
}

#[test]
fn alerts_outlast_a_link_that_is_down_unless_the_clock_is_wrong() {
    let first_alert = |codes: &[Code]| {
        let (url, body) = post(
            "alertmanager",
            "http://am:9093/prefix/",
            codes.iter().copied().map(finding).collect(),
        );
        assert_eq!(url, "http://am:9093/prefix/api/v2/alerts");
        serde_json::from_str::<Value>(&body).unwrap()[0].take()
    };
    let alert = first_alert(&[Code::DiskFailing]);
    assert_eq!(alert["endsAt"], serde_json::json!(at(86_400)));
    assert_eq!(alert["startsAt"], serde_json::json!(at(0)));
    assert_eq!(
        first_alert(&[Code::DiskFailing, Code::ClockUnset])["endsAt"],
        Value::Null
    );
}
