//! `skep image find`: the running images that have a vulnerability or a package, by their scan reports.

use std::process::ExitCode;

use anyhow::anyhow;
use serde_json::{Value, json};
use skep_api::Time;
use skep_client::Context;
use skep_grpc::pod_security_client::PodSecurityClient;
use skep_proto::{ImageSearchRequest, SearchedImage};

use crate::{
    duration,
    output::{self, ListOutput, Table, non_empty},
};

/// Arguments of `skep image find`.
#[derive(clap::Args, Debug)]
#[command(after_help = "\
Examples:
  skep image find CVE-2021-44228 -A
  skep image find openssl@3.0 -n shop

Images for which no report of `skep image report` gives the answer are listed as unknown.")]
pub(super) struct Args {
    /// The ID of a vulnerability, or a package as NAME or NAME@VERSION
    term: String,
    /// Search all namespaces
    #[arg(short = 'A', long)]
    all_namespaces: bool,
    /// End with code 1 if an image has it, or is unknown
    #[arg(long)]
    check: bool,
    #[command(flatten)]
    output: ListOutput,
}

pub(super) async fn run(args: Args, ctx: &Context) -> anyhow::Result<ExitCode> {
    let namespace = if args.all_namespaces { "" } else { ctx.namespace() };
    let mut images = search(ctx, namespace, args.term.trim()).await?;
    let running = images.len();
    images.retain(|image| !image.matches.is_empty() || !image.unknown.is_empty());
    images.sort_by_key(|image| image.matches.is_empty());
    match args.output.format {
        Some(format) => output::write_list(format, images.iter().map(entry))?,
        None => output::write(&(table(&images) + &summary(&images, running, namespace)))?,
    }
    Ok(ExitCode::from(u8::from(args.check && !images.is_empty())))
}

async fn search(ctx: &Context, namespace: &str, term: &str) -> anyhow::Result<Vec<SearchedImage>> {
    let request = ImageSearchRequest {
        namespace: namespace.to_owned(),
        term: term.to_owned(),
    };
    let mut client = PodSecurityClient::new(ctx.connection().await?).max_decoding_message_size(usize::MAX);
    match client.search_images(request).await {
        Ok(response) => Ok(response.into_inner().images),
        Err(status) if status.code() == tonic::Code::Unimplemented => {
            Err(anyhow!("the server is too old to search images: upgrade it"))
        }
        Err(status) => Err(status.into()),
    }
}

fn table(images: &[SearchedImage]) -> String {
    if images.is_empty() {
        return String::new();
    }
    let now = Time::from(jiff::Timestamp::now());
    let mut table = Table::new(["NAMESPACE", "WORKLOADS", "IMAGE", "SCANNED", "FOUND"]);
    for image in images {
        table.push([
            image.namespace.clone(),
            image.workloads.join(","),
            image.image.split('@').next().unwrap_or_default().to_owned(),
            image
                .scanned_at
                .parse()
                .map_or_else(|_| "never".to_owned(), |time| duration::human(now.since(time))),
            match image.unknown.as_str() {
                "" => image.matches.join(", "),
                why => format!("unknown: {why}"),
            },
        ]);
    }
    table.render()
}

fn summary(listed: &[SearchedImage], running: usize, namespace: &str) -> String {
    let found = listed.iter().filter(|image| !image.matches.is_empty()).count();
    let scope = match namespace {
        "" => "all namespaces".to_owned(),
        name => format!("namespace {name}"),
    };
    format!(
        "Running images in {scope}: {found} with it, {} without, {} unknown.\n",
        running - listed.len(),
        listed.len() - found
    )
}

fn entry(image: &SearchedImage) -> Value {
    json!({
        "namespace": image.namespace,
        "workloads": image.workloads,
        "image": image.image,
        "scannedAt": non_empty(&image.scanned_at),
        "found": image.matches,
        "unknown": non_empty(&image.unknown),
    })
}
