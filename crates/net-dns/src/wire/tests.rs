//! No message can confuse the resolver.

use proptest::{collection::vec, prelude::*};
use skep_net_plan::names::{Answer, Data, Record};

use super::{HEADER, Query, Relayed, reply};

/// A question for the addresses of `a.bc`.
const QUESTION: &[u8] = &[
    7, 7, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0, 1, b'a', 2, b'B', b'c', 0, 0, 1, 0, 1,
];

/// An alias of a host with 40 addresses.
fn answer(limit: usize) -> Vec<u8> {
    let record = |name: &str, data| Record {
        name: name.to_owned(),
        ttl: 30,
        data,
    };
    let host = (0..40).map(|last| record("host.a.bc", Data::Address([192, 0, 2, last].into())));
    let answer = Answer {
        exists: true,
        records: [record("a.bc", Data::Alias("host.a.bc".to_owned()))]
            .into_iter()
            .chain(host)
            .collect(),
        ..Answer::default()
    };
    let mut out = Vec::new();
    let query = Query::parse(QUESTION).ok().unwrap();
    reply::answer(&query, &query.name(), &answer, limit, &mut out);
    out
}

#[test]
fn a_relayed_answer_keeps_its_records() {
    let relayed = Relayed::parse(answer(65535)).unwrap();
    assert_eq!((relayed.keep, relayed.records(0).len()), (30, 41));
    let query = Query::parse(QUESTION).ok().unwrap();
    let mut out = Vec::new();
    relayed.write(&query, 10, 65535, &mut out);
    let passed_on = Relayed::parse(out).unwrap();
    assert_eq!(passed_on.records(0), relayed.records(10));
    assert_eq!(passed_on.keep, 20);
}

#[test]
fn names_do_not_lead_in_circles() {
    for pointer in [12, 14] {
        let mut message = QUESTION[..HEADER].to_vec();
        message.extend([1, b'a', 0xc0, pointer, 0, 1, 0, 1]);
        assert!(Query::parse(&message).is_err());
        assert_eq!(super::read_name(&message, HEADER), None);
    }
}

proptest! {
    #[test]
    fn any_bytes_are_read_without_a_fault(bytes in vec(any::<u8>(), 0..200)) {
        let _ = Query::parse(&bytes).map(|query| query.name());
        let _ = super::answers(QUESTION, &bytes);
        let _ = Relayed::parse(bytes).map(|answer| answer.records(0));
    }

    #[test]
    fn a_damaged_answer_is_read_without_a_fault(at in 0_usize..700, byte: u8, limit in 512_usize..800) {
        let mut message = answer(65535);
        if let Some(slot) = message.get_mut(at) {
            *slot = byte;
        }
        if let Some(relayed) = Relayed::parse(message) {
            let mut out = Vec::new();
            relayed.records(0);
            relayed.write(&Query::parse(QUESTION).ok().unwrap(), 0, limit, &mut out);
        }
    }

    #[test]
    fn a_cut_answer_is_valid_and_short_enough(limit in 512_usize..800) {
        let query = Query::parse(QUESTION).ok().unwrap();
        let mut out = Vec::new();
        Relayed::parse(answer(65535)).unwrap().write(&query, 0, limit, &mut out);
        for cut in [out, answer(limit)] {
            prop_assert!(cut.len() <= limit);
            prop_assert_eq!(cut[2] & 2 != 0, limit < answer(65535).len());
            prop_assert!(Relayed::parse(cut).is_some());
        }
    }
}
