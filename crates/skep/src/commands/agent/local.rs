//! Queries the agent of this machine, which works without a connection to any server.

use std::{path::PathBuf, process::ExitCode, time::Duration};

use anyhow::Context as _;
use clap::Args;
use serde_json::{Value, json};
use skep_api::{Time, convert, duration};
use skep_cli::output::{self, ListOutput};
use skep_client::{Context, format::Table, target::Target};
use skep_grpc::local_client::LocalClient;
use skep_observe_verdict::{Attention, findings_of_node};
use skep_proto::{LocalPodsRequest, LocalPodsResponse, LogsRequest};
use tonic::transport::Channel;

use super::{DATA_DIR, HereArgs};

#[derive(Args, Clone, Debug)]
pub(super) struct StatusArgs {
    #[command(flatten)]
    here: HereArgs,
    /// End with exit code 2 if anything needs attention
    #[arg(long)]
    check: bool,
    /// Output format
    #[arg(short, long, value_name = "FORMAT", value_parser = ["json"])]
    output: Option<String>,
}

#[derive(Args, Clone, Debug)]
pub(super) struct PodsArgs {
    #[command(flatten)]
    here: HereArgs,
    #[command(flatten)]
    output: ListOutput,
}

#[derive(Args, Clone, Debug)]
pub(super) struct LogsArgs {
    /// Name of the pod
    pod: String,
    /// Container, if the pod has several
    #[arg(short, long)]
    container: Option<String>,
    /// Follow the log
    #[arg(short, long)]
    follow: bool,
    /// Logs of the previous run
    #[arg(short, long)]
    previous: bool,
    /// Number of lines from the end
    #[arg(long, value_name = "NUMBER")]
    tail: Option<i64>,
    /// Prefix each line with its time
    #[arg(long)]
    timestamps: bool,
    /// Data directory of the agent
    #[arg(long, value_name = "DIR", default_value = DATA_DIR)]
    data_dir: PathBuf,
}

/// Prints this node's verdict on itself.
///
/// # Errors
/// If no agent is running here.
pub(super) async fn status(args: &StatusArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let mut client = client(&args.here.data_dir, ctx).await?;
    let answer = client.pods(LocalPodsRequest {}).await?.into_inner();
    let evidence = answer
        .evidence
        .context("the agent is too old for this command: restart it with this program")?;
    let now = Time::from_millis(evidence.time_millis);
    let working = evidence.working;
    let cut_off = Some(answer.cut_off_since_millis).filter(|since| *since != 0);
    let cut_off = cut_off.map(|since| (Time::from_millis(since), answer.cut_off_why.as_str()));
    let attention = Attention::of(findings_of_node(&answer.node_name, evidence, cut_off), now);
    output::write(&match args.output {
        Some(_) => format!(
            "{:#}\n",
            json!({ "node": answer.node_name, "workingParts": working, "attention": attention })
        ),
        None => format!(
            "{attention}\nNode {}: {working} parts have fresh evidence of their work\n",
            answer.node_name
        ),
    })?;
    Ok(ExitCode::from(if args.check && attention.total > 0 {
        2
    } else {
        0
    }))
}

/// Lists the pods of this node.
///
/// # Errors
/// If no agent is running here.
pub(super) async fn pods(args: &PodsArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let mut client = client(&args.here.data_dir, ctx).await?;
    let answer = client.pods(LocalPodsRequest {}).await?.into_inner();
    if let Some(format) = args.output.format {
        let pods = answer.pods.into_iter().map(convert::value_from_struct);
        output::write_list(format, pods.map(|pod| entry(&pod)))?;
        return Ok(ExitCode::SUCCESS);
    }
    let now = Time::from(jiff::Timestamp::now());
    output::write(&shown(answer, now))?;
    Ok(ExitCode::SUCCESS)
}

/// Prints the logs of a container of this node.
///
/// # Errors
/// If no agent is running here, or it does not know the container.
pub(super) async fn logs(args: &LogsArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let mut client = client(&args.data_dir, ctx).await?;
    let request = LogsRequest {
        namespace: ctx.namespace().to_owned(),
        pod: args.pod.clone(),
        container: args.container.clone().unwrap_or_default(),
        follow: args.follow,
        previous: args.previous,
        tail_lines: args.tail,
        since_seconds: None,
        timestamps: args.timestamps,
    };
    output::end_with_reader();
    let mut chunks = client.logs(request).await?.into_inner();
    while let Some(chunk) = chunks.message().await? {
        output::write_bytes(&chunk.data)?;
    }
    Ok(ExitCode::SUCCESS)
}

