//! Prints errors, and turns them into exit codes.

use std::{io, process::ExitCode};

use skep_client::errors::describe;

/// Collects the failures of a command that continues with the remaining objects; each is printed at once.
#[derive(Debug, Default)]
pub(crate) struct Failures {
    count: usize,
}

impl Failures {
    /// Prints and counts a failure.
    pub(crate) fn add(&mut self, error: &anyhow::Error) {
        self.count += 1;
        report(error);
    }

    /// Records the error of a result, or returns its value.
    pub(crate) fn keep<T>(&mut self, result: anyhow::Result<T>) -> Option<T> {
        result.inspect_err(|error| self.add(error)).ok()
    }

    /// True if there were failures.
    pub(crate) fn any(&self) -> bool {
        self.count > 0
    }

    /// 0 without failures, else 1.
    pub(crate) fn exit_code(&self) -> ExitCode {
        if self.count == 0 {
            ExitCode::SUCCESS
        } else {
            ExitCode::FAILURE
        }
    }
}

/// Prints the error of a command and returns the exit code. A closed standard output is no error for a command that only reads.
pub fn exit_code(error: &anyhow::Error) -> ExitCode {
    let broken_pipe = error.chain().any(|cause| {
        cause
            .downcast_ref::<io::Error>()
            .is_some_and(|io| io.kind() == io::ErrorKind::BrokenPipe)
    });
    if broken_pipe && crate::output::ends_with_reader() {
        return ExitCode::SUCCESS;
    }
    report(error);
    ExitCode::FAILURE
}

/// Prints an error in kubectl's style.
pub(crate) fn report(error: &anyhow::Error) {
    eprintln!("{}", describe(error));
}
