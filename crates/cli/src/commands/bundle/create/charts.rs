//! The flags that name a bundle's charts and their values.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, ensure};
use clap::Args;
use skep_client::Context;
use skep_deploy::chart::{by_release, helm::Helm, packaged::Packaged, read_values};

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

impl ChartsArgs {
    pub(super) fn is_empty(&self) -> bool {
        self.chart.is_empty()
    }

    pub(super) async fn render(&self, helm: &Helm, ctx: &Context) -> anyhow::Result<Vec<Packaged>> {
        let mut releases: Vec<Packaged> = Vec::new();
        for argument in &self.chart {
            let release = read(argument, helm, ctx)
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
            let files = values
                .into_iter()
                .map(read_values)
                .collect::<anyhow::Result<_>>()?;
            release.set_values(files, set.into_iter().map(str::to_owned).collect());
            let rendered = release.render(helm).await;
            rendered.with_context(|| format!("cannot render {}", release.chart.chart))?;
        }
        Ok(releases)
    }
}

async fn read(argument: &str, helm: &Helm, ctx: &Context) -> anyhow::Result<Packaged> {
    let (namespace, release, path) = split(argument)?;
    let namespace = namespace
        .map(str::to_owned)
        .or_else(|| ctx.options().namespace.clone());
    Packaged::read(helm, &path, release, namespace).await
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
