//! A chart with its values in a temporary directory, where Helm can read them.

use std::{ffi::OsString, fs};

use anyhow::Context as _;
use skep_deploy_bundle::{Bundle, Chart, ChartPackage};
use skep_image_registry::{Digest, Hasher, digest_of};
use tempfile::TempDir;

/// Dropping it removes the files.
pub struct Unpacked {
    /// For `helm install`, `upgrade` and `template`: the release, the chart and the values.
    pub args: Vec<OsString>,
    /// True if Helm needs a network to check the values.
    pub has_remote_schema: bool,
    /// See [`Self::fingerprints`].
    hashers: [Hasher; 2],
    directory: TempDir,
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
        Ok(unpacked)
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
