//! [`Packaged`]: a chart with its values, rendered to learn its objects.

use std::{collections::BTreeMap, fs, path::Path};

use anyhow::{Context as _, bail};
use serde_json::Value;
use skep_api::{Kind, names, yaml};
use skep_client::{Context, discovery, text::parse_one};
use skep_deploy_bundle::{Builder, Chart};
use tokio::process::Command;

use super::{
    api_versions,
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
        let metadata = metadata(path, helm).await?;
        let text = |field: &str| metadata[field].as_str().unwrap_or_default();
        let chart = Chart {
            release: release.unwrap_or(text("name")).to_owned(),
            namespace,
            chart: format!("{}-{}", text("name"), text("version")),
            values: 0,
            set: Vec::new(),
            settings: None,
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

    /// Runs `helm template` without a cluster, as for one that serves the built-in kinds and `further` [`api_versions`].
    pub async fn render(&mut self, helm: &Helm, further: &[String]) -> anyhow::Result<()> {
        let unpacked = self.unpack(helm).await?;
        let served = [&api_versions(&Kind::ALL)[..], further].concat();
        let mut command = self.template(helm.command(), helm, &unpacked, &served).await?;
        self.set_rendered(
            capture(&mut command)
                .await
                .map_err(|error| unpacked.explain(error))?,
        )?;
        // Many charts refuse to render an upgrade without the cluster's passwords.
        if let Ok(upgraded) = capture(command.arg("--is-upgrade")).await {
            self.objects.extend(yaml::chart_documents(&upgraded)?);
        }
        Ok(())
    }

    /// Runs `helm template` with the kinds of a cluster. Only a chart that insists may ask the cluster: Helm 4 then refuses the
    /// objects of the chart's own definitions.
    pub async fn render_for(&mut self, helm: &Helm, ctx: &Context) -> anyhow::Result<()> {
        let unpacked = self.unpack(helm).await?;
        let served = api_versions(&discovery::kinds(ctx).await?);
        let mut command = self.template(helm.command(), helm, &unpacked, &served).await?;
        if let Ok(text) = capture(&mut command).await {
            self.set_rendered(text)?;
            if !self.objects.is_empty() {
                return Ok(());
            }
        }
        let connected = helm.connected(ctx, self.namespace()).await?;
        let mut command = self.template(connected, helm, &unpacked, &served).await?;
        let exists = !super::records(ctx, self.namespace(), &self.chart.release)
            .await?
            .is_empty();
        command
            .arg("--dry-run=server")
            .args(exists.then_some("--is-upgrade"));
        command.args((!helm.is_version_3().await?).then_some("--take-ownership"));
        self.set_rendered(
            capture(&mut command)
                .await
                .map_err(|error| unpacked.explain(error))?,
        )
    }

    fn namespace(&self) -> &str {
        self.chart.namespace.as_deref().unwrap_or("default")
    }

    /// The schemas of a pulled chart would pass by the rule on allowed sources.
    async fn unpack(&self, helm: &Helm) -> anyhow::Result<Unpacked> {
        let mut unpacked = Unpacked::new(&self.chart, |name| Ok(self.files[name].clone()))?;
        if self.chart.settings.is_some() {
            unpacked.skip_remote_schema(helm).await?;
        }
        Ok(unpacked)
    }

    async fn template(
        &self,
        mut command: Command,
        helm: &Helm,
        unpacked: &Unpacked,
        served: &[String],
    ) -> anyhow::Result<Command> {
        unpacked.add_to(command.arg("template"), helm).await?;
        let has_crds = self
            .chart
            .settings
            .as_ref()
            .is_none_or(|settings| !settings.skip_crds);
        command.args(has_crds.then_some("--include-crds"));
        command.args([
            "--namespace",
            self.namespace(),
            "--kube-version",
            &skep_api::kubernetes::version(),
        ]);
        command.args(served.iter().map(|versions| format!("--api-versions={versions}")));
        Ok(command)
    }

    fn set_rendered(&mut self, text: String) -> anyhow::Result<()> {
        self.objects = yaml::chart_documents(&text)?;
        self.files.insert(self.chart.rendered_file(), text.into());
        Ok(())
    }
}

/// `Chart.yaml` of the directory or package at an absolute path, with the dependencies of an older chart's `requirements.yaml`.
pub async fn metadata(chart: &Path, helm: &Helm) -> anyhow::Result<Value> {
    parse_one(
        "Chart.yaml",
        &capture(helm.command().args(["show", "chart"]).arg(chart)).await?,
    )
}

/// Dependencies come from the chart's directory `charts`; Helm names the missing ones.
pub async fn package(chart: &Path, helm: &Helm) -> anyhow::Result<Vec<u8>> {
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
