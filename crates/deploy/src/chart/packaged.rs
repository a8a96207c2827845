//! [`Packaged`]: a chart with its values, rendered without a cluster to learn its objects.

use std::{collections::BTreeMap, fs, path::Path};

use anyhow::{Context as _, bail};
use serde_json::Value;
use skep_api::{Kind, names, yaml};
use skep_client::text::parse_one;
use skep_deploy_bundle::{Builder, Chart};

use super::{
    helm::{Helm, capture},
    private_directory,
    unpacked::Unpacked,
};

/// A Helm release as a bundle holds it.
pub struct Packaged {
    /// Its entry in the table of contents.
    pub chart: Chart,
    /// By their names in a bundle.
    pub files: BTreeMap<String, Vec<u8>>,
    /// Rendered for an installation and for an upgrade, with hooks and tests.
    pub objects: Vec<Value>,
}

impl Packaged {
    /// Adds it to a bundle.
    pub fn add_to(self, builder: &mut Builder) -> skep_image_registry::Result<()> {
        builder.add_chart(self.chart);
        self.files
            .into_iter()
            .try_for_each(|(name, content)| builder.add_file(&name, content))
    }

    /// Packages the chart at an absolute path. The release has the chart's name by default.
    pub async fn read(
        helm: &Helm,
        path: &Path,
        release: Option<&str>,
        namespace: Option<String>,
    ) -> anyhow::Result<Self> {
        let metadata = parse_one(
            "Chart.yaml",
            &capture(helm.command().args(["show", "chart"]).arg(path)).await?,
        )?;
        let text = |field: &str| metadata[field].as_str().unwrap_or_default();
        let chart = Chart {
            release: release.unwrap_or(text("name")).to_owned(),
            namespace,
            chart: format!("{}-{}", text("name"), text("version")),
            values: 0,
            set: Vec::new(),
        };
        if let Some(problem) = chart.namespace.as_deref().and_then(names::dns_label) {
            bail!("the namespace: {problem}");
        }
        let files = [(chart.package_file(), package(path, helm).await?)].into();
        Ok(Self {
            chart,
            files,
            objects: Vec::new(),
        })
    }

    /// The contents of values files, and arguments of Helm's `--set`.
    pub fn set_values(&mut self, files: Vec<Vec<u8>>, set: Vec<String>) {
        (self.chart.values, self.chart.set) = (files.len(), set);
        self.files.extend(self.chart.values_files().zip(files));
    }

    /// Runs `helm template`.
    pub async fn render(&mut self, helm: &Helm) -> anyhow::Result<()> {
        let unpacked = Unpacked::new(&self.chart, |name| Ok(self.files[name].clone()))?;
        let served = Kind::ALL
            .map(|kind| format!("{0},{0}/{kind}", kind.api_version()))
            .join(",");
        let mut command = helm.command();
        command.arg("template").args(&unpacked.args).arg("--include-crds");
        command.args([
            "--namespace",
            self.chart.namespace.as_deref().unwrap_or("default"),
        ]);
        command.args([
            "--kube-version",
            &skep_api::kubernetes::version(),
            "--api-versions",
            &served,
        ]);
        let installed = capture(&mut command).await?;
        self.objects = yaml::manifests(&installed)?;
        self.files.insert(self.chart.rendered_file(), installed.into());
        // Many charts refuse to render an upgrade without the cluster's passwords.
        if let Ok(upgraded) = capture(command.arg("--is-upgrade")).await {
            self.objects.extend(yaml::manifests(&upgraded)?);
        }
        Ok(())
    }
}

/// Dependencies come from the chart's directory `charts`; Helm names the missing ones.
async fn package(chart: &Path, helm: &Helm) -> anyhow::Result<Vec<u8>> {
    if chart.is_file() {
        return Ok(fs::read(chart)?);
    }
    let directory = private_directory()?;
    capture(
        helm.command()
            .arg("package")
            .arg(chart)
            .arg("--destination")
            .arg(directory.path()),
    )
    .await?;
    let package = fs::read_dir(&directory)?
        .next()
        .context("Helm wrote no package")??;
    Ok(fs::read(package.path())?)
}
