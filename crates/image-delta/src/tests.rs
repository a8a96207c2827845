use std::{
    fs::{self, File},
    io::{Result, Write},
};

use flate2::{Compression, GzBuilder};

use crate::{Base, diff, gzip};

/// Compresses to about a third, like programs.
fn text(seed: u64, length: usize) -> Vec<u8> {
    let states = std::iter::successors(Some(seed), |state| {
        Some(state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1))
    });
    let word = |state: u64| {
        (state >> 54)
            .wrapping_mul(0x9e37_79b9_7f4a_7c15)
            .to_le_bytes()
            .into_iter()
            .take(3 + (state >> 54) as usize % 6)
    };
    states.flat_map(word).take(length).collect()
}

fn gzipped(content: &[u8], level: u32) -> Vec<u8> {
    let header = GzBuilder::new().filename("layer").extra([1, 2, 3]);
    let mut encoder = header.write(Vec::new(), Compression::new(level));
    encoder.write_all(content).unwrap();
    encoder.finish().unwrap()
}

/// The bytes that cross the link in both directions, relative to the new blob.
fn transfer(old: &[u8], new: &[u8], size: usize) -> Result<f64> {
    let dir = tempfile::tempdir()?;
    let path = |name| dir.path().join(name);
    fs::write(path("old"), old)?;
    fs::write(path("new"), new)?;
    let base = Base::new(&[File::open(path("old"))?], dir.path())?;
    diff(
        base.signature(),
        &File::open(path("new"))?,
        dir.path(),
        File::create(path("patch"))?,
    )?;
    base.apply(
        File::open(path("patch"))?,
        size as u64,
        &File::create(path("result"))?,
    )?;
    assert!(fs::read(path("result"))? == new);
    Ok((base.signature().len() + fs::read(path("patch"))?.len()) as f64 / new.len() as f64)
}

#[test]
fn a_change_of_five_percent_costs_under_fifteen() {
    let old = text(1, 4_000_000);
    let new = [&old[..100_000], &text(2, 200_001), &old[300_000..]].concat();
    let compressed = [0, 6, 9].map(|level| (gzipped(&old, level), gzipped(&new, level)));
    for (old, new) in compressed.into_iter().chain([(old, new)]) {
        let share = transfer(&old, &new, new.len()).unwrap();
        assert!(share < 0.15, "{share}");
    }
}

#[test]
fn members_of_all_levels_are_restored_bit_for_bit() {
    let content = [text(1, 200_000), vec![0xff; 70_000]].concat();
    let members = (0..=9).flat_map(|level| [gzipped(&content, level), gzipped(b"", level)]);
    let file: Vec<u8> = members.flatten().collect();
    let mut tokens = Vec::new();
    let mut restored = Vec::new();
    let frames = gzip::split(&file[..], &mut tokens).unwrap();
    gzip::join(&frames, &tokens[..], &mut restored).unwrap();
    assert!(restored == file);
}

#[test]
fn damaged_and_truncated_gzip_arrives_unchanged() {
    let good = gzipped(
        &b"abracadabra, abacus, cadence"
            .map(|byte| text(byte.into(), 15))
            .concat(),
        9,
    );
    for at in 0..good.len() {
        let mut damaged = good.clone();
        damaged[at] ^= 1 << (at % 8);
        transfer(&good, &damaged, good.len()).unwrap();
        transfer(&damaged, &good[..at], at).unwrap();
    }
}

#[test]
fn a_patch_cannot_exceed_the_announced_size() {
    let error = transfer(b"", &[0; 100_000], 99_999).unwrap_err();
    assert_eq!(error.to_string(), "the result is too large");
}
