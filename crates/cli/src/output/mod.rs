//! Output of commands: aligned tables, documents, and the formats of `-o`.

mod bytes;
mod columns;
mod format;
mod json;
mod list;
mod meter;
mod spinner;
mod yaml;

use std::{
    io::{self, IsTerminal, Write},
    sync::atomic::{AtomicBool, Ordering::Relaxed},
};

use serde_json::Value;
pub(crate) use skep_client::format::{Table, size};
use skep_client::{Meter, Reporter};
pub(crate) use skep_jsonpath::{self as jsonpath, JsonPath};
use skep_sys::terminal;

pub(crate) use bytes::{counter, progress};
pub(crate) use columns::CustomColumns;
pub(crate) use format::{OutputArgs, OutputFormat};
pub(crate) use json::json;
pub(crate) use list::non_empty;
pub use list::{ListFormat, ListOutput};
pub(crate) use spinner::waiting;
pub(crate) use yaml::yaml;

static IS_COLOR_REFUSED: AtomicBool = AtomicBool::new(false);
static ENDS_WITH_READER: AtomicBool = AtomicBool::new(false);

/// Reports results on standard output, and progress and warnings on standard error.
#[derive(Debug)]
pub struct Terminal;

impl Reporter for Terminal {
    fn print(&self, text: &str) -> anyhow::Result<()> {
        write(text)
    }

    fn note(&self, line: &str) {
        eprintln!("{line}");
    }

    fn meter(&self, label: &str) -> Meter {
        meter::start(label)
    }

    fn spinner(&self, label: &str) -> Box<dyn Send> {
        Box::new(spinner::start(label.to_owned()))
    }
}

/// For commands that only read, and may never end: a closed standard output ends them with success. All others go on without
/// their output, so that a reader such as `head` leaves no operation half done.
pub fn end_with_reader() {
    ENDS_WITH_READER.store(true, Relaxed);
}

/// True after [`end_with_reader`].
pub(crate) fn ends_with_reader() -> bool {
    ENDS_WITH_READER.load(Relaxed)
}

/// Applies `--no-color`.
pub fn refuse_color() {
    IS_COLOR_REFUSED.store(true, Relaxed);
}

/// True if the output should be coloured: a terminal, and no `NO_COLOR`, `--no-color` or `TERM=dumb`.
pub(crate) fn color() -> bool {
    let refused = |name| std::env::var_os(name).is_some_and(|value: std::ffi::OsString| !value.is_empty());
    let dumb = std::env::var_os("TERM").is_some_and(|term| term == "dumb");
    !IS_COLOR_REFUSED.load(Relaxed) && !refused("NO_COLOR") && !dumb && io::stdout().is_terminal()
}

/// Writes text for people to standard output, with control characters escaped, and flushes it.
///
/// # Errors
/// If it cannot be written. A reader that is gone counts only after [`end_with_reader`].
pub fn write(text: &str) -> anyhow::Result<()> {
    write_bytes(terminal::escape(text).as_bytes())
}

/// As [`write()`], to standard error. A failure cannot be reported anywhere.
pub fn write_error(text: &str) {
    drop(io::stderr().write_all(terminal::escape(text).as_bytes()));
}

/// As [`write()`], for the formats of `-o`: a file or a pipe gets the text as it is.
///
/// # Errors
/// As [`write()`].
pub(crate) fn write_data(text: &str) -> anyhow::Result<()> {
    if io::stdout().is_terminal() {
        write(text)
    } else {
        write_bytes(text.as_bytes())
    }
}

/// Writes a list as one array, also an empty one. An entry has camelCase keys and typed values: numbers, booleans, RFC 3339 times,
/// and `null` for an absent value.
///
/// # Errors
/// As [`write()`].
pub fn write_list(format: ListFormat, entries: impl IntoIterator<Item = Value>) -> anyhow::Result<()> {
    write_data(&format.render(entries.into_iter().collect())?)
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
pub fn write_bytes(bytes: &[u8]) -> anyhow::Result<()> {
    let mut stdout = io::stdout().lock();
    match stdout.write_all(bytes).and_then(|()| stdout.flush()) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe && !ends_with_reader() => Ok(()),
        written => Ok(written?),
    }
}
