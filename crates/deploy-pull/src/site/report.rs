//! Completes a report, and delivers it. Whatever cannot be read, the report goes out, and says so.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use base64::{Engine, prelude::BASE64_STANDARD};
use http::Method;
use serde::Deserialize;
use skep_api::Application;
use skep_client::{
    Context, ResourceId,
    errors::{if_permitted, one_line},
    live, reads,
};
use skep_deploy::support_bundle;
use skep_deploy_bundle::SigningKey;
use skep_deploy_fleet::{
    cipher::encrypt,
    signed::{Purpose, short_key, short_keys},
};
use skep_deploy_pull_plan::{
    PullSpec,
    site::{Answer, Cause, Details, Ledger, Room, Share, SiteFinding, SiteReport, SiteWork, Suspect},
};
use skep_image_transfer::Cluster;
use skep_proto::LogsRequest;

use super::{accepted, masking::Mask, now, requests, stick, stored, within};
use crate::source::{self, channel};

/// With the reads, below the server's timeout.
const REPORT_TIMEOUT: Duration = Duration::from_secs(45);

/// The reads run side by side.
const READ_TIMEOUT: Duration = Duration::from_secs(10);

/// These keep a report below the 64 KiB that a channel takes.
const TEXT_BYTES_MAX: usize = 2000;
const LINE_BYTES_MAX: usize = 300;
const ITEMS_MAX: usize = 10;
const DETAILS_BYTES_MAX: usize = 28 << 10;

const WITHHELD: &str = "the site cannot read its Secrets, and so withholds this text";

pub(super) async fn send(ctx: Option<&Context>, spec: &PullSpec, work: &SiteWork) -> anyhow::Result<Answer> {
    let is_dark = spec.source.channel.is_empty();
    let on_stick = if is_dark { stick::answer(spec)? } else { None };
    let mut report = work.report.clone();
    let is_away = is_dark && on_stick.is_none();
    // The pod that explains a failure is gone when the stick comes.
    if is_away && work.suspect.is_none() {
        return Ok(Answer::default());
    }
    let key = match (stored::key(work), ctx) {
        (None, Some(ctx)) => within(READ_TIMEOUT, stored::create_key(ctx, spec)).await.ok(),
        (key, _) => key,
    };
    report.key = key.as_ref().map_or_default(short_key);
    let ledger: Ledger = stored::json(work, stored::LEDGER).unwrap_or_default();
    for (request, is_signed) in requests(spec, on_stick.as_ref().unwrap_or(&work.answer)) {
        let outcome = ledger.judge(&request, is_signed, &work.report, now());
        report.details.outcomes.extend(outcome);
    }
    Box::pin(complete(ctx, spec, work, &mut report)).await;
    let answer = match on_stick {
        None if is_away => return Ok(Answer::default()),
        None => post(spec, &report, key.as_ref()).await?,
        Some(answer) => {
            if let Some(ctx) =
                ctx.filter(|_| !work.stored.contains_key(stored::RECIPIENT) && !answer.recipient.is_empty())
            {
                within(
                    READ_TIMEOUT,
                    stored::put(ctx, spec, stored::RECIPIENT, &answer.recipient),
                )
                .await
                .ok();
            }
            write_to_stick(spec, report, key.as_ref(), stick::recipient(work, &answer))?;
            answer
        }
    };
    let fault = if is_dark {
        "the offer on the stick is damaged: run `skep fleet stick` again"
    } else {
        "the answer is not a channel's"
    };
    ensure!(
        answer.revision.is_empty() || channel::id(&answer.revision).is_some(),
        fault
    );
    Ok(answer)
}

/// A channel of 1.0.0 answers with the revision alone.
async fn post(spec: &PullSpec, report: &SiteReport, key: Option<&SigningKey>) -> anyhow::Result<Answer> {
    let json = Purpose::Report.sign(report, key)?;
    let text = accepted(&channel::call(spec, Method::POST, "report", json.into(), REPORT_TIMEOUT).await?)?;
    Ok(serde_json::from_str(&text).unwrap_or_else(|_| Answer {
        revision: text.trim().to_owned(),
        ..Answer::default()
    }))
}

