//! Adds the dependencies that a chart's directory lacks, as `helm dependency build` does. Helm itself would pass by the rule on
//! allowed sources, and read outside the tree.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, bail, ensure};
use serde_json::Value;
use skep_api::{ChartSource, VersionRange, yaml};
use skep_client::text::read_text;
use skep_deploy::chart::{
    helm::Helm,
    packaged::{metadata, package},
};
use skep_deploy_bundle::ChartPackage;
use skep_deploy_render::Remote;

use crate::source::{Budget, Fetcher};

/// Of `file://` dependencies; it ends a cycle.
const DEPTH_MAX: usize = 10;

pub(super) struct Dependencies<'a> {
    pub fetcher: &'a Fetcher<'a>,
    pub helm: &'a Helm,
    /// Of the tree, without links.
    pub root: &'a Path,
    pub scratch: &'a Path,
}

impl Dependencies<'_> {
    /// The chart's directory if it is complete, or else a completed copy.
    pub(super) async fn complete(&self, chart: &Path, depth: usize) -> anyhow::Result<PathBuf> {
        let chart = chart.canonicalize()?;
        let mut packages = BTreeMap::new();
        for dependency in self.missing(&chart).await? {
            let package = self.fetch(&chart, &dependency, depth).await;
            let name = dependency.name;
            let package = package.with_context(|| format!("the dependency {name}"))?;
            let digest = ChartPackage::read(&package)?.digest;
            ensure!(
                packages
                    .insert(name.clone(), (digest, package))
                    .is_none_or(|(other, _)| other == digest),
                "the chart depends on two versions of {name}, and Helm packages only one: give all its aliases the same version"
            );
        }
        if packages.is_empty() {
            return Ok(chart);
        }
        let copy = tempfile::tempdir_in(self.scratch)?.keep();
        copy_directory(&chart, &copy, &mut Budget::default())?;
        fs::create_dir_all(copy.join("charts"))?;
        for (digest, package) in packages.into_values() {
            fs::write(copy.join(format!("charts/{}.tgz", digest.hex())), package)?;
        }
        Ok(copy)
    }

    /// A dependency without a repository has to be there, and Helm says so.
    async fn missing(&self, chart: &Path) -> anyhow::Result<Vec<ChartSource>> {
        let mut wanted = listed(&metadata(chart, self.helm).await?);
        wanted.retain(|dependency| !dependency.repository.is_empty());
        if wanted.is_empty() {
            return Ok(wanted);
        }
        let mut present = BTreeSet::new();
        for entry in fs::read_dir(chart.join("charts")).into_iter().flatten() {
            if let Ok(subchart) = metadata(&entry?.path(), self.helm).await {
                present.extend(subchart["name"].as_str().map(str::to_owned));
            }
        }
        wanted.retain(|dependency| !present.contains(&dependency.name));
        Ok(wanted)
    }

    async fn fetch(&self, chart: &Path, dependency: &ChartSource, depth: usize) -> anyhow::Result<Vec<u8>> {
        let repository = &dependency.repository;
        match repository.split_once("://") {
            Some(("http" | "https" | "oci", _)) => self.fetcher.chart(&locked(chart, dependency)?).await,
            Some(("file", path)) => {
                let path = chart
                    .join(path)
                    .canonicalize()
                    .ok()
                    .filter(|path| path.starts_with(self.root));
                let path = path.with_context(|| format!("{repository} is no directory of the source"))?;
                ensure!(
                    depth < DEPTH_MAX,
                    "it is part of a cycle, or more than {DEPTH_MAX} levels deep"
                );
                let own = metadata(&path, self.helm).await?;
                let version = own["version"].as_str().unwrap_or_default();
                ensure!(
                    fits(dependency, version),
                    "{repository} has the version {version}, not {}",
                    dependency.version
                );
                package(&Box::pin(self.complete(&path, depth + 1)).await?, self.helm).await
            }
            _ => bail!(
                "its repository must be a URL with https://, http://, oci:// or file://, not {repository}"
            ),
        }
    }
}

/// The dependencies in `Chart.yaml` or `Chart.lock`.
fn listed(document: &Value) -> Vec<ChartSource> {
    let dependency = |entry: &Value| {
        let text = |field: &str| entry[field].as_str().unwrap_or_default().to_owned();
        ChartSource {
            repository: text("repository"),
            name: text("name"),
            version: text("version"),
            ..ChartSource::default()
        }
    };
    document["dependencies"]
        .as_array()
        .into_iter()
        .flatten()
        .map(dependency)
        .collect()
}

/// With the version in the chart's lock file, if there is one.
fn locked(chart: &Path, dependency: &ChartSource) -> anyhow::Result<ChartSource> {
    let Some(file) = ["Chart.lock", "requirements.lock"]
        .into_iter()
        .find(|file| chart.join(file).is_file())
    else {
        return Ok(dependency.clone());
    };
    let lock = yaml::chart_documents(&read_text(&chart.join(file))?).context(file)?;
    let entry = lock
        .iter()
        .flat_map(listed)
        .find(|entry| entry.name == dependency.name && fits(dependency, &entry.version));
    let entry = entry
        .with_context(|| format!("{file} has no version of it that fits: run `helm dependency update`"))?;
    Ok(ChartSource {
        version: entry.version,
        ..dependency.clone()
    })
}

fn fits(dependency: &ChartSource, version: &str) -> bool {
    let range = dependency.version.parse::<VersionRange>().ok();
    dependency.version == version
        || range
            .zip(VersionRange::version(version))
            .is_some_and(|(range, version)| range.contains(&version))
}

/// Follows links, as Helm does. They stay within the tree, and the kernel ends a cycle.
fn copy_directory(from: &Path, to: &Path, budget: &mut Budget) -> anyhow::Result<()> {
    for entry in fs::read_dir(from)? {
        let name = entry?.file_name();
        let [from, to] = [from, to].map(|directory| directory.join(&name));
        let found = from.metadata()?;
        budget.add(found.len())?;
        if found.is_dir() {
            fs::create_dir(&to)?;
            copy_directory(&from, &to, budget)?;
        } else {
            fs::copy(from, to)?;
        }
    }
    Ok(())
}
