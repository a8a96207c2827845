//! Errors and warnings with their locations, and the budget that bounds what a small file can expand to.

use std::{collections::BTreeSet, fmt, sync::Arc};

/// The most errors that are kept, and the most warnings.
const DIAGNOSTICS_MAX: usize = 100;
/// The most characters of a message, which may quote the input.
const MESSAGE_CHARS_MAX: usize = 600;
/// The memory that files, aliases, variables, `extends` and `include` may expand to.
const BUDGET_BYTES: usize = 64 << 20;

/// A place in a file.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Location {
    /// The file's name.
    pub file: Arc<str>,
    /// From 1; 0 for the whole file.
    pub line: usize,
    /// In characters, from 1.
    pub column: usize,
    /// The path of keys, such as `services.web.ports`; may be empty.
    pub field: Arc<str>,
}

/// How serious a [`Diagnostic`] is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// The application runs, with a difference.
    Warning,
    /// The input is invalid, or the application would be another one.
    Error,
}

/// An error or a warning, displayed as `compose.yaml:3:5: error: services.web.imgae: …`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Diagnostic {
    /// Error or warning.
    pub severity: Severity,
    /// Where its cause is written.
    pub at: Location,
    /// The problem, and its remedy.
    pub message: String,
}

/// The diagnostics of a project. Displayed one a line, errors last.
#[derive(Debug, Default)]
pub struct Report {
    errors: BTreeSet<Diagnostic>,
    warnings: BTreeSet<Diagnostic>,
    truncated: bool,
    spent_bytes: usize,
}

impl Location {
    pub(crate) fn of_file(file: &str) -> Self {
        Self {
            file: file.into(),
            ..Self::default()
        }
    }
}

impl Report {
    /// Warnings, then errors, each in the order of their locations.
    pub fn diagnostics(&self) -> impl Iterator<Item = &Diagnostic> {
        self.warnings.iter().chain(&self.errors)
    }

    /// True if there is an error.
    pub fn failed(&self) -> bool {
        !self.errors.is_empty()
    }

    /// Adds an error.
    pub fn error(&mut self, at: &Location, message: impl AsRef<str>) {
        self.add(Severity::Error, at, message.as_ref());
    }

    pub(crate) fn warn(&mut self, at: &Location, message: impl AsRef<str>) {
        self.add(Severity::Warning, at, message.as_ref());
    }

    /// The value of a result; its error is reported.
    pub(crate) fn keep<T>(&mut self, at: &Location, result: Result<T, String>) -> Option<T> {
        result.map_err(|message| self.error(at, message)).ok()
    }

    /// Reports a name that is none of the `known` ones, with the closest of them or else with `advice`.
    pub(crate) fn unknown<'a>(
        &mut self,
        at: &Location,
        what: &str,
        name: &str,
        known: impl Iterator<Item = &'a str>,
        advice: &str,
    ) {
        let is_kept = self.errors.len() < DIAGNOSTICS_MAX;
        match is_kept.then(|| skep_api::closest(name, known)).flatten() {
            Some(near) => self.error(at, format!("unknown {what} `{name}`: did you mean `{near}`?")),
            None => self.error(at, format!("unknown {what} `{name}`: {advice}")),
        }
    }

    /// Charges the budget; `None` once it is used up, which is reported once.
    pub(crate) fn spend(&mut self, at: &Location, bytes: usize) -> Option<()> {
        let total = self.spent_bytes.saturating_add(bytes);
        if total > BUDGET_BYTES {
            self.error(at, "the project expands to more than 64 MiB: repeat less through aliases, variables, `extends` and `include`");
        }
        self.spent_bytes = total;
        (total <= BUDGET_BYTES).then_some(())
    }

    pub(crate) fn add(&mut self, severity: Severity, at: &Location, message: &str) {
        // Whatever follows the end of the budget is a consequence of it.
        if self.spent_bytes > BUDGET_BYTES {
            return;
        }
        let kept = match severity {
            Severity::Error => &mut self.errors,
            Severity::Warning => &mut self.warnings,
        };
        if kept.len() == DIAGNOSTICS_MAX {
            self.truncated = true;
            return;
        }
        let at = at.clone();
        let message = message.chars().take(MESSAGE_CHARS_MAX).collect();
        kept.insert(Diagnostic {
            severity,
            at,
            message,
        });
    }
}

impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Location {
            file,
            line,
            column,
            field,
        } = &self.at;
        let location = if *line == 0 {
            String::new()
        } else {
            format!(":{line}:{column}")
        };
        let severity = match self.severity {
            Severity::Error => "error",
            Severity::Warning => "warning",
        };
        let colon = if field.is_empty() { "" } else { ": " };
        let text = format!("{file}{location}: {severity}: {field}{colon}{}", self.message);
        f.write_str(&text.replace(char::is_control, " "))
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.diagnostics()
            .try_for_each(|diagnostic| writeln!(f, "{diagnostic}"))?;
        if self.truncated {
            writeln!(
                f,
                "only the first {DIAGNOSTICS_MAX} errors and warnings are shown"
            )?;
        }
        Ok(())
    }
}
