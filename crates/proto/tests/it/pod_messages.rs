//! The kubelet's words in the statuses of containers.

use std::time::Duration;

use skep_proto::pod_messages::{
    back_off, is_about_probe, is_pull_failed, parse_back_off, parse_pull_cause, pull_back_off, pull_failed,
    unhealthy,
};

#[test]
fn a_back_off_is_read_as_it_was_written() {
    for (seconds, text) in [
        (10, "back-off 10s"),
        (80, "back-off 1m20s"),
        (300, "back-off 5m0s"),
    ] {
        let delay = Duration::from_secs(seconds);
        assert_eq!(back_off(delay), text);
        assert_eq!(parse_back_off(&format!("{text} restarting")), Some(delay));
    }
}

#[test]
fn a_failed_pull_is_read_as_it_was_written() {
    let cause = "registry: no route";
    let event = pull_failed("web:v1", &cause);
    let status = pull_back_off("web:v1", cause);
    assert_eq!(event, r#"Failed to pull image "web:v1": registry: no route"#);
    assert!(is_pull_failed(&event));
    assert!(!is_pull_failed(&status));
    assert_eq!(parse_pull_cause(&event), Some(cause));
    assert_eq!(parse_pull_cause(&status), Some(cause));
}

#[test]
fn a_failed_probe_is_read_as_it_was_written() {
    let message = unhealthy("Readiness", "failed", &"timeout");
    assert_eq!(message, "Readiness probe failed: timeout");
    assert!(is_about_probe(&message, "Readiness"));
    assert!(!is_about_probe(&message, "Startup"));
}
