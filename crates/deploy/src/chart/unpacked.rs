//! A chart with its values in a temporary directory, where Helm can read them.

use std::{ffi::OsString, fs};

use anyhow::Context as _;
use skep_deploy_bundle::{Bundle, Chart, ChartPackage, ChartSettings};
use skep_image_registry::{Digest, Hasher, digest_of};
use tempfile::TempDir;
use tokio::process::Command;

use super::{
    helm::{Helm, capture},
    post_renderer,
};

/// A flag of Helm 3.16 and later.
const SKIP_SCHEMA: &str = "--skip-schema-validation";

/// Dropping it removes the files.
pub struct Unpacked {
    /// For `helm install`, `upgrade` and `template`: the release, the chart and the values.
    pub args: Vec<OsString>,
    /// True if Helm needs a network to check the values.
    pub has_remote_schema: bool,
    /// See [`Self::fingerprints`].
    hashers: [Hasher; 2],
    directory: TempDir,
    settings: ChartSettings,
}

impl Unpacked {
    /// `read` returns a file by its name in the bundle.
    pub fn new(chart: &Chart, read: impl Fn(&str) -> anyhow::Result<Vec<u8>>) -> anyhow::Result<Self> {
        super::check_release(&chart.release)?;
        let package = read(&chart.package_file())?;
        let content = ChartPackage::read(&package)
            .with_context(|| format!("cannot read the package of {}", chart.chart))?;
        let mut unpacked = Self {
            args: vec![chart.release.clone().into()],
            has_remote_schema: content.has_remote_schema,
            hashers: Default::default(),
            directory: super::private_directory()?,
            settings: chart.settings.clone().unwrap_or_default(),
        };
        unpacked.add_file("tgz", &package)?;
        unpacked.hashers[0].update(&content.digest.0);
        unpacked.hashers[1].update(&digest_of(&package).0);
        for name in chart.values_files() {
            unpacked.add_values(&read(&name)?)?;
        }
        for assignment in &chart.set {
            unpacked.hash(assignment.as_bytes());
            unpacked.args.push(format!("--set={assignment}").into());
        }
        if let Some(settings) = chart
            .settings
            .as_ref()
            .filter(|own| **own != ChartSettings::default())
        {
            unpacked.hash(&serde_json::to_vec(settings)?);
            unpacked
                .args
                .extend(settings.skip_crds.then(|| "--skip-crds".into()));
            unpacked
                .args
                .extend(settings.disable_hooks.then(|| "--no-hooks".into()));
        }
        Ok(unpacked)
    }

    /// Keeps Helm from fetching a schema, if it is new enough.
    pub(crate) async fn skip_remote_schema(&mut self, helm: &Helm) -> anyhow::Result<()> {
        if self.has_remote_schema
            && capture(helm.command().args(["template", "--help"]))
                .await?
                .contains(SKIP_SCHEMA)
        {
            self.args.push(SKIP_SCHEMA.into());
        }
        Ok(())
    }

    /// Adds [`Self::args`] to a command of this Helm, and a post-renderer if the settings need one.
    pub(crate) async fn add_to(&self, command: &mut Command, helm: &Helm) -> anyhow::Result<()> {
        command.args(&self.args);
        if self.settings.kustomize.is_some() || !self.settings.snapshot.is_empty() {
            post_renderer::add(command, helm, &self.settings, self.directory.path()).await?;
        }
        Ok(())
    }

    /// Replaces Helm's error by that of the post-renderer, if that has failed.
    pub(crate) fn explain(&self, error: anyhow::Error) -> anyhow::Error {
        let cause = fs::read_to_string(self.directory.path().join(post_renderer::POST_RENDER_ERROR));
        cause.map_or(error, |cause| anyhow::anyhow!("spec.source.kustomize: {cause}"))
    }

    /// A chart of a bundle, with its values there.
    pub fn from_bundle(bundle: &Bundle, chart: &Chart) -> anyhow::Result<Self> {
        Self::new(chart, |name| Ok(bundle.file(name)?))
    }

    /// Adds a values file that overrides the earlier ones.
    pub fn add_values(&mut self, content: &[u8]) -> anyhow::Result<()> {
        self.args.push("--values".into());
        self.hash(content);
        self.add_file("yaml", content)
    }

    /// Both cover all values. The first covers the chart's files, the second the bytes of its package, as skep before 0.10 recorded it.
    pub fn fingerprints(&self) -> [Digest; 2] {
        self.hashers.each_ref().map(Hasher::finish)
    }

    /// The path of the chart's package.
    pub fn package(&self) -> &OsString {
        &self.args[1]
    }

    fn hash(&mut self, content: &[u8]) {
        let digest = digest_of(content);
        self.hashers
            .iter_mut()
            .for_each(|hasher| hasher.update(&digest.0));
    }

    fn add_file(&mut self, extension: &str, content: &[u8]) -> anyhow::Result<()> {
        let path = self
            .directory
            .path()
            .join(format!("{}.{extension}", self.args.len()));
        fs::write(&path, content).with_context(|| format!("cannot write {}", path.display()))?;
        self.args.push(path.into());
        Ok(())
    }
}