pub(super) async fn client(
    data_dir: &std::path::Path,
    ctx: &Context,
) -> anyhow::Result<LocalClient<Channel>> {
    connect(data_dir, ctx.options().request_timeout).await
}

/// With a `timeout` of zero, a request may take any time.
pub(super) async fn connect(
    data_dir: &std::path::Path,
    timeout: Duration,
) -> anyhow::Result<LocalClient<Channel>> {
    let target = Target::socket(data_dir.join("agent.sock"));
    let channel = target.channel(timeout).await;
    let channel =
        channel.context("no agent runs on this machine, or it keeps its data elsewhere (--data-dir)")?;
    Ok(LocalClient::new(channel).max_decoding_message_size(usize::MAX))
}

fn shown(answer: LocalPodsResponse, now: Time) -> String {
    let link = match answer.cut_off_since_millis {
        0 => format!("connected to {}", answer.server),
        since => {
            let since = duration::human(now.since(Time::from_millis(since)));
            let source = if answer.from_checkpoint {
                ", runs what it remembers"
            } else {
                ""
            };
            let why = Some(answer.cut_off_why).filter(|why| !why.is_empty());
            let why = why.map_or_default(|why| format!("\n  {why}"));
            format!("cut off from every server for {since}{source}{why}")
        }
    };
    let mut table = Table::new(["NAMESPACE", "NAME", "READY", "STATUS", "RESTARTS", "IP"]);
    for pod in answer.pods {
        table.push(row(&entry(&convert::value_from_struct(pod))));
    }
    format!("Node {}: {link}\n\n{}", answer.node_name, table.render())
}

fn row(entry: &Value) -> [String; 6] {
    [
        text(&entry["namespace"]),
        text(&entry["name"]),
        format!("{}/{}", entry["readyContainers"], entry["containers"]),
        text(&entry["status"]),
        entry["restarts"].to_string(),
        text(&entry["ip"]),
    ]
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

fn entry(pod: &Value) -> Value {
    let statuses = pod["status"]["containerStatuses"]
        .as_array()
        .cloned()
        .unwrap_or_default();
    let containers = pod["spec"]["containers"].as_array().map_or(0, Vec::len);
    let ready = statuses.iter().filter(|status| status["ready"] == true).count();
    let restarts: i64 = statuses
        .iter()
        .filter_map(|status| status["restartCount"].as_i64())
        .sum();
    let waiting = statuses
        .iter()
        .find_map(|status| status["state"]["waiting"]["reason"].as_str());
    let phase = text(&pod["status"]["phase"]);
    let status = if pod["metadata"]["deletionTimestamp"].is_null() {
        waiting.map_or(phase, str::to_owned)
    } else {
        "Terminating".to_owned()
    };
    json!({
        "namespace": pod["metadata"]["namespace"],
        "name": pod["metadata"]["name"],
        "readyContainers": ready,
        "containers": containers,
        "status": status,
        "restarts": restarts,
        "ip": pod["status"]["podIP"],
    })
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn a_disconnected_node_shows_its_state_and_its_pods() {
        let pod = json!({
            "metadata": { "namespace": "default", "name": "web-0" },
            "spec": { "containers": [{ "name": "main" }] },
            "status": { "phase": "Running", "podIP": "10.244.1.2",
                        "containerStatuses": [{ "name": "main", "ready": true, "restartCount": 2 }] },
        });
        let answer = LocalPodsResponse {
            node_name: "a".to_owned(),
            cut_off_since_millis: 1000,
            pods: convert::struct_from_value(pod).into_iter().collect(),
            from_checkpoint: true,
            cut_off_why: "cannot reach 10.0.0.1:7443: connection refused".to_owned(),
            ..LocalPodsResponse::default()
        };
        expect![[r"
            Node a: cut off from every server for 60s, runs what it remembers
              cannot reach 10.0.0.1:7443: connection refused

            NAMESPACE   NAME    READY   STATUS    RESTARTS   IP
            default     web-0   1/1     Running   2          10.244.1.2
        "]]
        .assert_eq(&shown(answer, Time::from_secs(61)));
    }
}
