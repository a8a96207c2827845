//! A chart with its values in a temporary folder, where Helm can read them.

use std::{ffi::OsString, fs};

use anyhow::Context as _;
use skep_bundle::{Bundle, Chart};
use skep_registry::{Digest, Hasher, digest_of};
use tempfile::TempDir;

/// Dropping it removes the files.
pub struct Unpacked {
    /// For `helm install`, `upgrade` and `template`: the release, the chart and the values.
    pub args: Vec<OsString>,
    hasher: Hasher,
    folder: TempDir,
}

impl Unpacked {
    /// `read` returns a file by its name in the bundle.
    pub fn new(chart: &Chart, read: impl Fn(&str) -> anyhow::Result<Vec<u8>>) -> anyhow::Result<Self> {
        super::check_release(&chart.release)?;
        let mut unpacked = Self {
            args: vec![chart.release.clone().into()],
            hasher: Hasher::default(),
            folder: super::private_folder()?,
        };
        unpacked.add_file("tgz", &read(&chart.package_file())?)?;
        for name in chart.values_files() {
            unpacked.add_values(&read(&name)?)?;
        }
        for assignment in &chart.set {
            unpacked.hasher.update(&digest_of(assignment.as_bytes()).0);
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
        self.add_file("yaml", content)
    }

    /// Covers the chart and all values.
    pub fn fingerprint(&self) -> Digest {
        self.hasher.finish()
    }

    fn add_file(&mut self, extension: &str, content: &[u8]) -> anyhow::Result<()> {
        let path = self
            .folder
            .path()
            .join(format!("{}.{extension}", self.args.len()));
        fs::write(&path, content).with_context(|| format!("cannot write {}", path.display()))?;
        self.hasher.update(&digest_of(content).0);
        self.args.push(path.into());
        Ok(())
    }
}
