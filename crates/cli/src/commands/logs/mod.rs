//! `skep logs`: prints the logs of containers.

pub(super) mod lines;
mod sources;
mod stream;

use std::{process::ExitCode, time::Duration};

use anyhow::bail;
use clap::Args;
use skep_api::Time;
use skep_client::Context;

use crate::duration;

/// Arguments of `skep logs`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep logs web-0
  skep logs -f web-0 -c main --tail=20
  skep logs --previous web-0            (the previous run)
  skep logs deployment/web --since=1h
  skep logs -f -l app=web --prefix --max-log-requests=10")]
pub(crate) struct LogsArgs {
    /// POD, TYPE/NAME, or POD CONTAINER
    #[arg(value_name = "POD")]
    words: Vec<String>,
    /// Select pods by label; prints the last 10 lines of each unless --tail is given
    #[arg(short = 'l', long, value_name = "LABELS")]
    selector: Option<String>,
    /// Name of the container
    #[arg(short, long, value_name = "NAME", conflicts_with = "all_containers")]
    container: Option<String>,
    /// All containers, including init containers
    #[arg(long)]
    all_containers: bool,
    /// With deployment/NAME: all of its pods, with a prefix
    #[arg(long)]
    all_pods: bool,
    /// Follow the logs
    #[arg(short, long)]
    follow: bool,
    /// Logs of the previous run
    #[arg(short, long)]
    previous: bool,
    /// Number of lines from the end; -1 for all
    #[arg(long, value_name = "LINES", allow_hyphen_values = true)]
    tail: Option<i64>,
    /// Only logs younger than this, such as 5m
    #[arg(long, value_name = "DURATION", value_parser = duration::parse, conflicts_with = "since_time")]
    since: Option<Duration>,
    /// Only logs after this time, such as 2026-01-31T12:00:00Z
    #[arg(long, value_name = "TIME")]
    since_time: Option<Time>,
    /// Prefix each line with its time
    #[arg(long)]
    timestamps: bool,
    /// Prefix each line with pod and container
    #[arg(long)]
    prefix: bool,
    /// Continue with other containers if one cannot be read
    #[arg(long)]
    ignore_errors: bool,
    /// Maximum number of containers to follow concurrently
    #[arg(long, value_name = "NUMBER", default_value_t = 5)]
    max_log_requests: usize,
}

/// Prints logs: one after the other, or concurrently if they are followed.
///
/// # Errors
/// If nothing is found, or a log cannot be read.
pub(crate) async fn run(args: LogsArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let sources = sources::find(&args, ctx).await?;
    if args.follow && sources.len() > args.max_log_requests {
        bail!(
            "you are attempting to follow {} log streams, but maximum allowed concurrency is {}, \
             use --max-log-requests to increase the limit",
            sources.len(),
            args.max_log_requests
        );
    }
    crate::output::end_with_reader();
    stream::print(&args, ctx, sources).await
}

impl LogsArgs {
    /// The number of lines to print; `None` for all.
    fn tail_lines(&self) -> Option<i64> {
        let default = self.selector.as_ref().map(|_| 10);
        self.tail.or(default).filter(|lines| *lines >= 0)
    }

    /// The maximum age in seconds, at least 1.
    fn since_seconds(&self, now: Time) -> Option<i64> {
        let age = self
            .since
            .or_else(|| self.since_time.map(|time| now.since(time)))?;
        let seconds = age.as_secs() + u64::from(age.subsec_nanos() > 0);
        Some(i64::try_from(seconds).unwrap_or(i64::MAX).max(1))
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        args: LogsArgs,
    }

    fn parse(line: &str) -> LogsArgs {
        Line::try_parse_from(std::iter::once("logs").chain(line.split_whitespace()))
            .unwrap()
            .args
    }

    #[test]
    fn a_selector_shows_the_last_ten_lines_of_each() {
        assert_eq!(parse("-l app=web").tail_lines(), Some(10));
        assert_eq!(parse("-l app=web --tail=-1").tail_lines(), None);
        assert_eq!(parse("web").tail_lines(), None);
        assert_eq!(parse("web --tail=0").tail_lines(), Some(0));
    }

    #[test]
    fn ages_are_rounded_up_to_seconds() {
        let now = Time::from_millis(100_500);
        assert_eq!(parse("web --since=1500ms").since_seconds(now), Some(2));
        assert_eq!(
            parse("web --since-time=1970-01-01T00:01:40Z").since_seconds(now),
            Some(1)
        );
        assert_eq!(parse("web").since_seconds(now), None);
    }
}
