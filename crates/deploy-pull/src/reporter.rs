//! The errors and warnings of the process, which the server turns into messages and events.

use std::{
    collections::BTreeSet,
    io::{self, Write},
    sync::{LazyLock, Mutex},
};

use skep_client::{Meter, Reporter};
use skep_deploy::redact::Redactor;
use skep_sys::{Locked, terminal};

/// Starts the notes that are warnings.
const WARNING: &str = "Warning: ";

/// Bounds the warnings of one event, counted as the lines that a command would print.
const WARNINGS_BYTES_MAX: usize = 2000;

/// Every message of the process passes it. A process serves one application.
static REDACTOR: LazyLock<Mutex<Redactor>> = LazyLock::new(Mutex::default);

/// Drops progress, writes the causes of a failure to standard error, and collects warnings for the response.
#[derive(Debug, Default)]
pub(crate) struct QuietReporter {
    warnings: Mutex<BTreeSet<String>>,
}

impl QuietReporter {
    /// The last warnings in sort order that fit into an event, with control characters escaped.
    pub(crate) fn last_warnings(&self) -> Vec<String> {
        let mut last = Vec::new();
        let mut bytes = 0;
        for warning in self.warnings.locked().iter().rev() {
            let warning = terminal::escape(warning).into_owned();
            bytes += WARNING.len() + warning.len() + 1;
            if bytes > WARNINGS_BYTES_MAX {
                break;
            }
            last.push(warning);
        }
        last.reverse();
        last
    }
}

impl Reporter for QuietReporter {
    fn print(&self, _: &str) -> anyhow::Result<()> {
        Ok(())
    }

    fn note(&self, line: &str) {
        // Errors about single documents come before the error that sums them up.
        if line.starts_with("error") || line.starts_with("Error") || line.contains(": error: ") {
            write_stderr(&format!("{}\n", redact(line)));
        } else if let Some(warning) = line.strip_prefix(WARNING) {
            self.warnings.locked().insert(redact(warning));
        }
    }

    fn redact(&self, message: &str) -> String {
        redact(message)
    }

    fn meter(&self, _: &str) -> Meter {
        Box::new(|_, _| {})
    }
}

/// Hides a value in all later messages.
pub(crate) fn hide(value: &str) {
    hide_all(Redactor::default().with_values(&[value.to_owned()]));
}

/// Hides the values of a redactor in all later messages.
pub(crate) fn hide_all(values: Redactor) {
    REDACTOR.locked().merge(values);
}

/// The message without the hidden values.
pub(crate) fn redact(message: &str) -> String {
    REDACTOR.locked().redact(message)
}

/// Writes the errors and warnings of a Compose file, which quote its text with the variables filled in.
pub(crate) fn write_diagnostics(text: &str) {
    write_stderr(&REDACTOR.locked().with_parts().redact(text));
}

/// Escapes control characters, as the text quotes a source that is not trusted.
fn write_stderr(text: &str) {
    io::stderr().write_all(terminal::escape(text).as_bytes()).ok();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warnings_are_sorted_escaped_and_bounded() {
        let reporter = QuietReporter::default();
        reporter.note("progress");
        for warning in ["c\x1b", "b", "b", &"a".repeat(WARNINGS_BYTES_MAX)] {
            reporter.note(&format!("{WARNING}{warning}"));
        }
        assert_eq!(reporter.last_warnings(), ["b", "c^["]);
    }
}
