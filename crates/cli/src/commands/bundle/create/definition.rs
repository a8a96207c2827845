//! A bundle's definition file: the flags of `skep bundle create` as YAML, with paths that start at the file's directory.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow, bail};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Map, Value};
use skep_client::text::{parse_one, read_text};
use skep_deploy::bundle::create::is_remote_chart;
use skep_deploy_bundle::{Tool, ToolFile};

use super::args::{ChartsArgs, CreateArgs, part_size};

/// The fields that were not taken yet.
struct Definition {
    fields: Map<String, Value>,
    known: Vec<&'static str>,
    directory: PathBuf,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Chart {
    release: String,
    namespace: Option<String>,
    /// A path or a URL.
    chart: String,
    #[serde(default)]
    values: Vec<PathBuf>,
    #[serde(default)]
    set: Vec<String>,
}

/// Adds a file's settings to the arguments. Its lists come first, and a single value only counts where no flag gives one.
pub(super) fn merge(path: &Path, args: &mut CreateArgs) -> anyhow::Result<()> {
    let shown = path.display().to_string();
    let Value::Object(fields) = parse_one(&shown, &read_text(path)?)? else {
        bail!("{shown} must be a mapping, with fields such as `manifests` and `charts`");
    };
    let mut definition = Definition {
        fields,
        known: Vec::new(),
        directory: std::path::absolute(path)?.with_file_name(""),
    };
    definition.merge_into(args).context(shown.clone())?;
    match definition.fields.keys().next() {
        Some(unknown) => bail!(
            "{shown}: `{unknown}` is no field of a definition: these are {}",
            definition.known.join(", ")
        ),
        None => Ok(()),
    }
}

impl Definition {
    fn merge_into(&mut self, args: &mut CreateArgs) -> anyhow::Result<()> {
        let split = self
            .take::<Option<Value>>("split")?
            .map(|size| part_size(size.to_string().trim_matches('"')));
        args.split = args
            .split
            .or(split.transpose().map_err(|problem| anyhow!("split: {problem}"))?);
        args.output = args.output.take().or(self.path("output")?);
        args.files.kustomize = args.files.kustomize.take().or(self.path("kustomize")?);
        let manifests = self
            .paths("manifests")?
            .into_iter()
            .map(|path| path.display().to_string());
        args.files.files.splice(..0, manifests);
        args.files.recursive |= self.take::<bool>("recursive")?;
        args.sources |= self.take::<bool>("sources")?;
        args.site_objects.splice(..0, self.paths("siteObjects")?);
        args.compose.splice(..0, self.paths("compose")?);
        args.project.env_file.splice(..0, self.paths("envFiles")?);
        args.project.profile.splice(..0, self.take::<Vec<_>>("profiles")?);
        for chart in self.take::<Vec<Chart>>("charts")?.into_iter().rev() {
            self.add_chart(&chart, &mut args.charts);
        }
        let images = &mut args.images;
        images.image.splice(..0, self.parsed("images", str::parse)?);
        images
            .exclude_image
            .splice(..0, self.parsed("excludeImages", str::parse)?);
        images.platform.splice(..0, self.parsed("platforms", str::parse)?);
        images.archive.splice(..0, self.paths("archives")?);
        images.pull |= self.take::<bool>("pull")?;
        images.insecure |= self.take::<bool>("insecure")?;
        args.program.splice(..0, self.tools("programs", Tool::Skep)?);
        args.helm.splice(..0, self.tools("helm", Tool::Helm)?);
        args.kustomize_program
            .splice(..0, self.tools("kustomizeProgram", Tool::Kustomize)?);
        args.sops.splice(..0, self.tools("sops", Tool::Sops)?);
        args.engine.splice(..0, self.tools("engine", Tool::Engine)?);
        args.crun.splice(..0, self.tools("crun", Tool::Crun)?);
        args.no_programs |= self.take::<bool>("noPrograms")?;
        Ok(())
    }

    fn add_chart(&self, chart: &Chart, args: &mut ChartsArgs) {
        let release = &chart.release;
        let namespace = String::from_iter(chart.namespace.iter().map(|name| format!("{name}/")));
        let location = match is_remote_chart(&chart.chart) {
            true => chart.chart.clone(),
            false => self.directory.join(&chart.chart).display().to_string(),
        };
        args.chart.insert(0, format!("{namespace}{release}={location}"));
        let values = chart
            .values
            .iter()
            .map(|file| format!("{release}:{}", self.directory.join(file).display()));
        args.values.splice(..0, values);
        args.set
            .splice(..0, chart.set.iter().map(|value| format!("{release}:{value}")));
    }

    /// A field that is missing or empty has its default.
    fn take<T: DeserializeOwned + Default>(&mut self, field: &'static str) -> anyhow::Result<T> {
        self.known.push(field);
        let value = self.fields.remove(field).filter(|value| !value.is_null());
        value
            .map_or_else(|| Ok(T::default()), serde_json::from_value)
            .context(field)
    }

    fn path(&mut self, field: &'static str) -> anyhow::Result<Option<PathBuf>> {
        Ok(self
            .take::<Option<PathBuf>>(field)?
            .map(|path| self.directory.join(path)))
    }

    fn paths(&mut self, field: &'static str) -> anyhow::Result<Vec<PathBuf>> {
        Ok(self
            .take::<Vec<PathBuf>>(field)?
            .iter()
            .map(|path| self.directory.join(path))
            .collect())
    }

    fn parsed<T, E: std::fmt::Display>(
        &mut self,
        field: &'static str,
        parse: impl Fn(&str) -> Result<T, E>,
    ) -> anyhow::Result<Vec<T>> {
        let texts = self.take::<Vec<String>>(field)?;
        let parsed = texts
            .iter()
            .enumerate()
            .map(|(index, text)| parse(text).map_err(|error| anyhow!("{field}[{index}]: {error}")));
        parsed.collect()
    }

    /// Each is `[ARCH=]FILE`.
    fn tools(&mut self, field: &'static str, tool: Tool) -> anyhow::Result<Vec<ToolFile>> {
        let directory = self.directory.clone();
        self.parsed(field, |text| {
            let (architecture, file) = text.split_at(
                text.find('=')
                    .filter(|at| !text[..*at].contains('/'))
                    .map_or(0, |at| at + 1),
            );
            tool.parse(&format!("{architecture}{}", directory.join(file).display()))
        })
    }
}
