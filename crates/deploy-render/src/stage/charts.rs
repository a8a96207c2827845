//! Stages the charts of `helmCharts`, so that kustomize and Helm find them unpacked and fetch nothing.

use std::{
    fs,
    io::Read as _,
    path::{Component, Path},
};

use anyhow::{Context as _, ensure};
use flate2::read::GzDecoder;
use serde_json::Value;
use skep_api::ChartSource;

use super::{Place, Stage, references};
use crate::{files, program};

/// The `chartHome` of every staged kustomization.
pub(super) const HOME: &str = ".skep-charts";

/// Of a file's path in the stage: links and packages can nest without end.
const DEPTH_MAX: usize = 64;

const FIELDS: &str = "additionalValuesFiles apiVersion apiVersions configHome debug devel includeCRDs kind kubeVersion metadata \
    name nameTemplate namespace releaseName repo skipHooks skipTests valuesFile valuesInline valuesMerge version";

impl Stage<'_> {
    /// Turns the settings into those of a chart in [`HOME`]. As in kustomize, a copy in the source's `home` wins.
    pub(super) async fn chart(
        &mut self,
        place: &Place,
        settings: &mut Value,
        home: Option<&str>,
    ) -> anyhow::Result<()> {
        let mut fields = references::normalize(settings.take(), FIELDS)?;
        let is_devel = fields.remove("devel") == Some(Value::Bool(true));
        // The first would give Helm plugins, and the second prints the values.
        fields.retain(|name, _| name != "configHome" && name != "debug");
        let [name, version, repository] =
            ["name", "version", "repo"].map(|field| match fields.remove(field) {
                Some(Value::String(text)) => text,
                other => other.map_or_default(|number| number.to_string()),
            });
        ensure!(!name.is_empty(), "name: is missing");
        ensure!(
            !fields
                .get("releaseName")
                .is_some_and(|name| files::text(name).starts_with('-')),
            "releaseName: must start with a letter or a digit"
        );
        let home = home.unwrap_or("charts");
        let local = if version.is_empty() || repository.is_empty() {
            format!("{home}/{name}")
        } else {
            format!("{home}/{name}-{version}/{name}")
        };
        let staged = format!("chart-{}", self.next_number());
        let target = place.copy().join(HOME).join(&staged);
        match place.resolve(&local) {
            Err(_) if !repository.is_empty() => {
                let chart = ChartSource {
                    repository: repository.trim_end_matches('/').to_owned(),
                    name,
                    version: if is_devel && version.is_empty() {
                        ">0.0.0-0".to_owned()
                    } else {
                        version
                    },
                    ..ChartSource::default()
                };
                let package = self.remote.chart(&chart).await?;
                self.unpack(&package, &target)
                    .context("cannot unpack the chart")?;
            }
            path => self.copy_chart(&place.at(path?), &target)?,
        }
        self.helm = Some(program::find("helm").context("charts need Helm: put `helm` on PATH")?);
        fields.insert("name".to_owned(), staged.into());
        fields
            .entry("kubeVersion")
            .or_insert_with(|| skep_api::kubernetes::version().into());
        *settings = fields.into();
        Ok(())
    }

    fn copy_chart(&mut self, from: &Place, target: &Path) -> anyhow::Result<()> {
        check_depth(target)?;
        if !from.path.is_dir() {
            return self.chart_file(target, &files::read(&from.path)?);
        }
        self.charge(0)?;
        for entry in fs::read_dir(&from.path)? {
            let name = entry?.file_name();
            self.copy_chart(
                &from.at(from.resolve(&name.to_string_lossy())?),
                &target.join(name),
            )?;
        }
        Ok(())
    }

    /// Without the package's top directory.
    fn unpack(&mut self, package: &[u8], target: &Path) -> anyhow::Result<()> {
        check_depth(target)?;
        let mut archive = tar::Archive::new(GzDecoder::new(package));
        for entry in archive.entries()? {
            let mut entry = entry?;
            self.charge(usize::try_from(entry.size())?)?;
            if !entry.header().entry_type().is_file() {
                continue;
            }
            let mut path = target.to_owned();
            for part in entry.path()?.components().skip(1) {
                ensure!(
                    matches!(part, Component::Normal(_)),
                    "a file lies outside the chart"
                );
                path.push(part);
            }
            let mut content = Vec::new();
            entry.read_to_end(&mut content)?;
            self.chart_file(&path, &content)?;
        }
        Ok(())
    }

    /// Leaves out a schema for which Helm would read a URL or a file, also in a packed subchart.
    fn chart_file(&mut self, path: &Path, content: &[u8]) -> anyhow::Result<()> {
        if files::has_extension(path, &["tgz"])
            && path.parent().is_some_and(|parent| parent.ends_with("charts"))
        {
            return self.unpack(content, &path.with_extension("unpacked"));
        }
        if path.ends_with("values.schema.json")
            && !serde_json::from_slice(content).is_ok_and(|schema| is_self_contained(&schema))
        {
            return Ok(());
        }
        self.write(path, content)
    }
}

fn check_depth(path: &Path) -> anyhow::Result<()> {
    ensure!(
        path.iter().count() <= DEPTH_MAX,
        "the chart's files are nested more than {DEPTH_MAX} deep"
    );
    Ok(())
}

fn is_self_contained(schema: &Value) -> bool {
    match schema {
        Value::Object(fields) => fields
            .iter()
            .all(|(key, field)| match (key.as_str(), field.as_str()) {
                ("$ref" | "$dynamicRef" | "$recursiveRef", Some(target)) => target.starts_with('#'),
                ("$schema", Some(draft)) => {
                    draft.split('/').nth(2) == Some("json-schema.org") && draft.starts_with("http")
                }
                _ => is_self_contained(field),
            }),
        Value::Array(items) => items.iter().all(is_self_contained),
        _ => true,
    }
}
