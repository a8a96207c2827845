//! Carries out the requests of a channel's answer, each at most once, and delivers their files.

use std::{fmt::Write as _, fs, path::Path, time::Duration};

use anyhow::{Context as _, bail, ensure};
use http::Method;
use serde_json::json;
use skep_api::{Application, BackupSchedule, Kind, PublicKey};
use skep_client::{
    Context, Header, ResourceId,
    errors::one_line,
    live,
    reads::{self, Listing},
    writes::{create, write_options},
};
use skep_deploy::{
    backups::{self, Vocabulary},
    rollout, support_bundle,
};
use skep_deploy_fleet::{channel::RESULT_BYTES_MAX, cipher::encrypt};
use skep_deploy_pull_plan::{
    PullSpec,
    site::{Errand, Ledger, Request, RequestOutcome, RequestState, SiteWork},
};
use skep_image_registry::digest_of;
use skep_proto::Validation;

use super::{UPLOAD_TIMEOUT, accepted, masking::Mask, now, report::cut, requests, stick, stored};
use crate::source::{channel, directory};

const LOG_LINES_MAX: i64 = 10_000;
const MESSAGE_BYTES_MAX: usize = 500;

/// No copy is sent meanwhile.
const RESTART_TIMEOUT: Duration = Duration::from_mins(3);

/// The file of a request that no answer lists any more is kept this long: another stick may still ask for it.
const RESULT_KEPT: Duration = Duration::from_hours(7 * 24);

