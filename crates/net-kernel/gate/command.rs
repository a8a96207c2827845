//! Executes the command, found as the engine finds it: in `PATH`, unless its name has a slash.

use crate::{
    report::Line,
    system::{self, Error},
};

/// Why the command does not run.
pub(crate) struct Failure {
    name: &'static [u8],
    reason: Reason,
}

enum Reason {
    NoCommand,
    NotInPath,
    Error(Error),
}

impl Failure {
    /// The exit status of the process.
    pub(crate) fn status(&self) -> i32 {
        match self.reason {
            Reason::NoCommand | Reason::NotInPath | Reason::Error(Error::NOT_FOUND) => 127,
            Reason::Error(_) => 126,
        }
    }

    /// In the words of the engine.
    pub(crate) fn describe(&self, line: &mut Line) {
        if matches!(self.reason, Reason::NoCommand) {
            line.add(b"no command specified");
            return;
        }
        line.add(b"exec: \"").add(self.name).add(b"\": ");
        match self.reason {
            Reason::Error(error) => line.add_error(error),
            _ => line.add(b"executable file not found in $PATH"),
        };
    }
}

/// Comes back only where the command does not run.
///
/// # Safety
///
/// Both lists have to end with a null pointer, and all their texts with a null byte.
pub(crate) unsafe fn execute(arguments: *const *const u8, environment: *const *const u8) -> Failure {
    // SAFETY: the caller vouches for both lists.
    unsafe {
        let command = *arguments;
        if command.is_null() {
            return Failure {
                name: b"",
                reason: Reason::NoCommand,
            };
        }
        let name = text(command);
        let reason = if name.contains(&b'/') {
            Reason::Error(system::execute(command, arguments, environment))
        } else {
            search(name, arguments, environment)
        };
        Failure { name, reason }
    }
}

/// # Safety
///
/// As for [`execute`].
unsafe fn search(name: &[u8], arguments: *const *const u8, environment: *const *const u8) -> Reason {
    // SAFETY: the caller vouches for the environment.
    let path = unsafe { variable(environment, b"PATH=") };
    for directory in path.split(|byte| *byte == b':') {
        let directory = if directory.is_empty() { b"." } else { directory };
        let mut file = [0; 4096];
        if directory.len() + name.len() + 2 > file.len() {
            continue;
        }
        let bytes = directory.iter().chain(b"/").chain(name);
        for (to, from) in file.iter_mut().zip(bytes) {
            *to = *from;
        }
        // SAFETY: the file's name is shorter than the array, so that a null byte follows it.
        unsafe {
            if !system::may_execute(file.as_ptr()) {
                continue;
            }
            match system::execute(file.as_ptr(), arguments, environment) {
                // A directory, for example.
                Error::DENIED | Error::NOT_A_DIRECTORY => {}
                error => return Reason::Error(error),
            }
        }
    }
    Reason::NotInPath
}

/// The value of the first variable that begins like this; empty where there is none.
///
/// # Safety
///
/// The list has to end with a null pointer, and all its texts with a null byte.
unsafe fn variable(mut environment: *const *const u8, start: &[u8]) -> &'static [u8] {
    // SAFETY: the caller vouches for the list, which is read up to its end.
    unsafe {
        while !(*environment).is_null() {
            if let Some(value) = text(*environment).strip_prefix(start) {
                return value;
            }
            environment = environment.add(1);
        }
    }
    b""
}

/// # Safety
///
/// The text has to end with a null byte, and to live as long as the process.
unsafe fn text(start: *const u8) -> &'static [u8] {
    let mut length = 0;
    // SAFETY: the caller vouches for the text, which is read up to its end.
    unsafe {
        while *start.add(length) != 0 {
            length += 1;
        }
        core::slice::from_raw_parts(start, length)
    }
}
