//! The content of a release as texts that a person can edit. Pure.

use anyhow::{Context as _, bail};
use serde::Serialize;
use serde_json::{Value, json};
use skep_api::yaml;

use super::{
    content::{Content, check_patches},
    project::StoredProject,
};

const VARIABLES: &str = "Variables of this site";
const ENVIRONMENT: &str = "Variables of the shell";
const MANIFESTS: &str = "Manifests";
const PATCHES: &str = "Patches of this site";

/// A file, or values of the site.
#[derive(Clone, Debug, Serialize)]
pub struct Text {
    /// A path, or a title.
    pub name: String,
    /// Help shown above the editor; empty for a file.
    pub hint: &'static str,
    /// Decoded.
    pub text: String,
}

impl Text {
    fn new(name: impl Into<String>, hint: &'static str, text: String) -> Self {
        Self {
            name: name.into(),
            hint,
            text,
        }
    }
}

impl Content {
    /// The main file comes first. The manifests of a bundle are its maker's: a site patches them.
    pub(super) fn texts(&self, is_bundle: bool) -> Vec<Text> {
        if let Some(project) = &self.project {
            return project_texts(project, &self.variables);
        }
        let mut texts = Vec::new();
        if !is_bundle {
            texts.push(Text::new(
                MANIFESTS,
                "The objects of the release. Comments are not kept.",
                stream(&self.manifests),
            ));
        }
        for (release, index) in self.values_files() {
            let text = self.values.get(&release).and_then(|files| files.get(index));
            let hint = "YAML that overrides the values of the chart.";
            texts.push(Text::new(
                values_name(&release, index),
                hint,
                text.cloned().unwrap_or_default(),
            ));
        }
        if !self.manifests.is_empty() {
            let hint = "Partial objects with kind and metadata.name, which are merged into the manifests of this and later releases.";
            texts.push(Text::new(PATCHES, hint, stream(&self.patches)));
        }
        texts
    }

    /// Replaces one of [`Self::texts`].
    pub(super) fn set_text(&mut self, name: &str, text: &str) -> anyhow::Result<()> {
        match (&mut self.project, name) {
            (Some(_), VARIABLES) => text.clone_into(&mut self.variables),
            (Some(project), ENVIRONMENT) => {
                let map = yaml::documents(text)?.pop().unwrap_or_else(|| json!({}));
                project.environment =
                    serde_json::from_value(map).context("write NAME: \"value\" on each line")?;
            }
            (Some(project), path) => project.write(path, text.as_bytes()),
            (None, MANIFESTS) => self.manifests = yaml::manifests(text)?,
            (None, PATCHES) => self.patches = check_patches(name, yaml::manifests(text)?)?,
            (None, _) => self.set_values(name, text)?,
        }
        Ok(())
    }

    fn set_values(&mut self, name: &str, text: &str) -> anyhow::Result<()> {
        let mut all = self.values_files().into_iter();
        let Some((release, index)) = all.find(|(release, index)| values_name(release, *index) == name) else {
            bail!("the release has no such chart");
        };
        let files = self.values.entry(release).or_default();
        files.resize(files.len().max(index + 1), String::new());
        text.clone_into(&mut files[index]);
        Ok(())
    }

    /// The Helm release and the index of each of the site's values files; at least one for each chart.
    fn values_files(&self) -> Vec<(String, usize)> {
        let count = |release: &str| self.values.get(release).map_or(0, Vec::len).max(1);
        let releases = self.charts.iter().map(|chart| &chart.release);
        releases
            .flat_map(|release| (0..count(release)).map(move |index| (release.clone(), index)))
            .collect()
    }
}

fn project_texts(project: &StoredProject, variables: &str) -> Vec<Text> {
    let side_files = project
        .files
        .keys()
        .filter(|path| !project.compose_files.contains(path));
    let text_file = |path: &String| {
        let content = project.files.get(path)?.content().ok()?;
        let text = yaml::decode(&content).ok().filter(|text| !text.contains('\0'))?;
        Some(Text::new(path, "", text.into_owned()))
    };
    let mut texts = Vec::from_iter(
        project
            .compose_files
            .iter()
            .chain(side_files)
            .filter_map(text_file),
    );
    let hint =
        "NAME=value on each line. They override .env, and later deployments from a directory keep them.";
    texts.push(Text::new(VARIABLES, hint, variables.to_owned()));
    if !project.environment.is_empty() {
        let hint = "As YAML. They were set where the stack was deployed, and override all others.";
        texts.push(Text::new(
            ENVIRONMENT,
            hint,
            yaml::to_string(&json!(project.environment)),
        ));
    }
    texts
}

fn values_name(release: &str, index: usize) -> String {
    match index {
        0 => format!("Values of {release}"),
        _ => format!("Values of {release} ({})", index + 1),
    }
}

fn stream(documents: &[Value]) -> String {
    Vec::from_iter(documents.iter().map(yaml::to_string)).join("---\n")
}
