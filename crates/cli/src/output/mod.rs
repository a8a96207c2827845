//! Output of commands: aligned tables, documents, and the formats of `-o`.

mod bytes;
mod columns;
mod format;
mod json;

mod spinner;
mod table;
mod yaml;

pub(crate) use bytes::{progress, size};
pub(crate) use columns::CustomColumns;
pub(crate) use format::{OutputArgs, OutputFormat};
pub(crate) use json::json;
pub(crate) use skep_api::jsonpath::{self, JsonPath};
pub(crate) use spinner::waiting;
pub(crate) use table::Table;
pub(crate) use yaml::yaml;

use std::io::{IsTerminal, Write};

use skep_api::terminal;

/// Writes text for people to standard output, with control characters escaped, and flushes it.
///
/// # Errors
/// If it cannot be written, for example because the reader is gone; to be returned to `main`, which handles it.
pub(crate) fn write(text: &str) -> anyhow::Result<()> {
    write_bytes(terminal::escape(text).as_bytes())
}

/// As [`write()`], for the formats of `-o`: a file or a pipe gets the text as it is.
///
/// # Errors
/// As [`write()`].
pub(crate) fn write_data(text: &str) -> anyhow::Result<()> {
    if std::io::stdout().is_terminal() {
        write(text)
    } else {
        write_bytes(text.as_bytes())
    }
}

/// As [`write()`], for text with skep's own escape sequences, in which all else is escaped already.
///
/// # Errors
/// As [`write()`].
pub(crate) fn write_styled(text: &str) -> anyhow::Result<()> {
    write_bytes(text.as_bytes())
}

/// Writes bytes to standard output and flushes it.
///
/// # Errors
/// As [`write()`].
pub(crate) fn write_bytes(bytes: &[u8]) -> anyhow::Result<()> {
    let mut stdout = std::io::stdout().lock();
    stdout.write_all(bytes)?;
    stdout.flush()?;
    Ok(())
}
