//! `skep image report`: uploads the output of a scanner as a ScanReport.

use std::{
    collections::BTreeSet,
    fs::File,
    io::{self, Read},
    path::{Path, PathBuf},
    process::ExitCode,
};

use anyhow::{Context as _, anyhow, bail, ensure};
use skep_api::{Kind, Resource as _, ScanReport, ScanReportSpec, Time, VulnerabilitySeverity, yaml};
use skep_client::{Context, ResourceId, live, reads, writes};
use skep_image_policy::scan::Scan;
use skep_image_registry::{Digest, Manifest, Reference, fetch_manifest};
use skep_proto::InfoRequest;

use super::verify::source_of;
use crate::{
    args::write::{DryRun, Validate},
    output,
};

const FILE_BYTES_MAX: u64 = 256 << 20;
const PLATFORMS_MAX: usize = 64;

/// Arguments of `skep image report`.
#[derive(clap::Args, Debug)]
#[command(after_help = "\
Examples:
  trivy image --format json registry.internal/shop/web:1.4 | skep image report -
  snyk container test --json registry.internal/shop/web@sha256:… | skep image report -
  skep image report grype.json --image shop/web:1.4      for a scan from before the push
  skep image report trivy.json --print > report.yaml     for Git or a bundle")]
pub(super) struct Args {
    /// The JSON of Trivy, Grype, Clair or Snyk; - for standard input
    file: PathBuf,
    /// The name under which the scanned image was pushed
    #[arg(long)]
    image: Option<Reference>,
    /// The time of a scan by Clair or Snyk, such as 2026-01-31T08:00:00Z; by default that of the file
    #[arg(long, value_name = "TIME")]
    scanned_at: Option<jiff::Timestamp>,
    /// Print the ScanReport as YAML instead of uploading it
    #[arg(long)]
    print: bool,
}

pub(super) async fn run(args: Args, ctx: &Context) -> anyhow::Result<ExitCode> {
    let mut scan = read(&args.file).with_context(|| args.file.display().to_string())?;
    scan.spec.scanned_at = Some(scan_time(&scan, &args)?);
    ensure!(
        scan.image_id.is_some() || !scan.digests.is_empty(),
        "the scan does not say which content it is about, and a tag may have moved: scan NAME@DIGEST"
    );
    if let Some(image) = &args.image {
        let manifests = pushed_manifests(&scan, image, ctx).await?;
        scan.digests = BTreeSet::from([manifests[0].digest]);
        scan.spec.image_ids = manifests.iter().flat_map(ids).map(|id| id.to_string()).collect();
        scan.spec.image = image.familiar();
    }
    ensure!(
        !scan.digests.is_empty(),
        "the scan has no digest, as the image was not pushed yet: push it, and name it with --image"
    );
    for digest in &scan.digests {
        let report = scan.report(*digest);
        if args.print {
            output::write(&format!(
                "---\n{}",
                yaml::to_string(&report.into_object().to_value())
            ))?;
        } else {
            upload(report, ctx).await?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn scan_time(scan: &Scan, args: &Args) -> anyhow::Result<Time> {
    Ok(match (scan.spec.scanned_at, args.scanned_at) {
        (Some(_), Some(_)) => bail!(
            "--scanned-at: a scan by {} has its own time: leave the flag out",
            scan.spec.scanner
        ),
        (Some(own), None) => own,
        (None, Some(stated)) => stated.into(),
        (None, None) if args.file == Path::new("-") => jiff::Timestamp::now().into(),
        (None, None) => jiff::Timestamp::try_from(args.file.metadata()?.modified()?)?.into(),
    })
}

fn read(path: &Path) -> anyhow::Result<Scan> {
    let input: Box<dyn Read> = if path == Path::new("-") {
        Box::new(io::stdin())
    } else {
        Box::new(File::open(path)?)
    };
    let mut bytes = Vec::new();
    let size = input.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)?;
    ensure!(
        size as u64 <= FILE_BYTES_MAX,
        "is larger than {} MiB",
        FILE_BYTES_MAX >> 20
    );
    let text = yaml::decode(&bytes).map_err(|problem| anyhow!(problem))?;
    Ok(Scan::parse(text.trim_start_matches('\u{feff}'))?)
}

/// The image's index and its platforms, provided that one of them is the scanned one: the tag may have moved since.
async fn pushed_manifests(scan: &Scan, image: &Reference, ctx: &Context) -> anyhow::Result<Vec<Manifest>> {
    let source = source_of(image, ctx).await?;
    let root = fetch_manifest(source.as_ref(), image).await?;
    let mut manifests = vec![root.clone()];
    for entry in root.manifests.iter().take(PLATFORMS_MAX) {
        let platform = fetch_manifest(source.as_ref(), &image.at(entry.digest)).await;
        manifests.extend(skep_image_registry::Error::optional(platform)?);
    }
    ensure!(
        manifests.iter().any(|manifest| is_scanned(scan, manifest)),
        "--image: {} is not the image that was scanned: scan it again",
        image.familiar()
    );
    Ok(manifests)
}

fn is_scanned(scan: &Scan, manifest: &Manifest) -> bool {
    ids(manifest).any(|id| scan.image_id == Some(id) || scan.digests.contains(&id))
}

/// The digests that engines use as the ID of an image.
fn ids(manifest: &Manifest) -> impl Iterator<Item = Digest> {
    manifest
        .config
        .iter()
        .map(|config| config.digest)
        .chain([manifest.digest])
}

/// Leaves what a cluster of an earlier format can store, which is all that its policies need.
fn drop_inventory(spec: &mut ScanReportSpec) {
    spec.image_ids.clear();
    spec.packages.clear();
    spec.all_packages = false;
    for finding in &mut spec.vulnerabilities {
        finding.aliases.clear();
    }
}

async fn upload(mut report: ScanReport, ctx: &Context) -> anyhow::Result<()> {
    if ctx.client().await?.info(InfoRequest {}).await?.get_ref().format < ScanReport::INVENTORY_SINCE {
        drop_inventory(&mut report.spec);
    }
    let id = ResourceId::new(Kind::ScanReport, "", &report.metadata.name);
    let [critical, high] =
        [VulnerabilitySeverity::Critical, VulnerabilitySeverity::High].map(|severity| report.count(severity));
    let scanned_at = report.spec.scanned_at;
    let document = report.into_object().to_value();
    if reads::find(ctx, &id).await?.is_none() {
        writes::create(
            ctx,
            document,
            writes::write_options(Validate::Strict, DryRun::None),
        )
        .await?;
    } else {
        live::edit(ctx, &id, |stored| {
            let before: ScanReport = live::typed(stored.clone())?;
            ensure!(
                before.spec.scanned_at <= scanned_at,
                "{id} is of a later scan: delete it to go back to this one"
            );
            stored["spec"] = document["spec"].clone();
            Ok(())
        })
        .await?;
    }
    output::write(&format!("{id} stored: {critical} critical, {high} high\n"))?;
    Ok(())
}
