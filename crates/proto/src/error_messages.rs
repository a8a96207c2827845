//! The error messages that their receiver has to parse, because no field of the released protocol has the same fact.

use std::fmt::Display;

/// The answer of agents of every release to a kind of tunnel that they do not know. Servers recognize older agents by it.
pub const UNKNOWN_PURPOSE: &str = "the stream has no purpose";

const INVALID: &str = " is invalid";

/// The message about an invalid object, such as `pod "web"`, which ends with the causes.
pub fn invalid(subject: &str, causes: &[impl Display]) -> String {
    match causes {
        [] => format!("{subject}{INVALID}"),
        [cause] => format!("{subject}{INVALID}: {cause}"),
        causes => {
            let lines: Vec<String> = causes.iter().map(|cause| format!("\n* {cause}")).collect();
            format!("{subject}{INVALID}:{}", lines.concat())
        }
    }
}

/// The subject of a message of [`invalid`] that has causes.
pub fn parse_invalid(message: &str) -> Option<&str> {
    let (subject, _) = message.split_once(&format!("{INVALID}:"))?;
    Some(subject)
}
