//! `skep app ls`, `status`, `history` and `diff`.

use std::process::ExitCode;

use clap::Args;
use serde_json::{Value, json};
use skep_api::{Application, ApplicationRelease, Condition, Kind, duration};
use skep_client::{
    Context, ResourceId, live,
    reads::{self, Listing},
};
use skep_deploy::app;

use super::locate::own_namespace;
use crate::{
    commands::{
        ca::now,
        diff::{EXIT_ERROR, drift_text},
    },
    failures,
    output::{self, ListOutput, Table, non_empty},
};

/// How long the leader has to judge a release that has just been recorded.
const HEALTH_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(5);

#[derive(Args, Debug)]
pub(super) struct ListArgs {
    /// Those of all namespaces
    #[arg(short = 'A', long)]
    all_namespaces: bool,
    #[command(flatten)]
    output: ListOutput,
}

#[derive(Args, Debug)]
pub(super) struct NameArgs {
    /// The application
    name: String,
}

#[derive(Args, Debug)]
pub(super) struct HistoryArgs {
    /// The application
    name: String,
    #[command(flatten)]
    output: ListOutput,
}

#[derive(Args, Debug)]
pub(super) struct DiffArgs {
    /// The application
    name: String,
    /// The number of the release; a rollback to it would make these changes [default: the last]
    release: Option<i32>,
}

pub(super) async fn list(args: &ListArgs, ctx: &Context) -> anyhow::Result<()> {
    let namespace = if args.all_namespaces { "" } else { ctx.namespace() };
    if let Some(format) = args.output.format {
        let apps = live::list_as::<Application>(ctx, namespace, "").await?;
        return output::write_list(format, apps.iter().map(entry));
    }
    let answer = Listing::new(Kind::Application, namespace).table(ctx).await?;
    if answer.rows.is_empty() {
        match namespace {
            "" => eprintln!(
                "No applications: installing a bundle, a chart or a stack leaves one, and so does `skep app add`."
            ),
            _ => eprintln!("No applications in {namespace}: -A lists those of all namespaces."),
        }
        return Ok(());
    }
    let first = args.all_namespaces.then(|| "NAMESPACE".to_owned());
    let mut table = Table::new(
        first
            .into_iter()
            .chain(answer.columns.into_iter().map(|column| column.name)),
    );
    for row in answer.rows {
        let metadata = skep_api::convert::value_from_struct(row.metadata.unwrap_or_default());
        let first = metadata["namespace"]
            .as_str()
            .filter(|_| args.all_namespaces)
            .map(str::to_owned);
        table.push(Vec::from_iter(first.into_iter().chain(row.cells)));
    }
    output::write(&table.render())
}

pub(super) async fn status(args: &NameArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let own = own_namespace(ctx, &args.name).await?;
    let ctx = own.as_ref().unwrap_or(ctx);
    let mut app = app::get(ctx, &args.name).await?;
    let id = ResourceId::new(Kind::Application, ctx.namespace(), &args.name);
    let assessed = live::follow(ctx, &id, async |document: Option<&Value>| {
        let found = document.cloned().map(live::typed::<Application>).transpose()?;
        Ok(found.filter(|found| found.health().is_some()))
    });
    if let Ok(assessed) = tokio::time::timeout(HEALTH_TIMEOUT, assessed).await {
        app = assessed?;
    }
    output::write(&reads::describe(ctx, &id).await?)?;
    let is_healthy = app.health().is_some() && Condition::is_true(&app.status.conditions, Application::READY);
    Ok(if is_healthy {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

pub(super) async fn history(args: &HistoryArgs, ctx: &Context) -> anyhow::Result<()> {
    let own = own_namespace(ctx, &args.name).await?;
    print_history(own.as_ref().unwrap_or(ctx), &args.name, args.output).await
}

pub(crate) async fn print_history(ctx: &Context, name: &str, how: ListOutput) -> anyhow::Result<()> {
    let app = app::get(ctx, name).await?;
    let releases = &app.spec.releases;
    if let Some(format) = how.format {
        return output::write_list(format, releases.iter().map(release_entry));
    }
    let mut table = Table::new(["RELEASE", "PHASE", "AGE", "SOURCE", "MESSAGE"]);
    for (index, release) in releases.iter().enumerate() {
        let age = release.time.map(|time| duration::human(now().since(time)));
        table.push([
            release.number.to_string(),
            format!("{:?}", release.phase),
            age.unwrap_or_default(),
            release.source.clone(),
            remarks(&app, release, releases[..index].last()),
        ]);
    }
    output::write(&table.render())
}

/// Why a release has failed, the images that the one `before` it lacks, and the backup of its data.
fn remarks(app: &Application, release: &ApplicationRelease, before: Option<&ApplicationRelease>) -> String {
    let is_new = |image: &&String| before.is_some_and(|before| !before.images.contains(image));
    let images = release.images.iter().filter(is_new);
    let images = Vec::from_iter(images.map(|image| image.split('@').next().unwrap_or_default())).join(", ");
    let remarks = [
        non_empty(&release.message).map(str::to_owned),
        non_empty(&images).map(|images| format!("brings {images}")),
        app::SavedData::backup_of(app, release.number)
            .map(|name| format!("its last data is in backup {name}")),
    ];
    Vec::from_iter(remarks.into_iter().flatten()).join("; ")
}

pub(super) async fn diff(args: &DiffArgs, ctx: &Context) -> ExitCode {
    let differs = async {
        let own = own_namespace(ctx, &args.name).await?;
        let ctx = own.as_ref().unwrap_or(ctx);
        let (differences, mut text) =
            app::differences(ctx, &app::get(ctx, &args.name).await?, args.release).await?;
        for (id, drift) in differences {
            text += &drift_text(&id, drift)?;
        }
        output::write_styled(&text).map(|()| u8::from(!text.is_empty()))
    };
    differs
        .await
        .inspect_err(failures::report)
        .unwrap_or(EXIT_ERROR)
        .into()
}

fn entry(app: &Application) -> Value {
    let synced = Condition::find(&app.status.conditions, Application::SYNCED);
    json!({
        "name": app.metadata.name,
        "namespace": app.metadata.namespace,
        "health": app.health().map(|health| &health.reason),
        "message": app.health().and_then(|health| non_empty(&health.message)),
        "sync": synced.map(|synced| &synced.reason),
        "release": app.spec.releases.last().map(release_entry),
        "createdAt": app.metadata.creation_timestamp,
    })
}

fn release_entry(release: &ApplicationRelease) -> Value {
    json!({
        "number": release.number,
        "phase": release.phase,
        "source": non_empty(&release.source),
        "message": non_empty(&release.message),
        "createdAt": release.time,
    })
}
