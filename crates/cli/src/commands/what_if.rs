//! `skep what-if`: predicts the effect of a lost node, a drain or a new size on the live cluster.

use std::{process::ExitCode, time::Duration};

use anyhow::{Context as _, bail};
use clap::Args;
use skep_api::{Kind, convert::value_from_struct, duration};
use skep_client::{Context, ResourceId};
use skep_grpc::what_if_client::WhatIfClient;
use skep_proto::{PredictRequest, Resize};

use crate::{
    args,
    output::{self, OutputArgs},
};

const INCIDENTS: [&str; 3] = ["lose", "drain", "scale"];

/// Interval between signs of life during a long prediction.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// Arguments of `skep what-if`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep what-if lose node/n7
  skep what-if drain zone/a
  skep what-if scale deployment/web=40 -n shop
  skep what-if lose pool/spot scale deployment/web=40 --check

A copy of the live state runs through the real scheduler and controllers. Nothing is changed.")]
pub(crate) struct WhatIfArgs {
    /// `lose` or `drain` with node/NAME, zone/NAME or pool/NAME; `scale` with TYPE/NAME=REPLICAS
    #[arg(value_name = "INCIDENT", required = true)]
    words: Vec<String>,
    /// Simulated time
    #[arg(long = "for", value_name = "DURATION", value_parser = duration::parse, default_value = "30m")]
    duration: Duration,
    /// End with code 1 if a workload would be down, a pod would not fit or a drain would not end
    #[arg(long)]
    check: bool,
    #[command(flatten)]
    output: OutputArgs,
}

/// Prints the prediction.
///
/// # Errors
/// If a node or workload does not exist.
pub(crate) async fn run(args: WhatIfArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let request = PredictRequest {
        seconds: args.duration.as_secs().max(1),
        ..incidents(&args.words, ctx.namespace())?
    };
    let mut client = WhatIfClient::new(ctx.connection().await?).max_decoding_message_size(usize::MAX);
    let mut call = std::pin::pin!(client.predict(request));
    let response = loop {
        match tokio::time::timeout(PROGRESS_INTERVAL, &mut call).await {
            Ok(response) => break response?.into_inner(),
            Err(_) => eprintln!("Still simulating; Ctrl-C cancels"),
        }
    };
    output::write(&match args.output.output {
        Some(format) => format.document(&value_from_struct(response.prediction.unwrap_or_default()))?,
        None => response.text,
    })?;
    Ok(ExitCode::from(u8::from(args.check && !response.harmless)))
}

fn incidents(words: &[String], namespace: &str) -> anyhow::Result<PredictRequest> {
    let mut request = PredictRequest::default();
    for group in words.chunk_by(|_, next| !INCIDENTS.contains(&next.as_str())) {
        match (group[0].as_str(), &group[1..]) {
            (incident @ ("lose" | "drain"), []) => {
                bail!("{incident}: name the nodes, as in `{incident} node/n7` or `{incident} zone/a`")
            }
            ("scale", []) => bail!("scale: name the workload and its size, as in `scale deployment/web=40`"),
            ("lose", nodes) => request.lose.extend_from_slice(nodes),
            ("drain", nodes) => request.drain.extend_from_slice(nodes),
            ("scale", sizes) => {
                for size in sizes {
                    request.scale.push(resize(size, namespace)?);
                }
            }
            (other, _) => bail!("`{other}` is not an incident: write lose, drain or scale"),
        }
    }
    Ok(request)
}

fn resize(word: &str, namespace: &str) -> anyhow::Result<Resize> {
    let (target, replicas) = word
        .split_once('=')
        .and_then(|(target, replicas)| Some((target, replicas.parse().ok()?)))
        .with_context(|| {
            format!("scale: `{word}` lacks a number of replicas: write for example deployment/web=40")
        })?;
    let (kind, name) = args::parse_target(target, Kind::Deployment)?;
    Ok(Resize {
        r#ref: Some(ResourceId::new(kind, namespace, name).to_ref()),
        replicas,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<PredictRequest, String> {
        let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
        incidents(&words, "shop").map_err(|error| error.to_string())
    }

    #[test]
    fn incidents_can_be_combined() {
        let request = parse("lose node/a zone/b scale sts/db=3 drain pool/c").unwrap();
        assert_eq!(request.lose, ["node/a", "zone/b"]);
        assert_eq!(request.drain, ["pool/c"]);
        let database = ResourceId::new(Kind::StatefulSet, "shop", "db").to_ref();
        assert_eq!(
            request.scale,
            [Resize {
                r#ref: Some(database),
                replicas: 3
            }]
        );
    }

    #[test]
    fn mistakes_get_an_example() {
        assert!(
            parse("loose node/a")
                .unwrap_err()
                .contains("write lose, drain or scale")
        );
        assert!(
            parse("drain lose node/a")
                .unwrap_err()
                .contains("`drain node/n7`")
        );
        assert!(
            parse("scale deployment/web=many")
                .unwrap_err()
                .contains("deployment/web=40")
        );
    }
}