pub(super) async fn run(ctx: &Context, spec: &PullSpec, work: &SiteWork) -> anyhow::Result<()> {
    let results = spec.directory.join("results");
    fs::create_dir_all(&results)?;
    let listed = requests(spec, &work.answer);
    for (request, is_signed) in &listed {
        let file = results.join(&request.id);
        let outcome = |state, message: &str| RequestOutcome::new(&request.id, state, message);
        let begin = |ledger: &mut Ledger| {
            let known = ledger.judge(request, *is_signed, &work.report, now());
            match &known {
                None => ledger.enter(request, outcome(RequestState::Running, "")),
                // Only one process at a time does errands.
                Some(known) if known.state == RequestState::Running => {
                    ledger.enter(
                        request,
                        outcome(RequestState::Failed, "it was cut off, and is not repeated"),
                    );
                }
                Some(known) if !known.file.is_empty() && !file.exists() => {
                    ledger.enter(
                        request,
                        outcome(RequestState::Failed, "the site has lost the file: ask again"),
                    );
                }
                Some(_) => {}
            }
            known
        };
        let known = stored::edit_ledger(ctx, spec, begin).await?;
        if known.is_none() {
            let ended = Box::pin(carry_out(ctx, spec, request, &file)).await;
            record(ctx, spec, request, &ended).await?;
        }
        // A channel takes only the file that a report has announced.
        if file.exists() && (known.is_some() || spec.source.channel.is_empty()) {
            deliver(spec, work, request, &file)
                .await
                .context("the result of a request cannot be sent")?;
        }
    }
    for entry in fs::read_dir(&results)?.flatten() {
        let is_old = entry
            .metadata()?
            .modified()?
            .elapsed()
            .is_ok_and(|age| age > RESULT_KEPT);
        if is_old && !listed.iter().any(|(request, _)| entry.file_name() == *request.id) {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

async fn carry_out(ctx: &Context, spec: &PullSpec, request: &Request, file: &Path) -> RequestOutcome {
    let done = async {
        let mask = Mask::learn(ctx).await?;
        let message = Box::pin(act(ctx, spec, &request.errand, &mask, file)).await;
        let message = message.map_err(|error| anyhow::anyhow!(mask.redactor.text(&one_line(&error))))?;
        let bytes = fs::metadata(file).map_or(0, |found| found.len());
        ensure!(
            bytes <= RESULT_BYTES_MAX as u64,
            "its file is larger than 32 MiB: ask for less"
        );
        Ok(RequestOutcome {
            file: fs::read(file).map_or_default(|bytes| digest_of(&bytes).hex()),
            ..RequestOutcome::new(&request.id, RequestState::Done, cut(&message, MESSAGE_BYTES_MAX))
        })
    };
    done.await.unwrap_or_else(|error: anyhow::Error| {
        fs::remove_file(file).ok();
        RequestOutcome::new(
            &request.id,
            RequestState::Failed,
            cut(&one_line(&error), MESSAGE_BYTES_MAX),
        )
    })
}

/// Returns a line on the result.
async fn act(
    ctx: &Context,
    spec: &PullSpec,
    errand: &Errand,
    mask: &Mask,
    file: &Path,
) -> anyhow::Result<String> {
    match errand {
        Errand::Logs {
            namespace,
            prefix,
            lines,
        } => {
            let mut pods = Listing::new(Kind::Pod, namespace).objects(ctx).await?;
            pods.retain(|pod| Header::of(pod).name().starts_with(prefix));
            ensure!(
                !pods.is_empty(),
                "namespace {namespace} has no pod whose name begins with `{prefix}`"
            );
            let mut text = String::new();
            for (name, log) in mask.logs(ctx, &pods, (*lines).clamp(1, LOG_LINES_MAX)).await {
                let run = if name.previous { ", previous run" } else { "" };
                let log = log.unwrap_or_else(|error| mask.redactor.text(&one_line(&error)));
                writeln!(text, "==> {}, container {}{run}\n{log}", name.pod, name.container)?;
            }
            fs::write(file, text)?;
            Ok(format!("pods: {}", pods.len()))
        }
        Errand::SupportBundle => {
            ensure!(
                mask.namespace.is_empty(),
                "the account may not read all Secrets, so a bundle cannot be masked"
            );
            let options = support_bundle::Options {
                output: file.to_owned(),
                logs: true,
                machine: false,
            };
            Ok(format!(
                "missing parts: {}",
                Box::pin(support_bundle::write(ctx, &options)).await?
            ))
        }
        Errand::Restart { namespace, name } => {
            for kind in [Kind::Deployment, Kind::StatefulSet, Kind::DaemonSet] {
                let id = ResourceId::new(kind, namespace, name);
                if reads::find(ctx, &id).await?.is_some() {
                    rollout::restart(ctx, &id, now().to_string()).await?;
                    rollout::within(RESTART_TIMEOUT, rollout::until_complete(ctx, &id))
                        .await
                        .with_context(|| format!("{id} has new pods, which are not ready"))?;
                    return Ok(format!("{id} has restarted"));
                }
            }
            bail!("namespace {namespace} has no Deployment, StatefulSet or DaemonSet {name}")
        }
        Errand::Backup { schedule } => {
            let all = live::list_as::<BackupSchedule>(ctx, "", "").await?;
            let names = Vec::from_iter(all.iter().map(|one| one.metadata.name.as_str()));
            let name = match names[..] {
                [] => bail!("the site has no BackupSchedule"),
                [only] if schedule.is_empty() => only,
                _ if names.contains(&schedule.as_str()) => schedule,
                _ => bail!("name one of the site's schedules: {}", names.join(", ")),
            };
            let attempt = backups::request(ctx, name, false).await?;
            Ok(backups::summary(ctx, &attempt, Vocabulary::Kubernetes)?
                .trim_end()
                .to_owned())
        }
        Errand::Trust { keys } => {
            ensure!(!keys.is_empty(), "it names no key");
            keys.iter()
                .try_for_each(|key| key.parse::<PublicKey>().map(drop))?;
            live::merge(
                ctx,
                &application(spec),
                "",
                json!({"spec": {"source": {"keys": keys}}}),
            )
            .await?;
            Ok(format!("trusted keys: {}", keys.len()))
        }
        Errand::Unknown => bail!("this skep does not know the request"),
    }
}

/// Enters the outcome into the ledger, and tells the people at the site by an event of the application.
async fn record(
    ctx: &Context,
    spec: &PullSpec,
    request: &Request,
    outcome: &RequestOutcome,
) -> anyhow::Result<()> {
    stored::edit_ledger(ctx, spec, |ledger| ledger.enter(request, outcome.clone())).await?;
    let app = live::get_as::<Application>(ctx, &application(spec))
        .await?
        .metadata;
    let is_done = outcome.state == RequestState::Done;
    let message = format!(
        "{} has asked through the channel for {} ({}): {}",
        request.author, request.errand, request.id, outcome.message
    );
    let event = json!({
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"generateName": format!("{}.", app.name), "namespace": app.namespace},
        "involvedObject": {"apiVersion": Kind::Application.api_version(), "kind": "Application", "namespace": app.namespace, "name": app.name, "uid": app.uid},
        "reason": if is_done { "RequestDone" } else { "RequestFailed" },
        "type": if is_done { "Normal" } else { "Warning" },
        "message": cut(&message, 2 * MESSAGE_BYTES_MAX),
        "source": {"component": "channel"},
        "firstTimestamp": now(),
        "lastTimestamp": now(),
        "count": 1,
    });
    create(ctx, event, write_options(Validation::Strict, false))
        .await
        .map(drop)
}

async fn deliver(spec: &PullSpec, work: &SiteWork, request: &Request, file: &Path) -> anyhow::Result<()> {
    let bytes = fs::read(file)?;
    if spec.source.channel.is_empty() {
        let recipient = stick::recipient(work, &work.answer)?;
        return stick::write(spec, &directory::stick(spec).result(&request.id), &[], || {
            encrypt(recipient, bytes)
        });
    }
    let path = format!("results/{}", request.id);
    accepted(&channel::call(spec, Method::POST, &path, bytes, UPLOAD_TIMEOUT).await?).map(drop)
}

fn application(spec: &PullSpec) -> ResourceId {
    ResourceId::new(Kind::Application, &spec.namespace, &spec.name)
}
