//! Past states, bounds, restarts, damage and keys.

use std::fs;

use skep_api::Kind;
use skep_api::steady_clock::Reading;
use skep_observe_history::{Continuity, HistoryError};
use skep_test_kit::{at, noise};

use crate::{DAY, RETENTION, Server, delete, keys, set_mode};

#[test]
fn each_time_has_its_state() {
    let mut server = Server::new();
    server.write(20, set_mode("second"));
    server.write(30, delete(Kind::ConfigMap, "settings"));
    let modes = [9, 10, 19, 20, 30].map(|seconds| server.mode_at(seconds));
    assert_eq!(modes, ["too early", "first", "first", "second", "absent"]);
}

#[test]
fn idling_and_restarting_write_nothing() {
    let mut server = Server::new();
    server.write(20, set_mode("second"));
    let files = server.files();
    server.seconds = DAY;
    server.compact();
    assert_eq!(server.restart(1), Continuity::Continued);
    assert_eq!(server.files(), files);
}

#[test]
fn expired_changes_leave_the_disk_and_other_files_stay() {
    let mut server = Server::new();
    server.write(20, set_mode("second"));
    let (first, _) = server.files().remove(0);
    let foreign = server.directory.path().join("1.notes");
    fs::write(&foreign, "mine").unwrap();
    server.seconds = 3 * DAY;
    server.restart(1);
    assert!(!first.exists() && foreign.exists());
    assert_eq!(
        [DAY, 2 * DAY].map(|seconds| server.mode_at(seconds)),
        ["too early", "second"]
    );
}

#[test]
fn a_clock_that_has_jumped_ahead_removes_nothing() {
    let mut server = Server::new();
    server.write(20, set_mode("second"));
    let jumped = Reading {
        now: at(400 * DAY),
        steady_for: std::time::Duration::from_secs(60),
    };
    server.journal.record(&server.state, jumped).unwrap();
    server.write(30, set_mode("third"));
    assert_eq!(
        [15, 30].map(|seconds| server.mode_at(seconds)),
        ["first", "third"]
    );
}

#[test]
fn the_oldest_states_are_pruned_for_space() {
    let mut server = Server::new();
    let mode = |seconds: u64| noise(&seconds.to_string(), 8000);
    for seconds in 11..70 {
        server.write(seconds, set_mode(&mode(seconds)));
        let bytes: usize = server.files().iter().map(|(_, bytes)| bytes.len()).sum();
        assert!(bytes as u64 <= RETENTION.bytes);
    }
    assert_eq!(server.mode_at(12), "too early");
    assert!((62..70).all(|seconds| server.mode_at(seconds) == mode(seconds)));
}

#[test]
fn a_state_that_is_too_large_leaves_a_gap() {
    let mut server = Server::new();
    server.apply(20, set_mode(&noise("large", 120_000)));
    assert!(matches!(
        server.journal.record(&server.state, Reading::believed(at(20))),
        Err(HistoryError::TooSmall)
    ));
    server.write(30, set_mode("small"));
    assert_eq!(
        [15, 25, 30].map(|seconds| server.mode_at(seconds)),
        ["first", "gap", "small"]
    );
}

#[test]
fn a_torn_tail_is_written_again() {
    let mut server = Server::new();
    let checkpoint = server.files()[0].1.len();
    server.write(20, set_mode("second"));
    server.write(30, set_mode("third"));
    let (path, bytes) = server.files().remove(0);
    for length in checkpoint..bytes.len() {
        fs::write(&path, &bytes[..length]).unwrap();
        assert_eq!(server.restart(1), Continuity::Continued);
        assert_eq!(
            [25, 30].map(|seconds| server.mode_at(seconds)),
            ["second", "third"]
        );
    }
}

#[test]
fn damage_is_a_gap_and_never_a_wrong_state() {
    let mut server = Server::new();
    server.write(20, set_mode("second"));
    let (path, bytes) = server.files().remove(0);
    let header = bytes.iter().position(|byte| *byte == b'\n').unwrap();
    for index in header..bytes.len() {
        let mut damaged = bytes.clone();
        damaged[index] ^= 0x80;
        fs::write(&path, damaged).unwrap();
        assert_eq!(server.mode_at(20), "gap", "byte {index}");
    }
}

#[test]
fn missed_changes_are_a_gap() {
    let mut server = Server::new();
    server.write(20, set_mode("second"));
    server.apply(30, set_mode("third"));
    server.compact();
    server.seconds = 40;
    assert_eq!(server.restart(1), Continuity::Restarted);
    assert_eq!(
        [15, 35, 40].map(|seconds| server.mode_at(seconds)),
        ["first", "gap", "third"]
    );
}

#[test]
fn a_replayed_log_continues_and_a_restored_backup_restarts() {
    let mut server = Server::new();
    server.write(20, set_mode("second"));
    let backup = server.state.clone();
    server.write(30, set_mode("third"));
    server.write(40, set_mode("fourth"));
    server.state = backup;
    assert_eq!(server.restart(1), Continuity::Continued);
    server.write(50, set_mode("restored"));
    assert_eq!(
        [35, 50].map(|seconds| server.mode_at(seconds)),
        ["third", "restored"]
    );
}

#[test]
fn a_clock_that_was_ahead_does_not_hide_later_changes() {
    let mut server = Server::new();
    server.write(5000, set_mode("ahead"));
    server.write(30, set_mode("corrected"));
    assert_eq!(server.mode_at(30), "corrected");
}

#[test]
fn only_the_new_key_opens_a_resealed_journal() {
    let mut server = Server::new();
    server.write(20, set_mode("second"));
    assert!(!String::from_utf8_lossy(&server.files()[0].1).contains("second"));
    skep_observe_history::reseal(server.directory.path(), keys(&[2, 1])).unwrap();
    assert_eq!(server.restart(2), Continuity::Continued);
    assert_eq!(server.mode_at(15), "first");
    assert_eq!(server.restart(1), Continuity::Restarted);
    assert_eq!(server.mode_at(15), "too early");
}
