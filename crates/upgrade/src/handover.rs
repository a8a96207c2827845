//! [`Handover`]: the contract between the installed program and the program that it starts.

use std::{
    env, io,
    os::unix::process::CommandExt,
    process::{self, Command},
};

use serde::{Deserialize, Serialize};

use crate::{programs::Programs, watchdog};

/// The environment variable with the [`Handover`] as JSON.
pub(crate) const HANDOVER: &str = "SKEP_HANDOVER";

/// With this exit code, a supervised daemon asks for a restart.
pub(crate) const RESTART: i32 = 75;

/// The data that the installed program passes to a later one. Fields may be added, never changed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Handover {
    pub programs: Programs,
    /// True if the daemon was started for a trial, as a child of the installed program.
    pub supervised: bool,
}

impl Handover {
    /// Starts over with the installed program; returns only if that fails.
    pub(crate) fn restart(&self) -> io::Error {
        if self.supervised {
            process::exit(RESTART);
        }
        relaunch(&self.programs)
    }
}

pub(crate) fn relaunch(programs: &Programs) -> io::Error {
    watchdog::disarm();
    Command::new(&programs.installed)
        .args(env::args_os().skip(1))
        .env_remove(HANDOVER)
        .exec()
}
