//! `skep status silence`: takes a known finding out of the verdict, for a time.

use std::{process::ExitCode, time::Duration};

use anyhow::bail;
use clap::Args;
use serde_json::{Value, json};
use skep_api::{Kind, Time, convert, duration};
use skep_client::{Context, ResourceId, format::Table, reads, writes};
use skep_observe_verdict::{Attention, Code, Finding, Silence, Status};
use skep_proto::{SummaryRequest, Validation, patch_request};

use crate::output;

const DURATION_MAX: Duration = Duration::from_hours(366 * 24);

/// Arguments of `skep status silence`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep status silence NodeSilent node/m2 --for 2h    as `skep status` names the finding
  skep status silence BackupMissing --for 7d         for every subject
  skep status silence NodeSilent node/m2 --end
  skep status silence                                list the silences")]
pub(super) struct SilenceArgs {
    /// The finding's code, such as NodeSilent
    #[arg(value_parser = code, requires = "how")]
    code: Option<Code>,
    /// The finding's subject, such as node/m2 [default: all]
    subject: Option<String>,
    /// How long, such as 2h or 7d; at most a year
    #[arg(long = "for", value_name = "DURATION", value_parser = length, group = "how", requires = "code")]
    length: Option<Duration>,
    /// End the silence now
    #[arg(long, group = "how", requires = "code")]
    end: bool,
}

fn code(text: &str) -> Result<Code, &'static str> {
    Code::parse(text)
        .ok_or("there is no such code: `skep status` shows that of each finding, below its remedy")
}

fn length(text: &str) -> Result<Duration, String> {
    let length = duration::parse_with(text, &[("d", 86_400.0)])?;
    let is_valid = !length.is_zero() && length <= DURATION_MAX;
    is_valid
        .then_some(length)
        .ok_or_else(|| "give a time from 1s to 366d".to_owned())
}

/// Lists the silences, or begins or ends one.
///
/// # Errors
/// If there is no such silence to end, or the server cannot be reached or refuses.
pub(super) async fn run(args: &SilenceArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    // Silences count by the server's clock, which need not be right.
    let attention = verdict(ctx).await?;
    let Some(now) = attention.time else {
        bail!("the server is too old for silences: upgrade it");
    };
    let stored = reads::find(ctx, &id()).await?;
    let mut silences = listed(stored.as_ref());
    silences.retain(|silence| now < silence.until);
    let Some(code) = args.code.map(Code::name) else {
        output::write(&table(&silences, now))?;
        return Ok(ExitCode::SUCCESS);
    };
    let subject = args.subject.clone().unwrap_or_default();
    let name = format!("{code} {subject}").trim_end().to_owned();
    let replaced = silences
        .extract_if(.., |one| one.code == code && one.subject == subject)
        .count();
    let outcome = match args.length {
        None if replaced == 0 => bail!("{name} is not silenced: `skep status silence` lists the silences"),
        None => format!("{name} is no longer silenced\n"),
        Some(length) => {
            let silence = Silence {
                code: code.to_owned(),
                subject,
                from: now,
                until: now.plus(length),
            };
            let mut findings = attention.findings.iter().chain(&attention.silenced);
            if attention.total == attention.findings.len() && !findings.any(|finding| silence.covers(finding))
            {
                let mut all = attention.findings.iter().chain(&attention.silenced);
                let similar = all.find(|finding| finding.code == code);
                let hint = String::from_iter(
                    similar.map(|finding| format!("; there is one about {}", finding.subject)),
                );
                ctx.warn(format_args!("there is no finding {name} at the moment{hint}"));
            }
            silences.push(silence);
            format!("{name} is silenced for {}\n", duration::human(length))
        }
    };
    store(ctx, stored.as_ref(), &silences).await?;
    output::write(&outcome)?;
    Ok(ExitCode::SUCCESS)
}

/// Applies the silences to a finding of this command, if the user may read them.
pub(super) async fn mark(ctx: &Context, finding: &mut Finding) {
    let stored = reads::find(ctx, &id()).await.unwrap_or_default();
    let now = Time::from(jiff::Timestamp::now());
    Silence::mark(&listed(stored.as_ref()), std::slice::from_mut(finding), now);
}

async fn verdict(ctx: &Context) -> anyhow::Result<Attention> {
    let answer = ctx
        .metrics()
        .await?
        .summary(SummaryRequest::default())
        .await?
        .into_inner();
    let status: Status =
        serde_json::from_value(convert::value_from_struct(answer.summary.unwrap_or_default()))?;
    Ok(status.attention.unwrap_or_default())
}

fn id() -> ResourceId {
    let key = Silence::config_map();
    ResourceId::new(Kind::ConfigMap, &key.namespace, key.name)
}

fn listed(stored: Option<&Value>) -> Vec<Silence> {
    let text = stored.and_then(|map| map["data"][Silence::KEY].as_str());
    Silence::parse_list(text.unwrap_or_default())
}

/// Fails with a conflict if somebody else has changed the list meanwhile.
async fn store(ctx: &Context, stored: Option<&Value>, silences: &[Silence]) -> anyhow::Result<()> {
    let id = id();
    let mut document = json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": { "namespace": id.namespace, "name": id.name },
        "data": { Silence::KEY: serde_json::to_string_pretty(silences)? },
    });
    match stored {
        Some(stored) => {
            document["metadata"]["resourceVersion"] = stored["metadata"]["resourceVersion"].clone();
            writes::patch(ctx, &id, patch_request::Type::Merge, document, false).await?
        }
        None => writes::create(ctx, document, writes::write_options(Validation::Strict, false)).await?,
    };
    Ok(())
}

fn table(silences: &[Silence], now: Time) -> String {
    if silences.is_empty() {
        return "nothing is silenced\n".to_owned();
    }
    let mut table = Table::new(["CODE", "SUBJECT", "LEFT"]);
    for Silence {
        code, subject, until, ..
    } in silences
    {
        let subject = if subject.is_empty() { "<all>" } else { subject };
        table.push([
            code.clone(),
            subject.to_owned(),
            duration::human(until.since(now)),
        ]);
    }
    table.render()
}