fn write_to_stick(
    spec: &PullSpec,
    mut report: SiteReport,
    key: Option<&SigningKey>,
    recipient: anyhow::Result<&str>,
) -> anyhow::Result<()> {
    let essence = serde_json::to_vec(&(
        SiteReport {
            made: None,
            sequence: 0,
            ..report.clone()
        },
        recipient.as_ref().ok(),
    ))?;
    stick::write(spec, &source::directory::stick(spec).report(), &essence, || {
        let details = std::mem::take(&mut report.details);
        if details != Details::default() {
            match recipient.and_then(|recipient| encrypt(recipient, serde_json::to_vec(&details)?)) {
                Ok(encrypted) => report.encrypted_details = BASE64_STANDARD.encode(encrypted),
                Err(error) => report.details.gaps.push(error.to_string()),
            }
        }
        Ok(Purpose::Report.sign(&report, key)?.into())
    })
}

/// Adds the details that the site shares, and masks all texts.
async fn complete(ctx: Option<&Context>, spec: &PullSpec, work: &SiteWork, report: &mut SiteReport) {
    let shares = report.share >= Share::Findings;
    let Some(ctx) = ctx else {
        report
            .details
            .gaps
            .extend(shares.then(|| "the source's ServiceAccount is missing".to_owned()));
        return mask_texts(report, None);
    };
    if shares {
        Box::pin(add_details(ctx, spec, report)).await;
    }
    let Details { findings, gaps, .. } = &report.details;
    let suspect = work.suspect.as_ref().filter(|_| shares);
    let has_texts = suspect.is_some()
        || !findings.is_empty()
        || !gaps.is_empty()
        || !report.rejection.is_empty()
        || !report.problem.is_empty();
    let mask = if has_texts {
        within(READ_TIMEOUT, Mask::learn(ctx)).await.ok()
    } else {
        None
    };
    mask_texts(report, mask.as_ref());
    if !shares {
        return;
    }
    let attempt = if report.installing.is_empty() {
        &report.revision
    } else {
        &report.installing
    };
    let earlier = stored::json::<Cause>(work, stored::CAUSE).filter(|cause| cause.revision == *attempt);
    // After a rollback, the pods are those of another release.
    let is_settled = earlier.is_some() && !report.rejection.is_empty() && report.installing.is_empty();
    let mut found = None;
    if let Some((suspect, mask)) = suspect.zip(mask.as_ref()).filter(|_| !is_settled) {
        found = within(READ_TIMEOUT, cause(ctx, mask, suspect, attempt))
            .await
            .ok();
    }
    if let Some(found) = found.as_mut() {
        let known = earlier
            .as_ref()
            .filter(|earlier| earlier.summary == found.summary);
        if let Some(known) = known.filter(|_| found.lines.is_empty()) {
            found.lines.clone_from(&known.lines);
        }
        if known.is_none_or(|known| known.lines.is_empty() && !found.lines.is_empty()) {
            let json = serde_json::to_string(found).expect("all keys are strings");
            within(READ_TIMEOUT, stored::put(ctx, spec, stored::CAUSE, &json))
                .await
                .ok();
        }
    }
    let is_failing = !report.is_healthy() || report.crashes > 0;
    report.details.cause = found.or(earlier.filter(|_| is_failing));
    // Escapes can make a text six times as long.
    while serde_json::to_vec(&report.details).is_ok_and(|json| json.len() > DETAILS_BYTES_MAX) {
        let details = &mut report.details;
        if details.drift.pop_last().is_none()
            && details.findings.pop().is_none()
            && details.outcomes.pop().is_none()
        {
            break;
        }
    }
}

async fn add_details(ctx: &Context, spec: &PullSpec, report: &mut SiteReport) {
    let wants_room = report.share >= Share::State;
    let (findings, applications, room) = tokio::join!(
        within(READ_TIMEOUT, findings(ctx)),
        within(READ_TIMEOUT, applications(ctx)),
        async { if wants_room { room(ctx, spec).await } else { None } },
    );
    let details = &mut report.details;
    details.room = room;
    details.keys = short_keys(&source::public_keys(spec).unwrap_or_default());
    match findings {
        Ok(findings) => details.findings = findings,
        Err(error) => details
            .gaps
            .push(format!("the findings cannot be read: {}", one_line(&error))),
    }
    let applications = applications.inspect_err(|error| {
        details
            .gaps
            .push(format!("the applications cannot be read: {}", one_line(error)));
    });
    for app in applications.iter().flatten() {
        let name = app.metadata.key().to_string();
        let drift = app.status.source.as_ref().map(|status| &status.drift);
        if let Some(drift) = drift.filter(|drift| !drift.is_empty() && details.drift.len() < ITEMS_MAX) {
            details
                .drift
                .insert(name.clone(), drift.iter().take(ITEMS_MAX).cloned().collect());
        }
        if app.spec.source.as_ref().is_some_and(|source| source.suspend)
            && details.suspended.len() < ITEMS_MAX
        {
            details.suspended.push(name);
        }
    }
}

