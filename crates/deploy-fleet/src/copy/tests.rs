//! Copies and their differences, from honest sites and from others.

use std::fmt::Write as _;

use proptest::prelude::*;
use serde_json::json;
use skep_api::{Kind, Secret};

use super::*;

fn of(names: impl IntoIterator<Item = u8>) -> SiteCopy {
    let mut copy = SiteCopy::default();
    for name in names {
        copy.add_object(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": format!("m{name}"), "namespace": "shop"}}));
    }
    copy
}

proptest! {
    #[test]
    fn a_difference_restores_the_copy_on_its_base_and_on_no_other(old: Vec<u8>, new: Vec<u8>, other: Vec<u8>) {
        let [old, new, other] = [old, new, other].map(of);
        let difference = new.pack(Some(&old.index()), None).unwrap();
        let apply = |base| Parcel::unpack(&difference).unwrap().apply(base).map(|copy| copy.lines);
        prop_assert_eq!(&apply(old).unwrap(), &new.lines);
        prop_assert!(apply(other).ok().is_none_or(|lines| lines == new.lines));
    }

    #[test]
    fn damage_is_an_error(names: Vec<u8>, at: usize, bit in 0..8) {
        let copy = of(names);
        let mut packed = copy.pack(None, None).unwrap();
        let at = at % packed.len();
        packed[at] ^= 1_u8 << bit;
        prop_assert!(SiteCopy::unpack(&packed).ok().is_none_or(|read| read.lines == copy.lines));
    }
}

#[test]
fn a_log_that_grows_sends_its_new_lines_and_few_others() {
    let name = LogName::default();
    let log = |lines: std::ops::Range<u32>| {
        let mut text = String::new();
        lines.for_each(|line| writeln!(text, "2027-01-01T00:00:00.{line:03}000000Z sale {line}").unwrap());
        let mut copy = SiteCopy::default();
        copy.add_log(&name, &text);
        copy
    };
    let [old, new] = [log(0..500), log(3..503)];
    let sent = Parcel::unpack(&new.pack(Some(&old.index()), None).unwrap()).unwrap();
    assert!(sent.added.lines.len() <= 4 && new.lines.len() > 15, "{sent:?}");
    let logs = new.contents().logs;
    assert_eq!(
        logs.read(&name, Some(2), None, false).unwrap(),
        "sale 501\nsale 502\n"
    );
    let since = "2027-01-01T00:00:00.502Z".parse().ok();
    assert_eq!(
        logs.read(&name, None, since, true).unwrap(),
        "2027-01-01T00:00:00.502000000Z sale 502\n"
    );
}

#[test]
fn a_copy_brings_no_credentials_and_nothing_that_a_server_would_call() {
    let mut copy = SiteCopy::default();
    let secret = |name, r#type| json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name, "namespace": "kube-system"}, "type": r#type, "data": {"token": "aHVudGVyMg=="}});
    copy.add_object(secret("ca", "skep.io/ca"));
    copy.add_object(secret("login", "Opaque"));
    copy.add_object(json!({"apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService", "metadata": {"name": "v1.a.b"}, "spec": {"service": {"name": "x"}}}));
    copy.add_object(json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p"}, "spec": 7}));
    copy.add_object(json!(["no", "object"]));
    copy.add_line("{\"ofALaterRelease\": 1}".to_owned());
    let Contents { state, gaps, .. } = copy.contents();
    let secrets = Vec::from_iter(
        state
            .list::<Secret>(None)
            .map(|secret| (&*secret.metadata.name, secret.text("token"))),
    );
    assert_eq!(secrets, [("login", Some(String::new()))]);
    assert_eq!((state.count(Kind::APIService), gaps.len()), (0, 1));
}

#[test]
fn a_rehearsal_needs_neither_events_nor_logs() {
    let mut kept = of([1]);
    kept.add_gap("the pods".to_owned());
    kept.add_object(json!({"apiVersion": "example.com/v1", "kind": "Database"}));
    let mut copy = kept.clone();
    copy.add_object(json!({"apiVersion": "v1", "kind": "Event", "involvedObject": {"kind": "Pod"}}));
    copy.add_log(&LogName::default(), "a line\n");
    assert_eq!(copy.without_history(), kept);
}

#[test]
fn a_bomb_is_refused() {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    writeln!(encoder, "{{}}").unwrap();
    (0..80).for_each(|_| encoder.write_all(&vec![b'a'; 1 << 20]).unwrap());
    let error = SiteCopy::unpack(&encoder.finish().unwrap()).unwrap_err();
    assert_eq!(
        error.to_string(),
        "the copy is larger than 64 MiB, or has more than 200000 parts: share less"
    );
}
