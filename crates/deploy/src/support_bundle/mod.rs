//! A support bundle: one file with the cluster's state and without its secrets, for somebody who helps from afar.
//!
//! The bundle is needed most when things are broken, so a part that cannot be had is named in `missing.txt`, and the rest is written.

mod redact;

use std::{path::PathBuf, time::Duration};

use anyhow::{Context as _, anyhow, ensure};
use flate2::{Compression, write::GzEncoder};
use futures::{StreamExt, stream};
use serde_json::{Value, json};
use skep_api::{Kind, Time, convert::value_from_struct, yaml};
use skep_client::{Context, discovery, errors::one_line, format::Table, reads::Listing};
use skep_proto::{InfoRequest, LogsRequest, SummaryRequest};
use skep_sys::file::{Draft, Durability, Mode};
use tokio::process::Command;

pub use self::redact::Redactor;

/// For each request and each program.
const TIMEOUT: Duration = Duration::from_secs(30);

const LOG_LINES: i64 = 500;
const LOG_BYTES_MAX: usize = 1 << 20;
const PARALLEL_LOGS: usize = 8;

/// The files about this machine, and the commands that print them.
const MACHINE: [(&str, &str); 7] = [
    (
        "journal",
        "journalctl --no-pager --lines 5000 --unit skep* --unit docker",
    ),
    ("kernel", "uname -a"),
    ("memory", "free -m"),
    ("disks", "df -h --local"),
    ("addresses", "ip address"),
    ("routes", "ip route"),
    ("engine", "docker version"),
];

/// The file of a support bundle, and its optional parts.
#[derive(Clone, Debug)]
pub struct Options {
    /// The file to write.
    pub output: PathBuf,
    /// Adds the last lines of each container's log.
    pub logs: bool,
    /// Adds the journal and the settings of the machine that this runs on.
    pub machine: bool,
}

/// The archive while it is written.
struct Archive {
    tar: tar::Builder<GzEncoder<Draft>>,
    redactor: Redactor,
    /// True once the redactor has the Secrets of all namespaces.
    knows_secrets: bool,
    missing: Vec<String>,
}

/// Writes the file. Returns the number of parts that its `missing.txt` names.
///
/// # Errors
/// If it cannot be written.
pub async fn write(ctx: &Context, options: &Options) -> anyhow::Result<usize> {
    let shown = options.output.display();
    ensure!(
        options.output.is_file() || !options.output.exists(),
        "--output {shown} must name a file"
    );
    let draft =
        Draft::unique(&options.output, Mode::PRIVATE).with_context(|| format!("cannot write {shown}"))?;
    let tar = tar::Builder::new(GzEncoder::new(draft, Compression::default()));
    let mut archive = Archive {
        tar,
        redactor: Redactor::default(),
        knows_secrets: false,
        missing: Vec::new(),
    };
    if let Some(about) = archive.attempt("the cluster", about(ctx)).await {
        archive.add("cluster.yaml", &yaml::to_string(&about))?;
        archive.add_cluster(ctx, options.logs).await?;
    }
    if options.machine {
        ctx.note("reading this machine");
    }
    if !archive.knows_secrets {
        ctx.warn("the cluster's Secrets could not all be read, and so are not masked in messages and in this machine's journal");
    }
    for (name, command) in MACHINE.into_iter().filter(|_| options.machine) {
        if let Some(text) = archive.attempt(command, printed(command)).await {
            archive.add(&format!("machine/{name}.txt"), &archive.redactor.text(&text))?;
        }
    }
    let missing = archive.redactor.text(&String::from_iter(
        archive.missing.iter().map(|line| format!("{line}\n")),
    ));
    archive.add("missing.txt", &missing)?;
    archive
        .tar
        .into_inner()?
        .finish()?
        .commit(&options.output, Durability::Synced)?;
    Ok(archive.missing.len())
}

impl Archive {
    async fn add_cluster(&mut self, ctx: &Context, with_logs: bool) -> anyhow::Result<()> {
        let mut lists = Vec::new();
        let namespace = if ctx.namespace_is_given() {
            ctx.namespace()
        } else {
            ""
        };
        ctx.note("reading the objects");
        // The journal is about all namespaces.
        if !namespace.is_empty() {
            let secrets = within(Listing::new(Kind::Secret, "").objects(ctx)).await;
            secrets
                .iter()
                .flatten()
                .for_each(|secret| self.redactor.learn(secret));
            self.knows_secrets = secrets.is_ok();
        }
        for kind in self
            .attempt("the kinds", discovery::kinds(ctx))
            .await
            .unwrap_or_default()
        {
            let name = format!("{}.{}", kind.plural(), kind.group())
                .trim_end_matches('.')
                .to_owned();
            let listing = Listing::new(kind, if kind.namespaced() { namespace } else { "" });
            if let Some(objects) = self.attempt(&name, listing.objects(ctx)).await {
                objects.iter().for_each(|object| self.redactor.learn(object));
                self.knows_secrets |= kind == Kind::Secret && namespace.is_empty();
                lists.push((kind, name, objects));
            }
        }
        let objects_of = |wanted| {
            lists
                .iter()
                .find(|(kind, ..)| *kind == wanted)
                .map(|(.., objects)| objects)
        };
        match objects_of(Kind::Secret).and(objects_of(Kind::Pod)) {
            Some(pods) if with_logs => self.add_logs(ctx, pods).await?,
            None if with_logs => {
                let why = "the logs are left out: without the right to list pods and Secrets, these cannot be masked in them";
                ctx.warn(why);
                self.missing.push(why.to_owned());
            }
            _ => {}
        }
        for (kind, name, objects) in lists.into_iter().filter(|(.., objects)| !objects.is_empty()) {
            let documents = objects
                .into_iter()
                .map(|object| yaml::to_string(&self.redactor.object(object, !kind.is_custom())));
            self.add(
                &format!("objects/{name}.yaml"),
                &Vec::from_iter(documents).join("---\n"),
            )?;
        }
        for kind in [Kind::Node, Kind::Pod] {
            let name = format!("{}.txt", kind.plural());
            let listing = Listing::new(kind, if kind.namespaced() { namespace } else { "" });
            if let Some(answer) = self.attempt(&name, listing.table(ctx)).await {
                let mut table = Table::new(answer.columns.into_iter().map(|column| column.name));
                answer.rows.into_iter().for_each(|row| table.push(row.cells));
                self.add(&name, &table.render())?;
            }
        }
        if let Some(mut summary) = self.attempt("the status", summary(ctx)).await {
            self.redactor.value(&mut summary);
            self.add("status.yaml", &yaml::to_string(&summary))?;
        }
        Ok(())
    }

