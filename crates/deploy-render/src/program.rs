//! Finds and runs the programs that rendering needs.

use std::{env, path::PathBuf, process::Output, time::Duration};

use skep_sys::child::{self, Capture, Input};
use tokio::process::Command;

const TIMEOUT: Duration = Duration::from_secs(120);
const OUTPUT_BYTES_MAX: usize = 128 << 20;
const ERROR_BYTES_MAX: usize = 1 << 20;

/// Runs a rendering for a caller that is not async, on a thread with a runtime of its own.
///
/// # Errors
/// Those of the rendering.
pub fn block_on<T: Send>(render: impl AsyncFnOnce() -> anyhow::Result<T> + Send) -> anyhow::Result<T> {
    std::thread::scope(|scope| {
        // As large as the main thread's: kustomizations nest.
        let thread = std::thread::Builder::new().stack_size(8 << 20);
        let running = thread.spawn_scoped(scope, move || -> anyhow::Result<T> {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build()?;
            runtime.block_on(render())
        })?;
        running
            .join()
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

/// Searches `PATH`. Relative entries are skipped: they could lead into the source.
pub fn find(name: &str) -> Option<PathBuf> {
    env::split_paths(&env::var_os("PATH")?)
        .map(|directory| directory.join(name))
        .find(|path| path.is_absolute() && path.is_file())
}

pub(crate) async fn run(command: &mut Command, input: &[u8]) -> Result<Output, child::Error> {
    let options = child::Options {
        timeout: Some(TIMEOUT),
        stdin: Input::Bytes(input),
        stdout: Capture::AtMost(OUTPUT_BYTES_MAX),
        stderr: Capture::Head(ERROR_BYTES_MAX),
        may_leave_daemon: false,
    };
    child::run(command, options).await
}
