//! The standard error of the process, which the server turns into messages and events.

use std::{
    collections::BTreeSet,
    io::{self, Write},
    sync::Mutex,
};

use skep_client::{Meter, Reporter};
use skep_deploy::redact::Redactor;
use skep_sys::{Locked, terminal};

/// Standard output is for the outcome, and standard error for the causes of a failure or the warnings of an installation.
#[derive(Debug)]
pub(crate) struct QuietReporter {
    pub redactor: Redactor,
    pub warnings: Mutex<BTreeSet<String>>,
}

impl Reporter for QuietReporter {
    fn print(&self, _: &str) -> anyhow::Result<()> {
        Ok(())
    }

    fn note(&self, line: &str) {
        // Errors about single documents come before the error that sums them up.
        if line.starts_with("error") || line.starts_with("Error") || line.contains(": error: ") {
            write_stderr(&format!("{}\n", self.redact(line)));
        } else if line.starts_with("Warning: ") {
            self.warnings.locked().insert(self.redact(line));
        }
    }

    fn redact(&self, message: &str) -> String {
        self.redactor.redact(message)
    }

    fn meter(&self, _: &str) -> Meter {
        Box::new(|_, _| {})
    }
}

/// Escapes control characters, as the text quotes a source that is not trusted.
pub(crate) fn write_stderr(text: &str) {
    io::stderr().write_all(terminal::escape(text).as_bytes()).ok();
}
