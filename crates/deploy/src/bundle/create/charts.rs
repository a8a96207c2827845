//! Fetches a bundle's charts, and renders them with their values.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, ensure};
use skep_client::Context;
use skep_deploy_render::refuse_bare_ciphertext_in;

use crate::chart::{
    by_release,
    helm::{Helm, capture},
    packaged::Packaged,
    read_values,
};

/// The Helm charts of a bundle.
#[derive(Clone, Debug)]
pub struct ChartOptions {
    /// Each is `[[NAMESPACE/]RELEASE=]PATH`, where the path may be a URL.
    pub chart: Vec<String>,
    /// Values files, as `[RELEASE:]FILE`.
    pub values: Vec<String>,
    /// Single values, as `[RELEASE:]KEY=VALUE`.
    pub set: Vec<String>,
}

impl ChartOptions {
    pub(super) fn is_empty(&self) -> bool {
        self.chart.is_empty()
    }

    pub(super) fn check(&self) -> anyhow::Result<()> {
        ensure!(
            !self.is_empty() || self.values.is_empty() && self.set.is_empty(),
            "--values and --set are for charts: name one with --chart"
        );
        Ok(())
    }

    pub(super) async fn render(
        &self,
        helm: &Helm,
        insecure: bool,
        ctx: &Context,
    ) -> anyhow::Result<Vec<Packaged>> {
        let mut releases: Vec<Packaged> = Vec::new();
        for argument in &self.chart {
            let release = read(argument, helm, insecure, ctx)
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
        let values = by_release("--values", &self.values, &names)?;
        let set = by_release("--set", &self.set, &names)?;
        for ((release, values), set) in releases.iter_mut().zip(values).zip(set) {
            let files = values
                .into_iter()
                .map(read_values)
                .collect::<anyhow::Result<_>>()?;
            release.set_values(files, set.into_iter().map(str::to_owned).collect());
            let rendered = release.render(helm, &[]).await;
            rendered.with_context(|| format!("cannot render {}", release.chart.chart))?;
            refuse_bare_ciphertext_in(&release.objects).with_context(|| release.chart.chart.clone())?;
        }
        Ok(releases)
    }
}

/// True for a chart that Helm fetches.
pub fn is_remote_chart(location: &str) -> bool {
    ["oci://", "https://", "http://"]
        .iter()
        .any(|scheme| location.starts_with(scheme))
}

async fn read(argument: &str, helm: &Helm, insecure: bool, ctx: &Context) -> anyhow::Result<Packaged> {
    let (name, location) = argument
        .split_once('=')
        .filter(|_| !Path::new(argument).exists() && !is_remote_chart(argument))
        .unzip();
    let (namespace, release) = name.and_then(|name| name.split_once('/')).unzip();
    let namespace = namespace
        .map(str::to_owned)
        .or_else(|| ctx.options().namespace.clone());
    let location = location.unwrap_or(argument);
    let directory = tempfile::tempdir()?;
    // An absolute path, which Helm cannot mistake for a flag or a repository.
    let path = match is_remote_chart(location) {
        true => pull(location, helm, insecure, directory.path(), ctx).await?,
        false => fs::canonicalize(location).ok().context(
            "there is no such directory or file: a repository's chart is written https://HOST/PATH/NAME:VERSION",
        )?,
    };
    Packaged::read(helm, &path, release.or(name), namespace).await
}

/// With the logins that Helm has. Returns the package's path.
async fn pull(
    url: &str,
    helm: &Helm,
    insecure: bool,
    directory: &Path,
    ctx: &Context,
) -> anyhow::Result<PathBuf> {
    let (repository, last) = url
        .rsplit_once('/')
        .filter(|(start, _)| start.contains("://"))
        .context("the URL must end with the chart's name")?;
    let (name, version) = last
        .split_once(':')
        .filter(|_| !last.contains('@'))
        .unwrap_or((last, ""));
    let mut command = helm.command();
    command
        .arg("pull")
        .arg("--destination")
        .arg(directory)
        .arg(format!("--version={version}"));
    if url.starts_with("oci://") {
        command
            .args(insecure.then_some("--plain-http"))
            .arg(format!("{repository}/{name}"));
    } else if last.ends_with(".tgz") {
        command.arg(url);
    } else {
        command.args(["--repo", repository, "--", name]);
    }
    ctx.note(format_args!("Fetching the chart {last}"));
    capture(&mut command).await?;
    Ok(fs::read_dir(directory)?
        .next()
        .context("Helm wrote no package")??
        .path())
}
