//! `skep bundle inspect` and `skep bundle verify`.

use std::path::PathBuf;

use clap::Args;
use serde_json::{Value, json};
use skep_client::{Context, format::section};
use skep_deploy_bundle::{Bundle, Chart, Image, MANIFESTS, Trust};
use skep_deploy_render::object_name;

use super::TrustArgs;
use crate::output::{self, size};

#[derive(Args, Debug)]
pub(super) struct InspectArgs {
    /// The bundle's file
    bundle: PathBuf,
    /// Output format: json or yaml
    #[arg(short, long, value_parser = ["json", "yaml"], hide_possible_values = true, value_name = "FORMAT")]
    output: Option<String>,
}

#[derive(Args, Debug)]
pub(super) struct VerifyArgs {
    /// The bundle's file
    bundle: PathBuf,
    #[command(flatten)]
    trust: TrustArgs,
}

pub(super) fn inspect(args: &InspectArgs) -> anyhow::Result<()> {
    let bundle = Bundle::open(&args.bundle, Trust::Anyone)?;
    let mut document = json!(bundle.contents());
    document["id"] = json!(bundle.id());
    output::write(&match args.output.as_deref() {
        Some("json") => output::json(&document)?,
        Some(_) => output::yaml(&document)?,
        None => summary(&bundle)?,
    })
}

pub(super) async fn verify(args: &VerifyArgs, ctx: &Context) -> anyhow::Result<()> {
    let bundle = args.trust.open(ctx, &args.bundle)?;
    bundle.verify(ctx.meter("verified")).await?;
    let signature = if args.trust.skip_signature {
        "was not checked"
    } else {
        "is valid"
    };
    output::write(&format!(
        "{} is intact, and its signature {signature}\n",
        args.bundle.display()
    ))
}

/// The contents as tables.
pub(super) fn summary(bundle: &Bundle) -> anyhow::Result<String> {
    let contents = bundle.contents();
    let mut text = format!(
        "Bundle {} ({}), created {} with skep {}\n",
        contents.name,
        bundle.id().short(),
        contents.created,
        contents.skep_version
    );
    if let Some(base) = &contents.since {
        text += &format!(
            "A delta: the cluster needs the images of {} ({})\n",
            base.name,
            base.id.short()
        );
    }
    let tool = |name: &String| {
        [
            name.clone(),
            bundle.file_size(name).map_or("unchanged".to_owned(), size),
        ]
    };
    let objects: Vec<Value> = bundle.json(MANIFESTS)?;
    text += &section(
        ["IMAGE", "DIGEST", "PLATFORMS", "SIZE", "SIGNATURES", "FROM"],
        contents.images.iter().map(image_row),
    );
    text += &section(
        ["RELEASE", "NAMESPACE", "CHART"],
        contents.charts.iter().map(chart_row),
    );
    text += &section(["OBJECT"], objects.iter().map(|object| [object_name(object)]));
    text += &section(["FILE", "SIZE"], contents.tools.keys().map(tool));
    // The text of a bundle that nobody has vouched for must not steer the terminal.
    Ok(text.replace(|c: char| c.is_control() && c != '\n', "?"))
}

fn image_row(image: &Image) -> [String; 6] {
    let platforms: Vec<_> = image.platforms.iter().map(ToString::to_string).collect();
    [
        image.name.familiar(),
        image.digest.short(),
        platforms.join(","),
        size(image.size),
        image.attachments.to_string(),
        image.origin.clone(),
    ]
}

fn chart_row(chart: &Chart) -> [String; 3] {
    [
        &chart.release,
        chart.namespace.as_deref().unwrap_or("<any>"),
        &chart.chart,
    ]
    .map(str::to_owned)
}
