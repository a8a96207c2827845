//! `skep image push` and `skep image load`.

use std::{
    path::{Path, PathBuf},
    pin::pin,
    slice,
    time::Duration,
};

use anyhow::{Context as _, bail, ensure};
use clap::{Args, ValueEnum};
use skep_client::Context;
use skep_deploy::running::warn_of_outdated;
use skep_image_registry::{
    Archive, Auth, CopyOptions, Engine, Plan, Platform, Progress, Reference, Remote, Source, attached_to,
};
use skep_image_transfer::Cluster;

use crate::output::{self, waiting};

const REDRAW: Duration = Duration::from_millis(100);

#[derive(Args, Debug)]
pub(super) struct Push {
    /// Names as pods write them, such as shop/web:1.4
    #[arg(required = true, value_name = "IMAGE")]
    images: Vec<Reference>,
    /// Where to read the images; default: the engine if it has them. Only a registry has signatures
    #[arg(long, value_enum)]
    from: Option<ImageOrigin>,
    /// Allow a registry without HTTPS
    #[arg(long)]
    plain_http: bool,
    #[command(flatten)]
    target: Target,
}

#[derive(Args, Debug)]
pub(super) struct Load {
    /// Output of `docker save` or an OCI layout: a directory or a tar file, also with gzip or zstd; - for standard input
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    #[command(flatten)]
    target: Target,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum ImageOrigin {
    Engine,
    Registry,
}

#[derive(Args, Debug)]
struct Target {
    /// Name in the cluster, for a single image
    #[arg(long, value_name = "IMAGE")]
    name: Option<Reference>,
    /// Platforms to take from a multi-platform image, such as linux/arm64; default: all
    #[arg(long, value_name = "OS/ARCH", value_delimiter = ',')]
    platform: Vec<Platform>,
}

impl Push {
    pub(super) async fn run(self, ctx: &Context, cluster: &Cluster) -> anyhow::Result<()> {
        self.target.check(self.images.len())?;
        let engine = Engine::from_env();
        let remote = Remote::new(Auth::Machine).insecure(self.plain_http);
        for image in &self.images {
            let name = image.familiar();
            if self.is_in_engine(&engine, image).await? {
                let archive = waiting(format!("exporting {name}"), engine.save(slice::from_ref(image)))
                    .await
                    .with_context(|| format!("cannot export {name}"))?;
                self.target.copy(&archive, image, cluster, "push").await?;
            } else {
                let origin = format!("push from {}", image.registry());
                let copied = self.target.copy(&remote, image, cluster, &origin).await;
                let why = if self.from.is_none() {
                    ", which the local engine does not have,"
                } else {
                    ""
                };
                copied.with_context(|| format!("cannot copy {name}{why} from its registry"))?;
            }
        }
        self.target.warn(ctx, cluster, &self.images).await;
        Ok(())
    }

    /// An engine that does not answer is an error: a registry may have an unrelated image of the same name.
    async fn is_in_engine(&self, engine: &Engine, image: &Reference) -> anyhow::Result<bool> {
        match self.from {
            Some(ImageOrigin::Registry) => Ok(false),
            Some(ImageOrigin::Engine) if image.digest().is_some() => {
                bail!("--from engine takes tags: an export does not preserve digests")
            }
            Some(ImageOrigin::Engine) => Ok(true),
            None => engine
                .inspect(image)
                .await
                .map(|found| found.is_some())
                .map_err(|error| anyhow::anyhow!("{error}; --from registry needs no engine")),
        }
    }
}

impl Load {
    pub(super) async fn run(self, ctx: &Context, cluster: &Cluster) -> anyhow::Result<()> {
        self.target.check(self.files.len())?;
        let mut loaded = Vec::new();
        for file in &self.files {
            let path = if file == Path::new("-") {
                Path::new("/dev/stdin")
            } else {
                file
            };
            let archive = waiting(format!("reading {}", path.display()), Archive::open(path)).await?;
            let file_name = path.file_name().unwrap_or_default().to_string_lossy();
            let origin: String = format!("load {}", file_name.escape_default())
                .chars()
                .take(100)
                .collect();
            for image in self
                .images(&archive)
                .with_context(|| path.display().to_string())?
            {
                self.target.copy(&archive, &image, cluster, &origin).await?;
                loaded.push(image);
            }
        }
        self.target.warn(ctx, cluster, &loaded).await;
        Ok(())
    }

    fn images(&self, archive: &Archive) -> anyhow::Result<Vec<Reference>> {
        let mut images = archive.names();
        images.retain(|name| attached_to(name).is_none());
        match (archive.unnamed(), &self.target.name) {
            ([], _) => ensure!(!images.is_empty(), "the archive has no images"),
            (unnamed, _) if !images.is_empty() => {
                eprintln!("warning: skipping the entries without a name: {}", unnamed.len());
            }
            ([digest], Some(name)) => images.push(name.at(*digest)),
            ([_], None) => bail!("the image has no name: give it one with --name"),
            (unnamed, _) => bail!(
                "its {} images have no names: save them by name, or one to an archive",
                unnamed.len()
            ),
        }
        self.target.check(images.len())?;
        Ok(images)
    }
}

impl Target {
    fn check(&self, images: usize) -> anyhow::Result<()> {
        ensure!(
            self.name.is_none() || images == 1,
            "--name names one image, but there are {images}"
        );
        Ok(())
    }

    async fn warn(&self, ctx: &Context, cluster: &Cluster, images: &[Reference]) {
        warn_of_outdated(ctx, cluster, self.name.as_ref().map_or(images, slice::from_ref)).await;
    }

    async fn copy(
        &self,
        source: &dyn Source,
        image: &Reference,
        cluster: &Cluster,
        origin: &str,
    ) -> anyhow::Result<()> {
        let options = CopyOptions {
            platforms: self.platform.clone(),
            signatures: true,
        };
        let plan = waiting(
            format!("resolving {}", image.familiar()),
            Plan::read(source, image, &options),
        )
        .await?;
        let name = self.name.as_ref().unwrap_or(image);
        let sink = cluster.clone().with_origin(origin);
        let progress = Progress::default();
        let bar = output::progress(plan.size());
        let mut copy = pin!(plan.copy(source, &sink, name, &progress));
        let copied = loop {
            match tokio::time::timeout(REDRAW, &mut copy).await {
                Ok(copied) => break copied,
                Err(_) => bar.set_position(progress.done()),
            }
        };
        bar.finish_and_clear();
        copied?;
        let size = output::size(plan.size());
        let sent = output::size(progress.transferred());
        output::write(&format!(
            "{} stored ({size}, {sent} sent)\n",
            name.with_digest(plan.root.digest).familiar()
        ))
    }
}
