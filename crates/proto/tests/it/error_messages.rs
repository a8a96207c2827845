//! The error messages that their receiver parses.

use skep_proto::error_messages::{UNKNOWN_PURPOSE, invalid, parse_invalid};

#[test]
fn the_subject_of_an_invalid_object_is_read_as_it_was_written() {
    for (message, text) in [
        (
            invalid("pod", &["a is invalid: b"]),
            "pod is invalid: a is invalid: b",
        ),
        (invalid("pod", &["a", "b"]), "pod is invalid:\n* a\n* b"),
    ] {
        assert_eq!(message, text);
        assert_eq!(parse_invalid(&message), Some("pod"));
    }
}

#[test]
fn an_unknown_tunnel_is_refused_in_the_words_of_released_agents() {
    assert_eq!(UNKNOWN_PURPOSE, "the stream has no purpose");
}
