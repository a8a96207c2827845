//! `--wait` and `--timeout`. A command flattens them into its arguments, and sets its own help and default timeout with `mut_arg`.

use std::time::Duration;

use anyhow::anyhow;
use clap::Args;
use skep_api::duration;

/// Stands for "no limit" where a deadline is needed.
const WEEK: Duration = Duration::from_hours(7 * 24);
/// Longer timeouts could overflow a deadline.
const TIMEOUT_MAX: Duration = Duration::from_hours(10 * 365 * 24);

/// `--wait` with its `--timeout`.
#[derive(Args, Clone, Copy, Debug)]
pub(crate) struct WaitArgs {
    /// Wait for the outcome
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    wait: Option<bool>,
    #[command(flatten)]
    pub(crate) timeout: TimeoutArgs,
}

/// `--timeout` alone, for a command that always waits.
#[derive(Args, Clone, Copy, Debug)]
pub(crate) struct TimeoutArgs {
    /// How long to wait, such as 5m; 0 for no limit
    #[arg(long, value_name = "DURATION", value_parser = duration::parse, default_value = "0")]
    timeout: Duration,
}

impl WaitArgs {
    /// The value of `--wait`; without the flag, the command's default, which `--detach` may set.
    pub(crate) fn is_on_or(self, default: bool) -> bool {
        self.wait.unwrap_or(default)
    }
}

impl TimeoutArgs {
    /// Zero for no limit.
    pub(crate) fn duration(self) -> Duration {
        self.timeout
    }

    /// A duration from which a deadline can be computed: never zero.
    pub(crate) fn finite(self) -> Duration {
        if self.timeout.is_zero() {
            WEEK
        } else {
            self.timeout.min(TIMEOUT_MAX)
        }
    }

    /// Runs `work` until the timeout, whose error ends with `advice`.
    pub(crate) async fn limit<T>(
        self,
        work: impl Future<Output = anyhow::Result<T>>,
        advice: &str,
    ) -> anyhow::Result<T> {
        if self.timeout.is_zero() {
            return work.await;
        }
        let result = tokio::time::timeout(self.timeout, work).await;
        result.map_err(|_| anyhow!("timed out after {}: {advice}", duration::human(self.timeout)))?
    }
}
