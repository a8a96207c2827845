//! `skep stack logs`: the logs of a stack's services, with the run before the last restart, and across later ones.

use std::{collections::BTreeSet, num::NonZeroUsize, process::ExitCode, time::Duration};

use anyhow::ensure;
use clap::Args;
use futures::{StreamExt, stream::FuturesUnordered};
use skep_api::{Time, duration};
use skep_client::{Context, errors};
use skep_deploy::stack::Services;
use skep_proto::LogsRequest;

use super::target::{Locator, Names, Target};
use crate::{commands::logs::lines::Lines, failures::Failures, output};

/// The most logs that are followed at once.
const STREAMS_MAX: usize = 100;
/// How often `--follow` looks for new containers.
const POLL: Duration = Duration::from_secs(1);

/// Arguments of `skep stack logs`.
#[derive(Args, Debug)]
pub(super) struct LogsArgs {
    #[command(flatten)]
    names: Names,
    /// Follow the logs, also through restarts and updates, until no service runs
    #[arg(short, long)]
    follow: bool,
    /// Number of lines from the end of each log; also as -n
    #[arg(long, value_name = "LINES", default_value = "all", value_parser = tail, allow_negative_numbers = true)]
    tail: i64,
    /// Only logs younger than a duration such as 5m, or a time such as 2026-01-02T13:00:00Z
    #[arg(long, value_name = "WHEN", value_parser = age_seconds)]
    since: Option<i64>,
    /// Prefix each line with its time
    #[arg(short, long)]
    timestamps: bool,
    /// Do not prefix each line with its pod and service
    #[arg(long)]
    no_log_prefix: bool,
    /// Only this replica, counted from 1
    #[arg(long, value_name = "NUMBER")]
    index: Option<NonZeroUsize>,
}

/// The latest run of a container.
struct Run {
    id: String,
    /// The id of the run before it; empty if the status does not have it.
    previous_id: String,
    has_previous: bool,
    request: LogsRequest,
}

pub(super) async fn run(args: &LogsArgs, at: &Locator, ctx: &Context) -> anyhow::Result<ExitCode> {
    let target = at.find(ctx, &args.names.words).await?;
    let stack = Services::read(ctx, &target.stack).await?;
    let mut runs = args.runs(&stack, &target)?;
    for run in &mut runs {
        run.request.tail_lines = (args.tail >= 0).then_some(args.tail);
        run.request.since_seconds = args.since;
    }
    output::end_with_reader();
    if args.follow {
        return args.follow(ctx, &target, runs).await;
    }
    let mut failures = Failures::default();
    for run in runs {
        match args.print(ctx, run).await {
            Err(error) if !error.is::<std::io::Error>() => failures.add(&error),
            result => result?,
        }
    }
    Ok(failures.exit_code())
}

impl LogsArgs {
    fn runs(&self, stack: &Services<'_>, target: &Target) -> anyhow::Result<Vec<Run>> {
        let mut runs = Vec::new();
        for service in stack.named(&target.rest)? {
            let pods = match self.index {
                Some(index) => Vec::from_iter(service.replica_pods().into_iter().nth(index.get() - 1)),
                None => service.pods.iter().collect(),
            };
            runs.extend(pods.into_iter().filter_map(|pod| {
                let status = service
                    .status_in(pod)
                    .filter(|status| !status.container_id.is_empty())?;
                let previous = status.last_state.terminated.as_ref();
                Some(Run {
                    id: status.container_id.clone(),
                    previous_id: previous.map_or_default(|end| end.container_id.clone()),
                    has_previous: previous.is_some() && status.restart_count > 0,
                    request: LogsRequest {
                        namespace: target.stack.clone(),
                        pod: pod.id.name.clone(),
                        container: service.name().to_owned(),
                        timestamps: self.timestamps,
                        ..LogsRequest::default()
                    },
                })
            }));
        }
        Ok(runs)
    }

    async fn follow(&self, ctx: &Context, target: &Target, runs: Vec<Run>) -> anyhow::Result<ExitCode> {
        ensure!(
            runs.len() <= STREAMS_MAX,
            "at most {STREAMS_MAX} containers are followed: name fewer services"
        );
        let mut seen = BTreeSet::from_iter(runs.iter().map(|run| run.id.clone()));
        let mut streams = FuturesUnordered::from_iter(runs.into_iter().map(|run| self.print(ctx, run)));
        let mut failures = Failures::default();
        loop {
            // The streams go on meanwhile: unread, they would hold up the connection.
            let mut poll = std::pin::pin!(async {
                tokio::time::sleep(POLL).await;
                Services::read_any(ctx, &target.stack).await
            });
            let stack = loop {
                tokio::select! {
                    stack = &mut poll => break stack?,
                    Some(result) = streams.next() => match result {
                        Err(error) if error.is::<std::io::Error>() => return Err(error),
                        Err(error) if !errors::is_not_found(&error) => failures.add(&error),
                        _ => {}
                    },
                }
            };
            // A named service may have been removed by now.
            for mut run in self.runs(&stack, target).unwrap_or_default() {
                if seen.insert(run.id.clone()) {
                    run.has_previous &= !seen.contains(&run.previous_id);
                    streams.push(self.print(ctx, run));
                }
            }
            let services = stack.named(&target.rest).unwrap_or_default();
            if streams.is_empty() && services.iter().all(|service| service.is_at_rest()) {
                return Ok(failures.exit_code());
            }
        }
    }

    async fn print(&self, ctx: &Context, run: Run) -> anyhow::Result<()> {
        if run.has_previous {
            match self.print_previous(ctx, run.request.clone()).await {
                // The node has removed it.
                Err(error) if errors::is_not_found(&error) => {}
                result => result?,
            }
        }
        let request = LogsRequest {
            follow: self.follow,
            ..run.request
        };
        self.read(ctx, request, output::write_bytes).await
    }

    /// `--tail` counts the lines of both runs together.
    async fn print_previous(&self, ctx: &Context, mut request: LogsRequest) -> anyhow::Result<()> {
        if let Some(mut left) = request.tail_lines {
            let count = |lines: &[u8]| {
                left -= i64::try_from(lines.split_inclusive(|byte| *byte == b'\n').count())?;
                Ok(())
            };
            self.read(ctx, request.clone(), count).await?;
            request.tail_lines = Some(left.max(0));
        }
        request.previous = true;
        self.read(ctx, request, output::write_bytes).await
    }

    /// Passes whole lines to `sink`.
    async fn read(
        &self,
        ctx: &Context,
        request: LogsRequest,
        mut sink: impl FnMut(&[u8]) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let prefix = if self.no_log_prefix {
            String::new()
        } else {
            format!("[pod/{}/{}] ", request.pod, request.container)
        };
        let mut lines = Lines::new(prefix);
        let mut chunks = ctx.client().await?.logs(request).await?.into_inner();
        while let Some(chunk) = chunks.message().await? {
            sink(&lines.take(&chunk.data))?;
        }
        sink(&lines.finish())
    }
}

/// Negative for all.
fn tail(text: &str) -> Result<i64, &'static str> {
    if text == "all" {
        Ok(-1)
    } else {
        text.parse().map_err(|_| "write a number, or all")
    }
}

fn age_seconds(text: &str) -> Result<i64, String> {
    let age = match text.parse::<Time>() {
        Ok(time) => Time::from(jiff::Timestamp::now()).since(time),
        Err(_) => duration::parse(text)?,
    };
    Ok(i64::try_from(age.as_millis().div_ceil(1000))
        .unwrap_or(i64::MAX)
        .max(1))
}
