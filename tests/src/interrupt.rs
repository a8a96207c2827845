//! Turns Ctrl-C and nextest's timeout into a panic, so that a test removes its containers, namespaces and mounts.

use std::sync::{
    Once,
    atomic::{AtomicBool, Ordering},
};

use nix::sys::signal::{SaFlags, SigAction, SigHandler, SigSet, Signal, sigaction};

static IS_INTERRUPTED: AtomicBool = AtomicBool::new(false);

/// Panics after a signal. Every wait calls this; nextest kills a test that reaches none.
pub(crate) fn check() {
    static INSTALL: Once = Once::new();
    INSTALL.call_once(|| {
        if std::env::var_os("NEXTEST").is_some() {
            install();
        }
    });
    if !std::thread::panicking() {
        assert!(
            !IS_INTERRUPTED.load(Ordering::Relaxed),
            "the test was interrupted"
        );
    }
}

#[expect(unsafe_code, reason = "installs a signal handler")]
fn install() {
    extern "C" fn on_signal(_: i32) {
        IS_INTERRUPTED.store(true, Ordering::Relaxed);
    }
    let action = SigAction::new(
        SigHandler::Handler(on_signal),
        SaFlags::SA_RESTART,
        SigSet::empty(),
    );
    for signal in [Signal::SIGINT, Signal::SIGTERM] {
        // SAFETY: the handler only stores to an atomic.
        unsafe { sigaction(signal, &action) }.expect("these signals can be caught");
    }
}