/// None for an account that is confined to its namespace.
async fn findings(ctx: &Context) -> anyhow::Result<Vec<SiteFinding>> {
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct Status {
        attention: Option<Attention>,
    }
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct Attention {
        findings: Vec<SiteFinding>,
    }
    let status = if_permitted(support_bundle::summary(ctx).await)?;
    let status: Status = status
        .map(serde_json::from_value)
        .transpose()?
        .unwrap_or_default();
    let mut findings = status.attention.unwrap_or_default().findings;
    findings.sort_by_key(|finding| !finding.is_critical());
    findings.truncate(ITEMS_MAX);
    Ok(findings)
}

async fn applications(ctx: &Context) -> anyhow::Result<Vec<Application>> {
    match if_permitted(live::list_as(ctx, "", "").await)? {
        Some(all) => Ok(all),
        None => live::list_as(ctx, ctx.namespace(), "").await,
    }
}

/// Rounded down, so that a report stays the same while the disks do not change much.
async fn room(ctx: &Context, spec: &PullSpec) -> Option<Room> {
    let rounded = |bytes: u64| bytes & u64::MAX << bytes.checked_ilog2().unwrap_or(0).saturating_sub(5);
    let survey = async { Ok(Cluster::new(ctx.connection().await?).survey(&[], &[]).await?) };
    let nodes = within(READ_TIMEOUT, survey).await.unwrap_or_default();
    let free = nodes
        .iter()
        .map(|node| node.unavailable.is_empty().then_some(rounded(node.free_bytes)));
    Some(Room {
        download_bytes: rounded(source::free_bytes(&spec.directory).ok()?),
        image_bytes: free.min().flatten(),
    })
}

async fn cause(ctx: &Context, mask: &Mask, suspect: &Suspect, revision: &str) -> anyhow::Result<Cause> {
    let Suspect {
        kind,
        key,
        summary,
        details,
        log,
    } = suspect;
    ensure!(mask.covers(&key.namespace), "it is in another namespace");
    reads::get(ctx, &ResourceId::new(*kind, &key.namespace, &key.name))
        .await
        .context("the account may not read it")?;
    let mut text = mask.redactor.text(details).replace("; ", "\n");
    if let Some((container, previous)) = log.clone() {
        let request = LogsRequest {
            namespace: key.namespace.clone(),
            pod: key.name.clone(),
            container,
            previous,
            tail_lines: Some(10),
            ..LogsRequest::default()
        };
        text = mask.log(ctx, request).await.unwrap_or_default();
    }
    let lines = Vec::from_iter(text.lines().map(|line| cut(line, LINE_BYTES_MAX)));
    Ok(Cause {
        revision: revision.to_owned(),
        summary: cut(&mask.redactor.text(summary), TEXT_BYTES_MAX),
        lines: lines[lines.len().saturating_sub(ITEMS_MAX)..].to_vec(),
    })
}

/// Findings are about all namespaces. The code and the subject of one tell much, and are no secret.
fn mask_texts(report: &mut SiteReport, mask: Option<&Mask>) {
    let apply = |text: &mut String, mask: Option<&Mask>, bytes_max| {
        if !text.is_empty() {
            *text = mask.map_or_else(
                || WITHHELD.to_owned(),
                |mask| cut(&mask.redactor.text(text), bytes_max),
            );
        }
    };
    apply(&mut report.rejection, mask, TEXT_BYTES_MAX);
    apply(&mut report.problem, mask, TEXT_BYTES_MAX);
    for finding in &mut report.details.findings {
        let of_all = mask.filter(|mask| mask.namespace.is_empty());
        apply(&mut finding.problem, of_all, 2 * LINE_BYTES_MAX);
        apply(&mut finding.remedy, of_all, LINE_BYTES_MAX);
    }
    for gap in &mut report.details.gaps {
        *gap = match mask {
            Some(mask) => cut(&mask.redactor.text(gap), LINE_BYTES_MAX),
            None => gap.split(':').next().unwrap_or_default().to_owned(),
        };
    }
}

pub(super) fn cut(text: &str, bytes_max: usize) -> String {
    text[..text.floor_char_boundary(bytes_max)].to_owned()
}
