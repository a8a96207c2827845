//! `skep ping`: times DNS and the network as a pod sees them.

use std::{num::NonZeroU16, process::ExitCode, time::Duration};

use anyhow::ensure;
use clap::Args;
use skep_api::Kind;
use skep_client::Context;
use skep_proto::{PingRequest, PingTask, Timing};

use crate::output;

const PAUSE: Duration = Duration::from_millis(200);

/// Arguments of `skep ping`.
#[derive(Args, Debug)]
#[command(after_help = "\
Each round looks the target's name up, and opens a TCP connection to the port: by default the target's first. A pod without ports
gets an ICMP echo. The exit code is 1 if any of it fails.

Examples:
  skep ping pod/web-0 pod/db-0
  skep ping pod/web-0 service/shop/db:5432 -c 20")]
pub(crate) struct PingArgs {
    /// pod/NAME or pod/NAMESPACE/NAME
    #[arg(value_parser = End::parse)]
    from: End,
    /// A pod or a Service in the same form, optionally with :PORT
    #[arg(value_parser = End::parse)]
    to: End,
    /// Number of rounds
    #[arg(short, long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..=10_000))]
    count: u16,
}

#[derive(Clone, Debug)]
struct End {
    kind: Kind,
    namespace: Option<String>,
    name: String,
    port: Option<NonZeroU16>,
}

impl End {
    fn parse(text: &str) -> Result<Self, &'static str> {
        const FORM: &str = "write pod/NAME, pod/NAMESPACE/NAME, service/NAME or service/NAMESPACE/NAME";
        let (path, port) = text
            .split_once(':')
            .map_or((text, None), |(path, port)| (path, Some(port)));
        let (kind, namespace, name) = match path.split('/').collect::<Vec<_>>()[..] {
            ref parts if parts.contains(&"") => return Err(FORM),
            [name] => ("pod", None, name),
            [kind, name] => (kind, None, name),
            [kind, namespace, name] => (kind, Some(namespace.to_owned()), name),
            _ => return Err(FORM),
        };
        Ok(Self {
            kind: Kind::from_alias(kind)
                .filter(|kind| matches!(kind, Kind::Pod | Kind::Service))
                .ok_or(FORM)?,
            namespace,
            name: name.to_owned(),
            port: port
                .map(str::parse)
                .transpose()
                .map_err(|_| "a port is a number from 1 to 65535")?,
        })
    }
}

/// Prints a line for each round, then statistics.
///
/// # Errors
/// If the server or the agent cannot be reached, or an end does not run.
pub(crate) async fn run(args: PingArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let request = request(args.from, args.to, ctx.namespace())?;
    let mut client = ctx.metrics().await?;
    let mut lookups = Vec::new();
    let mut trips = Vec::new();
    for round in 1..=args.count {
        let answer = client.ping(request.clone()).await?.into_inner();
        if round == 1 {
            output::write(&heading(&request.pod, &answer.task.unwrap_or_default()))?;
        }
        let dns = note(answer.dns, &mut lookups);
        let trip = note(answer.round_trip, &mut trips);
        output::write(&format!("{round}: DNS {dns}, round trip {trip}\n"))?;
        if round < args.count {
            tokio::time::sleep(PAUSE).await;
        }
    }
    let dns = statistics(&mut lookups, args.count);
    let trip = statistics(&mut trips, args.count);
    output::write(&format!("\nDNS:        {dns}\nRound trip: {trip}\n"))?;
    if lookups.len().min(trips.len()) == usize::from(args.count) {
        return Ok(ExitCode::SUCCESS);
    }
    eprintln!("`skep can-reach` names a policy that blocks a connection, and `skep resolve` explains a name");
    Ok(ExitCode::FAILURE)
}

fn request(from: End, to: End, namespace: &str) -> anyhow::Result<PingRequest> {
    ensure!(
        from.kind == Kind::Pod && from.port.is_none(),
        "a ping starts at a pod, without a port: write pod/NAME first"
    );
    Ok(PingRequest {
        namespace: from.namespace.unwrap_or_else(|| namespace.to_owned()),
        pod: from.name,
        target_kind: to.kind.to_string(),
        target_namespace: to.namespace.unwrap_or_else(|| namespace.to_owned()),
        target_name: to.name,
        port: to.port.map_or(0, |port| port.get().into()),
    })
}

fn heading(pod: &str, task: &PingTask) -> String {
    let how = if task.port == 0 {
        "ICMP echo".to_owned()
    } else {
        format!("TCP port {}", task.port)
    };
    format!("From pod {pod} to {} ({}), {how}\n", task.dns_name, task.address)
}

/// Formats a timing, and keeps it if it succeeded.
fn note(timing: Option<Timing>, millis: &mut Vec<f64>) -> String {
    let Timing { micros, error } = timing.unwrap_or_default();
    if !error.is_empty() {
        return format!("failed: {error}");
    }
    let took = micros as f64 / 1000.0;
    millis.push(took);
    format!("{took:.2} ms")
}

fn statistics(millis: &mut [f64], rounds: u16) -> String {
    millis.sort_by(f64::total_cmp);
    let answered = format!("{} of {rounds} answered", millis.len());
    match (millis.first(), millis.last()) {
        (Some(min), Some(max)) => format!(
            "{answered}, min/median/max {min:.2}/{:.2}/{max:.2} ms",
            millis[millis.len() / 2]
        ),
        _ => answered,
    }
}
