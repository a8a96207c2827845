//! Reads passwords and passphrases from standard input.

use std::io;

use anyhow::Context as _;
use nix::sys::termios::{self, LocalFlags, SetArg, Termios};

use crate::output;

/// The next line.
///
/// # Errors
/// If it cannot be read.
pub fn line() -> anyhow::Result<String> {
    let mut line = String::new();
    io::stdin()
        .read_line(&mut line)
        .context("cannot read standard input")?;
    Ok(line)
}

/// Prompts for a line, which the terminal does not echo.
///
/// # Errors
/// If standard input is no terminal.
pub fn typed(prompt: &str) -> anyhow::Result<String> {
    output::write_error(prompt);
    let silence = EchoGuard::begin()?;
    let typed = line();
    drop(silence);
    output::write_error("\n");
    typed
}

/// Disables the terminal's echo until dropped.
struct EchoGuard(Termios);

impl EchoGuard {
    fn begin() -> anyhow::Result<Self> {
        let before = termios::tcgetattr(io::stdin())?;
        let mut silent = before.clone();
        silent.local_flags.remove(LocalFlags::ECHO);
        termios::tcsetattr(io::stdin(), SetArg::TCSAFLUSH, &silent)?;
        Ok(Self(before))
    }
}

impl Drop for EchoGuard {
    fn drop(&mut self) {
        // A terminal that has gone away needs no restoring.
        let _ = termios::tcsetattr(io::stdin(), SetArg::TCSADRAIN, &self.0);
    }
}
