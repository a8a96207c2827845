//! Raw mode of the terminal: every key is sent to the command. The previous mode is restored at the end.

use std::{
    io,
    sync::{Mutex, Once},
};

use nix::sys::termios::{self, SetArg, Termios};
use skep_proto::TerminalSize;
use skep_sys::Locked;

/// The previous mode. Global, because the panic hook needs it: no destructor runs if a panic aborts.
static SAVED: Mutex<Option<Termios>> = Mutex::new(None);
static HOOK: Once = Once::new();

/// Keeps the terminal in raw mode until dropped.
#[derive(Debug)]
pub(super) struct RawTerminal(());

impl RawTerminal {
    /// Switches the terminal of standard input to raw mode.
    ///
    /// # Errors
    /// If standard input is not a terminal.
    pub(super) fn enter() -> io::Result<Self> {
        let before = termios::tcgetattr(io::stdin())?;
        let mut raw = before.clone();
        termios::cfmakeraw(&mut raw);
        *saved() = Some(before);
        HOOK.call_once(|| {
            let hook = std::panic::take_hook();
            std::panic::set_hook(Box::new(move |panic| {
                restore();
                hook(panic);
            }));
        });
        let guard = Self(());
        termios::tcsetattr(io::stdin(), SetArg::TCSADRAIN, &raw)?;
        Ok(guard)
    }
}

impl Drop for RawTerminal {
    fn drop(&mut self) {
        restore();
    }
}

fn saved() -> std::sync::MutexGuard<'static, Option<Termios>> {
    SAVED.locked()
}

fn restore() {
    if let Some(before) = saved().take() {
        // There is no way to report a failure here.
        let _ = termios::tcsetattr(io::stdin(), SetArg::TCSADRAIN, &before);
    }
}

/// The size of the terminal of standard output, or else of standard input; `None` if neither is one.
pub(super) fn size() -> Option<TerminalSize> {
    let (width, height) = terminal_size::terminal_size_of(io::stdout())
        .or_else(|| terminal_size::terminal_size_of(io::stdin()))?;
    Some(TerminalSize {
        columns: width.0.into(),
        rows: height.0.into(),
    })
}