    async fn add_logs(&mut self, ctx: &Context, pods: &[Value]) -> anyhow::Result<()> {
        let requests = Vec::from_iter(pods.iter().flat_map(log_requests));
        ctx.note(format_args!("reading {} logs", requests.len()));
        let mut logs = stream::iter(requests)
            .map(async |request| (log_name(&request), within(log(ctx, request)).await))
            .buffered(PARALLEL_LOGS);
        while let Some((name, text)) = logs.next().await {
            if let Some(text) = self.attempt(&name, async { text }).await {
                self.add(&name, &self.redactor.text(&text))?;
            }
        }
        Ok(())
    }

    /// `None`, with a line for `missing.txt`, if it fails or takes too long.
    async fn attempt<T>(
        &mut self,
        subject: &str,
        work: impl Future<Output = anyhow::Result<T>>,
    ) -> Option<T> {
        within(work)
            .await
            .inspect_err(|error| self.missing.push(format!("{subject}: {}", one_line(error))))
            .ok()
    }

    fn add(&mut self, name: &str, text: &str) -> anyhow::Result<()> {
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        header.set_mode(0o600);
        header.set_mtime(u64::try_from(jiff::Timestamp::now().as_second()).unwrap_or(0));
        self.tar
            .append_data(&mut header, format!("skep-support/{name}"), text.as_bytes())
            .context("cannot write the file")
    }
}

async fn within<T>(work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    tokio::time::timeout(TIMEOUT, work)
        .await
        .map_err(|_| anyhow!("no answer within {TIMEOUT:?}"))?
}

async fn about(ctx: &Context) -> anyhow::Result<Value> {
    let info = ctx.client().await?.info(InfoRequest {}).await?.into_inner();
    Ok(json!({
        "time": Time::from(jiff::Timestamp::now()),
        "client": env!("CARGO_PKG_VERSION"),
        "server": info.version,
        "format": info.format,
        "clusterId": info.cluster_id,
        "serverId": info.server_id,
        "leaderId": info.leader_id,
        "revision": info.revision,
        "uptimeSeconds": info.uptime_seconds,
    }))
}

/// The answer to `skep status`.
///
/// # Errors
/// If the user may not see the whole cluster.
pub async fn summary(ctx: &Context) -> anyhow::Result<Value> {
    let answer = ctx
        .metrics()
        .await?
        .summary(SummaryRequest::default())
        .await?
        .into_inner();
    Ok(value_from_struct(answer.summary.unwrap_or_default()))
}

/// For each container that has run, and for its previous run.
pub fn log_requests(pod: &Value) -> Vec<LogsRequest> {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let lists = ["initContainerStatuses", "containerStatuses"].map(|list| pod["status"][list].as_array());
    let runs = |status: &Value| {
        let has_run = [
            !status["containerID"].is_null(),
            status["restartCount"].as_i64() > Some(0),
        ];
        let request = |previous| LogsRequest {
            namespace: text(&pod["metadata"]["namespace"]),
            pod: text(&pod["metadata"]["name"]),
            container: text(&status["name"]),
            previous,
            tail_lines: Some(LOG_LINES),
            timestamps: true,
            ..LogsRequest::default()
        };
        [false, true].map(|previous| has_run[usize::from(previous)].then(|| request(previous)))
    };
    lists
        .into_iter()
        .flatten()
        .flatten()
        .flat_map(runs)
        .flatten()
        .collect()
}

fn log_name(request: &LogsRequest) -> String {
    let run = if request.previous { ".previous" } else { "" };
    format!(
        "logs/{}/{}/{}{run}.log",
        request.namespace, request.pod, request.container
    )
}

/// Whole lines only: half of a secret would not be recognized.
///
/// # Errors
/// If the node does not answer, or has no such log.
pub async fn log(ctx: &Context, request: LogsRequest) -> anyhow::Result<String> {
    let mut chunks = ctx.client().await?.logs(request).await?.into_inner();
    let mut bytes = Vec::new();
    while let Some(chunk) = chunks.message().await? {
        bytes.extend_from_slice(&chunk.data);
        if bytes.len() > LOG_BYTES_MAX {
            bytes.truncate(
                bytes
                    .iter()
                    .rposition(|byte| *byte == b'\n')
                    .map_or(0, |at| at + 1),
            );
            break;
        }
    }
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

async fn printed(command: &str) -> anyhow::Result<String> {
    let mut words = command.split(' ');
    let output = Command::new(words.next().unwrap_or_default())
        .args(words)
        .kill_on_drop(true)
        .output()
        .await?;
    ensure!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    ensure!(
        !output.stdout.starts_with(b"-- No entries --"),
        "the journal has nothing of skep: send its log separately"
    );
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
