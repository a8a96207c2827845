//! Packages charts, and renders them with their values to learn their images.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, bail, ensure};
use clap::Args;
use serde_json::Value;
use skep_api::{Kind, names, yaml};
use skep_bundle::{Builder, Chart};
use skep_client::{Context, text::parse_one};
use skep_deploy::chart::{
    by_release,
    helm::{Helm, capture},
    private_folder, read_values,
    unpacked::Unpacked,
};

/// The version of Kubernetes that servers report.
const KUBERNETES_VERSION: &str = "1.33.0";

#[derive(Args, Debug)]
pub(super) struct ChartsArgs {
    /// A Helm chart's folder or .tgz; can be repeated [default release: the chart's name]
    #[arg(long, value_name = "[[NAMESPACE/]RELEASE=]PATH")]
    chart: Vec<String>,
    /// A chart's values file; can be repeated
    #[arg(long, value_name = "[RELEASE:]FILE", requires = "chart")]
    values: Vec<String>,
    /// A chart's value, as Helm's --set; can be repeated
    #[arg(long, value_name = "[RELEASE:]KEY=VALUE", requires = "chart")]
    set: Vec<String>,
}

pub(super) struct Release {
    chart: Chart,
    /// By their names in the bundle.
    files: BTreeMap<String, Vec<u8>>,
    /// Rendered for an installation and for an upgrade, with hooks and tests.
    pub(super) objects: Vec<Value>,
}

impl ChartsArgs {
    pub(super) fn is_empty(&self) -> bool {
        self.chart.is_empty()
    }

    pub(super) async fn render(&self, helm: &Helm, ctx: &Context) -> anyhow::Result<Vec<Release>> {
        let mut releases: Vec<Release> = Vec::new();
        for argument in &self.chart {
            let release = Release::read(argument, helm, ctx)
                .await
                .with_context(|| format!("--chart {argument}"))?;
            let name = &release.chart.release;
            ensure!(
                releases.iter().all(|other| other.chart.release != *name),
                "two releases are called {name}: write --chart RELEASE=PATH"
            );
            releases.push(release);
        }
        let names: Vec<&str> = releases
            .iter()
            .map(|release| release.chart.release.as_str())
            .collect();
        let (values, set) = (
            by_release("--values", &self.values, &names)?,
            by_release("--set", &self.set, &names)?,
        );
        for ((release, values), set) in releases.iter_mut().zip(values).zip(set) {
            release.set_values(&values, &set)?;
            let rendered = release.render(helm).await;
            rendered.with_context(|| format!("cannot render {}", release.chart.chart))?;
        }
        Ok(releases)
    }
}

impl Release {
    pub(super) fn add_to(self, builder: &mut Builder) -> skep_registry::Result<()> {
        builder.add_chart(self.chart);
        self.files
            .into_iter()
            .try_for_each(|(name, content)| builder.add_file(&name, content))
    }

    async fn read(argument: &str, helm: &Helm, ctx: &Context) -> anyhow::Result<Self> {
        let (namespace, release, path) = split(argument)?;
        let metadata = parse_one(
            "Chart.yaml",
            &capture(helm.command().args(["show", "chart"]).arg(&path)).await?,
        )?;
        let text = |field: &str| metadata[field].as_str().unwrap_or_default();
        let chart = Chart {
            release: release.unwrap_or(text("name")).to_owned(),
            namespace: namespace
                .map(str::to_owned)
                .or_else(|| ctx.options().namespace.clone()),
            chart: format!("{}-{}", text("name"), text("version")),
            values: 0,
            set: Vec::new(),
        };
        if let Some(problem) = chart.namespace.as_deref().and_then(names::dns_label) {
            bail!("the namespace: {problem}");
        }
        let files = [(chart.package_file(), package(&path, helm).await?)].into();
        Ok(Self {
            chart,
            files,
            objects: Vec::new(),
        })
    }

    fn set_values(&mut self, files: &[&str], set: &[&str]) -> anyhow::Result<()> {
        self.chart.set = set.iter().copied().map(str::to_owned).collect();
        self.chart.values = files.len();
        for (name, file) in self.chart.values_files().zip(files) {
            self.files.insert(name, read_values(file)?);
        }
        Ok(())
    }

    async fn render(&mut self, helm: &Helm) -> anyhow::Result<()> {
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
        command.args(["--kube-version", KUBERNETES_VERSION, "--api-versions", &served]);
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

/// The namespace, the release and the absolute path, which Helm cannot mistake for a flag or a repository.
fn split(argument: &str) -> anyhow::Result<(Option<&str>, Option<&str>, PathBuf)> {
    let (name, path) = argument
        .split_once('=')
        .filter(|_| !Path::new(argument).exists())
        .unzip();
    let (namespace, release) = name.and_then(|name| name.split_once('/')).unzip();
    let path = fs::canonicalize(path.unwrap_or(argument)).ok();
    let path =
        path.context("there is no such folder or file: `helm pull` fetches a chart from a repository")?;
    Ok((namespace, release.or(name), path))
}

/// Dependencies come from the chart's folder `charts`; Helm names the missing ones.
async fn package(chart: &Path, helm: &Helm) -> anyhow::Result<Vec<u8>> {
    if chart.is_file() {
        return Ok(fs::read(chart)?);
    }
    let folder = private_folder()?;
    capture(
        helm.command()
            .arg("package")
            .arg(chart)
            .arg("--destination")
            .arg(folder.path()),
    )
    .await?;
    let package = fs::read_dir(&folder)?.next().context("Helm wrote no package")??;
    Ok(fs::read(package.path())?)
}
