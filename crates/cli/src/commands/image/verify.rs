//! `skep image verify`: checks an image against the cluster's image policies, or against signers alone.

use std::{
    path::{Path, PathBuf},
    process::ExitCode,
    time::Duration,
};

use anyhow::{anyhow, ensure};
use skep_api::{ImagePolicy, Kind, Namespace, PublicKey, ScanReport};
use skep_client::{Context, ResourceId, live, reads, text::read_text};
use skep_image_policy::{Checker, Evidence, Lookup, Signature, Signers};
use skep_image_registry::{Auth, Digest, Reference, Remote, Source, fetch_manifest};
use skep_image_transfer::Cluster;
use tokio::time::Instant;

use crate::{args::notation::NotationArgs, output};

const LOOKUP_TIMEOUT: Duration = Duration::from_secs(60);

/// Arguments of `skep image verify`.
#[derive(clap::Args, Debug)]
#[command(after_help = "\
Examples:
  skep image verify registry.internal/shop/web:1.4 -n shop            against the policies of the namespace
  skep image verify registry.internal/shop/web:1.4 --key cosign.pub   the signature only; needs no cluster

Registries are read with the credentials of `docker login`. Exits with 1 if the image would be refused.")]
pub(super) struct Args {
    /// The image, as a pod would name it
    image: Reference,
    /// Check only for a signature by this public key; repeat to accept one of several
    #[arg(long, value_name = "FILE")]
    key: Vec<PathBuf>,
    #[command(flatten)]
    notation: NotationArgs,
}

/// The scan report of the one image that is checked.
struct Report(Option<(Digest, ScanReport)>);

pub(super) async fn run(args: Args, ctx: &Context) -> anyhow::Result<ExitCode> {
    let trust = args.notation.trust()?;
    if args.key.is_empty() && trust.is_none() {
        return check_policies(&args.image, ctx).await;
    }
    let keys: Vec<PublicKey> = args
        .key
        .iter()
        .map(|path| read_key(path))
        .collect::<anyhow::Result<_>>()?;
    let source = Remote::new(Auth::Machine);
    let digest = fetch_manifest(&source, &args.image).await?.digest;
    let name = args.image.with_digest(digest).familiar();
    let now = jiff::Timestamp::now().into();
    let signers = Signers {
        keys: &keys,
        notation: trust.as_ref(),
        at: now,
        now,
    };
    skep_image_policy::verify(&source, &args.image, &digest, &signers)
        .await
        .map_err(|error| anyhow!("{name} {error}"))?;
    output::write(&format!("{name} has a valid signature\n"))?;
    Ok(ExitCode::SUCCESS)
}

/// The cluster for its own images and in offline mode, otherwise the image's registry.
pub(super) async fn source_of(image: &Reference, ctx: &Context) -> anyhow::Result<Box<dyn Source>> {
    let cluster = Cluster::new(ctx.connection().await?);
    let found = cluster.resolve(image).await?;
    Ok(if found.entry.is_some() || found.offline {
        Box::new(cluster)
    } else {
        Box::new(Remote::new(Auth::Machine))
    })
}

fn read_key(path: &Path) -> anyhow::Result<PublicKey> {
    read_text(path)?
        .parse()
        .map_err(|error| anyhow!("{} {error}", path.display()))
}

async fn check_policies(image: &Reference, ctx: &Context) -> anyhow::Result<ExitCode> {
    let name = image.familiar();
    let policies = policies_for(&name, ctx).await?;
    let source = source_of(image, ctx).await?;
    let needs_report = policies.iter().any(|policy| policy.spec.scan.is_some());
    let now = jiff::Timestamp::now().into();
    let checker = Checker {
        policies: &Vec::from_iter(&policies),
        evidence: &if needs_report {
            Report::of(source.as_ref(), image, ctx).await?
        } else {
            Report(None)
        },
        at: now,
        now,
    };
    let lookup = Lookup {
        source: source.as_ref(),
        deadline: Instant::now() + LOOKUP_TIMEOUT,
    };
    let verdict = checker.check(&name, Some(lookup)).await;
    for violation in &verdict.violations {
        eprintln!(
            "{}: {violation}",
            if violation.is_enforced { "error" } else { "Warning" }
        );
    }
    if verdict.refusal().is_some() {
        return Ok(ExitCode::FAILURE);
    }
    output::write(&format!(
        "{} is allowed in namespace {}\n",
        verdict.pinned(&name),
        ctx.namespace()
    ))?;
    Ok(ExitCode::SUCCESS)
}

async fn policies_for(image: &str, ctx: &Context) -> anyhow::Result<Vec<ImagePolicy>> {
    let name = ctx.namespace();
    let namespace: Namespace = live::get_as(ctx, &ResourceId::new(Kind::Namespace, "", name)).await?;
    let mut policies: Vec<ImagePolicy> = live::list_as(ctx, "", "").await?;
    policies.retain(|ImagePolicy { spec, .. }| {
        spec.namespace_selector.matches(&namespace.metadata.labels) && spec.applies_to(image)
    });
    ensure!(
        !policies.is_empty(),
        "no ImagePolicy applies to {image} in namespace {name}: choose another with -n, or pass --key"
    );
    Ok(policies)
}

impl Report {
    async fn of(source: &dyn Source, image: &Reference, ctx: &Context) -> anyhow::Result<Self> {
        let digest = fetch_manifest(source, image).await?.digest;
        let id = ResourceId::new(Kind::ScanReport, "", &ScanReport::key_of(digest).name);
        let report = reads::find(ctx, &id).await?.map(live::typed).transpose()?;
        Ok(Self(Some(digest).zip(report)))
    }
}

impl Evidence for Report {
    fn signatures(&self, _: Digest) -> Vec<Signature> {
        Vec::new()
    }

    fn report(&self, digest: Digest) -> Option<&ScanReport> {
        self.0
            .as_ref()
            .and_then(|(scanned, report)| (*scanned == digest).then_some(report))
    }
}
