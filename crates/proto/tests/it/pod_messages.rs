//! The kubelet's words in the statuses of containers.

use std::time::Duration;

use skep_proto::pod_messages::{back_off, parse_back_off};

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
