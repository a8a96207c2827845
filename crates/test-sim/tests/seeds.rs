//! The simulator as CI runs it: a few seeds of each layer, and the proof that a seed determines its run.

#![expect(clippy::unwrap_used, reason = "a test that fails says where")]

use std::{
    fs,
    process::{Command, Output},
    thread,
};

fn sim(args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_sim"))
        .args(args)
        .output()
        .unwrap()
}

fn trace(layer: &str, seed: &str, lag: &[&str]) -> String {
    let directory = tempfile::tempdir().unwrap();
    let to = directory.path().join("trace");
    let args = ["--layer", layer, "--seed", seed, "--trace", to.to_str().unwrap()];
    let output = sim(&[&args[..], lag].concat());
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stdout)
    );
    fs::read_to_string(to).unwrap()
}

/// Once as fast as it goes, and beside it once where all threads but the simulation's own are slow. Returns the trace.
fn every_run_of_a_seed_is_the_same(layer: &str) -> String {
    let (first, second) = thread::scope(|scope| {
        let lagging = scope.spawn(|| trace(layer, "5", &["--lag"]));
        (trace(layer, "5", &[]), lagging.join().unwrap())
    });
    assert!(first.lines().count() > 1000, "too little happened");
    let differs = first
        .lines()
        .zip(second.lines())
        .find(|(one, other)| one != other);
    assert_eq!(differs, None, "the same seed, and yet something else happened");
    assert_eq!(first.len(), second.len());
    first
}

fn the_invariants_hold(layer: &str, seeds: &str) {
    let output = sim(&["--layer", layer, "--seeds", seeds]);
    let stdout = String::from_utf8_lossy(&output.stdout);
    println!("{stdout}");
    assert!(output.status.success(), "{stdout}");
}

#[test]
fn every_run_of_a_seed_of_the_store_is_the_same_and_that_of_another_differs() {
    assert_ne!(every_run_of_a_seed_is_the_same("store"), trace("store", "6", &[]));
}

#[test]
fn whatever_happens_to_stores_the_invariants_hold() {
    the_invariants_hold("store", "2");
}

#[test]
fn every_run_of_a_seed_of_the_cluster_is_the_same() {
    every_run_of_a_seed_is_the_same("cluster");
}

#[test]
fn whatever_happens_to_a_cluster_the_invariants_hold() {
    the_invariants_hold("cluster", "1");
}

#[test]
fn whatever_happens_to_workloads_the_invariants_hold() {
    the_invariants_hold("workloads", "1");
}

/// Of a few seeds with an injected fault, at least one has to fail with this message.
fn assert_fault_is_detected(fault: &str, words: &str) {
    let mut stdout = String::new();
    for seed in ["1", "2", "3"] {
        let output = sim(&[
            "--layer", "store", "--seeds", "1", "--from", seed, "--mutate", fault,
        ]);
        let text = String::from_utf8_lossy(&output.stdout);
        if !output.status.success() && text.contains(words) {
            return;
        }
        stdout += &text;
    }
    panic!("no seed failed with `{words}`: {stdout}");
}

#[test]
fn writes_acknowledged_before_a_majority_has_them_are_noticed() {
    assert_fault_is_detected("early-answers", "has lost");
}

#[test]
fn stale_reads_are_noticed() {
    assert_fault_is_detected("stale-reads", "explains register");
}

#[test]
fn lost_events_are_noticed() {
    assert_fault_is_detected("lost-events", "a change was skipped or delivered twice");
}
