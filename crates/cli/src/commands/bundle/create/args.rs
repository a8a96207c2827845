//! The flags of `skep bundle create`.

use std::path::PathBuf;

use clap::Args;
use skep_api::Quantity;
use skep_deploy::bundle::create::{ChartOptions, ImageOptions};
use skep_deploy_bundle::{PART_BYTES_FAT32, Tool, ToolFile};
use skep_image_registry::{Platform, Reference};

use crate::{commands::stack::ProjectArgs, manifests::FileArgs};

#[derive(Args, Debug)]
pub(crate) struct CreateArgs {
    /// The file to write
    #[arg(short, long, value_name = "FILE", required_unless_present = "definition")]
    pub(super) output: Option<PathBuf>,
    /// A YAML file with the settings of these flags, which add to it
    #[arg(long, value_name = "FILE")]
    pub(super) definition: Option<PathBuf>,
    /// Write FILE.001, FILE.002 and so on if it is larger than this: fat32, dvd, cd, or a size such as 2G
    #[arg(long, value_name = "SIZE", value_parser = part_size)]
    pub(super) split: Option<u64>,
    #[command(flatten)]
    pub(super) files: FileArgs,
    /// Also pack the repositories, charts, bases and images that the Applications among the manifests pull, at any depth
    #[arg(long)]
    pub(super) sources: bool,
    /// For --sources: manifests of a site's ConfigMaps and Secrets, with logins and variables. They are not packed; can be repeated
    #[arg(long, value_name = "PATH")]
    pub(super) site_objects: Vec<PathBuf>,
    /// A Compose file, whose stack is named by --namespace or as by Compose; can be repeated
    #[arg(long, value_name = "FILE")]
    pub(super) compose: Vec<PathBuf>,
    #[command(flatten)]
    pub(super) project: ProjectArgs,
    #[command(flatten)]
    pub(super) charts: ChartsArgs,
    #[command(flatten)]
    pub(super) images: ImagesArgs,
    /// Make a delta: leave out the layers and programs of this bundle, which the cluster has installed
    #[arg(long, value_name = "BUNDLE")]
    pub(super) since: Option<PathBuf>,
    /// The skep program; once for each architecture [default: this one]
    #[arg(long, value_name = "[ARCH=]FILE", value_parser = |text: &str| Tool::Skep.parse(text))]
    pub(super) program: Vec<ToolFile>,
    /// The Helm program; once for each architecture [default: that on PATH, if there are charts]
    #[arg(long, value_name = "[ARCH=]FILE", value_parser = |text: &str| Tool::Helm.parse(text))]
    pub(super) helm: Vec<ToolFile>,
    /// For --sources: the kustomize program; once for each architecture [default: that on PATH]
    #[arg(long, value_name = "[ARCH=]FILE", value_parser = |text: &str| Tool::Kustomize.parse(text))]
    pub(super) kustomize_program: Vec<ToolFile>,
    /// For --sources: the sops program; once for each architecture [default: that on PATH, if an application decrypts]
    #[arg(long, value_name = "[ARCH=]FILE", value_parser = |text: &str| Tool::Sops.parse(text))]
    pub(super) sops: Vec<ToolFile>,
    /// Leave out skep, Helm, kustomize and sops, unless their flags name them
    #[arg(long)]
    pub(super) no_programs: bool,
    /// Docker for machines without it: .deb or .rpm packages, or its static .tgz
    #[arg(long, value_name = "[ARCH=]FILE", num_args = 1.., value_parser = |text: &str| Tool::Engine.parse(text))]
    pub(super) engine: Vec<ToolFile>,
    /// A static crun, which install.sh registers with the engine; once for each architecture
    #[arg(long, value_name = "[ARCH=]FILE", value_parser = |text: &str| Tool::Crun.parse(text))]
    pub(super) crun: Vec<ToolFile>,
    /// The private key to sign with [default: bundle.key beside the config, created at first use]
    #[arg(long, value_name = "FILE")]
    pub(super) key: Option<PathBuf>,
}

#[derive(Args, Debug)]
pub(super) struct ChartsArgs {
    /// A Helm chart's directory or .tgz, or REPOSITORY-URL/NAME:VERSION, also with oci://; can be repeated [default release: the chart's name]
    #[arg(long, value_name = "[[NAMESPACE/]RELEASE=]PATH")]
    pub(super) chart: Vec<String>,
    /// A chart's values file; can be repeated
    #[arg(long, value_name = "[RELEASE:]FILE")]
    pub(super) values: Vec<String>,
    /// A chart's value, as Helm's --set; can be repeated
    #[arg(long, value_name = "[RELEASE:]KEY=VALUE")]
    pub(super) set: Vec<String>,
}

#[derive(Args, Debug)]
pub(super) struct ImagesArgs {
    /// A further image; can be repeated
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    pub(super) image: Vec<Reference>,
    /// Add the images of the pods in this namespace of the current cluster, such as those that operators start
    #[arg(long, value_name = "NAMESPACE", value_delimiter = ',')]
    images_of: Vec<String>,
    /// Leave out an image that the manifests name; can be repeated
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    pub(super) exclude_image: Vec<Reference>,
    /// Search for images in this OCI layout or file of `docker save` first; can be repeated
    #[arg(long, value_name = "PATH")]
    pub(super) archive: Vec<PathBuf>,
    /// Take images from their registries, with their signatures, even if the local engine has them
    #[arg(long)]
    pub(super) pull: bool,
    /// Allow registries without TLS
    #[arg(long)]
    pub(super) insecure: bool,
    /// Such as linux/arm64; can be repeated [default: those of the skep programs]
    #[arg(long, value_name = "PLATFORM", value_delimiter = ',')]
    pub(super) platform: Vec<Platform>,
}

impl From<ChartsArgs> for ChartOptions {
    fn from(args: ChartsArgs) -> Self {
        Self {
            chart: args.chart,
            values: args.values,
            set: args.set,
        }
    }
}

impl From<ImagesArgs> for ImageOptions {
    fn from(args: ImagesArgs) -> Self {
        Self {
            image: args.image,
            images_of: args.images_of,
            exclude_image: args.exclude_image,
            archive: args.archive,
            pull: args.pull,
            insecure: args.insecure,
            platform: args.platform,
        }
    }
}

pub(super) fn part_size(text: &str) -> Result<u64, &'static str> {
    let bytes = match &*text.to_lowercase() {
        "fat32" => Some(PART_BYTES_FAT32),
        // ISO 9660 holds no file of 4 GiB either.
        "dvd" => Some(4_290_000_000),
        "cd" => Some(700_000_000),
        _ => text
            .parse::<Quantity>()
            .ok()
            .and_then(|size| size.units().try_into().ok()),
    };
    bytes
        .filter(|bytes| *bytes >= 1_000_000)
        .ok_or("must be fat32, dvd, cd, or a size of at least 1M, such as 2G or 500Mi")
}
