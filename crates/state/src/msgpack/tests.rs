//! `rmp_serde` is the judge: it writes the input, and its decoder gives the expected value.

use std::{collections::BTreeMap, net::IpAddr};

use proptest::prelude::*;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::from_slice;

/// Every shape of serde's data model.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Shape {
    Unit,
    Newtype(Wrapper),
    Tuple(i64, char, ()),
    Struct {
        marker: Marker,
        address: Option<IpAddr>,
        numbers: BTreeMap<u16, f32>,
        inner: Vec<Shape>,
    },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Wrapper(Result<u64, String>);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Marker;

fn shape() -> impl Strategy<Value = Shape> {
    let shifted = (any::<i64>(), 0..64).prop_map(|(number, shift)| number >> shift);
    let leaf = prop_oneof![
        Just(Shape::Unit),
        (any::<u64>(), 0..64).prop_map(|(number, shift)| Shape::Newtype(Wrapper(Ok(number >> shift)))),
        ".{0,300}".prop_map(|text| Shape::Newtype(Wrapper(Err(text)))),
        (shifted, any::<char>()).prop_map(|(number, letter)| Shape::Tuple(number, letter, ())),
    ];
    leaf.prop_recursive(3, 40, 20, |inner| {
        let numbers = prop::collection::btree_map(any::<u16>(), -1e9f32..1e9, 0..20);
        let inner = prop::collection::vec(inner, 0..20);
        (any::<Option<IpAddr>>(), numbers, inner).prop_map(|(address, numbers, inner)| Shape::Struct {
            marker: Marker,
            address,
            numbers,
            inner,
        })
    })
}

fn written(value: &impl Serialize) -> Vec<u8> {
    rmp_serde::to_vec_named(value).unwrap()
}

proptest! {
    #[test]
    fn every_shape_is_read_back(shape in shape()) {
        prop_assert_eq!(from_slice::<Shape>(&written(&shape)).unwrap(), shape);
    }

    #[test]
    fn a_truncated_document_is_refused(shape in shape(), at in any::<prop::sample::Index>()) {
        let bytes = written(&shape);
        prop_assert!(from_slice::<Shape>(&bytes[..at.index(bytes.len())]).is_err());
    }

    #[test]
    fn whatever_is_read_of_damaged_bytes_is_what_rmp_serde_reads(
        shape in shape(), at in any::<prop::sample::Index>(), flip in 1u8..,
    ) {
        let mut bytes = written(&shape);
        let at = at.index(bytes.len());
        bytes[at] ^= flip;
        if let Ok(ours) = from_slice::<Shape>(&bytes) {
            // As text, in which all NaNs are equal: widening a float changes the bits of a signalling one.
            let theirs = rmp_serde::from_slice::<Shape>(&bytes).unwrap();
            prop_assert_eq!(format!("{ours:?}"), format!("{theirs:?}"));
        }
    }
}

#[test]
fn untyped_values_of_each_length_are_read_back() {
    for len in [0, 15, 16, 31, 32, 255, 256, 65_535, 65_536] {
        let map: BTreeMap<_, _> = (0..len).map(|key| (key.to_string(), ())).collect();
        let value = json!(["x".repeat(len), vec![true; len], map, -0.1, u64::MAX, i64::MIN]);
        assert_eq!(from_slice::<Value>(&written(&value)).unwrap(), value);
    }
}

#[test]
fn endless_nesting_is_refused() {
    let nested = [0x91; 100_000];
    let error = from_slice::<serde::de::IgnoredAny>(&nested).unwrap_err();
    assert_eq!(error.to_string(), "expected less nesting");
}
