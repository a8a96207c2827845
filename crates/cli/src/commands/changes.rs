//! `skep changes`: who changed what, and what followed from it.

use std::process::ExitCode;

use anyhow::bail;
use clap::{Args, ValueEnum};
use jiff::{Timestamp, tz::TimeZone};
use skep_api::{Time, duration};
use skep_client::{Context, reads};
use skep_proto::{ChangesRequest, ChangesResponse, ObjectRef, RecordedChange};

use crate::{output, past};

/// Arguments of `skep changes`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep changes
  skep changes --since 2d deployment/web
  skep changes --since 14:00 --until 14:10 -A
  skep changes configmaps -o json")]
pub(crate) struct ChangesArgs {
    /// TYPE or TYPE/NAME; the objects that they own are included
    resource: Option<String>,
    /// The name, after a TYPE
    name: Option<String>,
    /// The start of the period: an age such as 30m, or a time such as 14:05
    #[arg(long, value_name = "TIME", default_value = "1h", value_parser = past::parse)]
    since: Time,
    /// Its end [default: now]
    #[arg(long, value_name = "TIME", value_parser = past::parse)]
    until: Option<Time>,
    /// In all namespaces, and of nodes and other cluster-scoped objects
    #[arg(short = 'A', long)]
    all_namespaces: bool,
    /// Show at most this many changes, the newest
    #[arg(long, value_name = "NUMBER", default_value_t = 200, value_parser = clap::value_parser!(u32).range(1..=2000))]
    limit: u32,
    /// Print a document
    #[arg(short, long, value_name = "FORMAT")]
    output: Option<Format>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Format {
    Json,
    Yaml,
}

struct Printer {
    zone: TimeZone,
    with_namespace: bool,
}

/// Prints the changes, oldest first.
///
/// # Errors
/// If the arguments contradict each other, or the server keeps no history.
pub(crate) async fn run(args: ChangesArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let request = args.request(ctx)?;
    let found = reads::history(ctx).await?.changes(request).await?.into_inner();
    let printer = Printer {
        zone: past::local_zone(),
        with_namespace: args.all_namespaces,
    };
    let text = match args.output {
        Some(Format::Json) => output::json(&found.to_value())?,
        Some(Format::Yaml) => output::yaml(&found.to_value())?,
        None => {
            printer.print_notes(&found);
            found
                .changes
                .iter()
                .map(|change| printer.change(change))
                .collect::<Vec<_>>()
                .join("\n")
        }
    };
    output::write(&text)?;
    Ok(ExitCode::SUCCESS)
}

impl ChangesArgs {
    fn request(&self, ctx: &Context) -> anyhow::Result<ChangesRequest> {
        if self.until.is_some_and(|until| until < self.since) {
            bail!("--until is before --since, which is 1h unless given");
        }
        let resource = self.resource.as_deref().unwrap_or_default();
        let (kind, name) = match (resource.split_once('/'), self.name.as_deref()) {
            (Some(_), Some(_)) => bail!("name one object: TYPE/NAME or TYPE NAME"),
            (Some(both), None) => both,
            (None, name) => (resource, name.unwrap_or_default()),
        };
        let namespace = if self.all_namespaces { "" } else { ctx.namespace() };
        Ok(ChangesRequest {
            since_millis: self.since.as_millis(),
            until_millis: self.until.map(Time::as_millis),
            of: Some(ObjectRef {
                kind: kind.to_owned(),
                namespace: namespace.to_owned(),
                name: name.to_owned(),
            }),
            limit: self.limit,
        })
    }
}

impl Printer {
    fn print_notes(&self, found: &ChangesResponse) {
        for gap in &found.gaps {
            eprintln!(
                "This server has no history from {} to {}.",
                self.time(gap.from_millis),
                self.time(gap.to_millis)
            );
        }
        if found.omitted > 0 {
            eprintln!(
                "{} older changes are not shown: raise --limit, or use --until.",
                found.omitted
            );
        }
        if found.changes.is_empty() {
            eprintln!("No changes found.");
        }
    }

    fn change(&self, change: &RecordedChange) -> String {
        let mut lines = vec![format!(
            "{}  {}{}",
            self.time(change.time_millis),
            self.headline(change),
            author(change)
        )];
        lines.extend(fields(change).map(|field| format!("  {field}")));
        for effect in &change.effects {
            let delay = Time::from_millis(effect.time_millis).since(Time::from_millis(change.time_millis));
            lines.push(format!(
                "    +{:<6}{}",
                duration::human(delay),
                self.headline(effect)
            ));
            lines.extend(fields(effect).map(|field| format!("{:13}{field}", "")));
        }
        if change.effects_omitted > 0 {
            lines.push(format!("    and {} more effects", change.effects_omitted));
        }
        // Messages and field names come from other users, and must not steer the terminal.
        lines
            .iter()
            .map(|line| line.replace(char::is_control, " ") + "\n")
            .collect()
    }

    fn headline(&self, change: &RecordedChange) -> String {
        let ObjectRef {
            kind,
            namespace,
            name,
        } = change.r#ref.clone().unwrap_or_default();
        let scope = if self.with_namespace && !namespace.is_empty() {
            format!(" in {namespace}")
        } else {
            String::new()
        };
        format!("{}/{name}{scope} {}", kind.to_lowercase(), change.summary)
    }

    fn time(&self, millis: i64) -> String {
        let time = Timestamp::from(Time::from_millis(millis)).to_zoned_datetime(self.zone.clone());
        time.strftime("%F %T").to_string()
    }
}

fn author(change: &RecordedChange) -> String {
    match (change.user.as_str(), change.manager.as_str()) {
        ("", _) => String::new(),
        (user, "") => format!(" by {user}"),
        (user, manager) => format!(" by {user} ({manager})"),
    }
}

fn fields(change: &RecordedChange) -> impl Iterator<Item = String> {
    let shown = change.fields.iter().map(|field| {
        let [before, after] = [&field.before, &field.after].map(|value| {
            if value.is_empty() {
                "<none>"
            } else {
                value.as_str()
            }
        });
        format!("{}: {before} -> {after}", field.field)
    });
    shown.chain((change.fields_omitted > 0).then(|| format!("and {} more fields", change.fields_omitted)))
}
