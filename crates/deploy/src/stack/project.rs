//! Loads a Compose project, and reports its diagnostics.

use std::{
    collections::BTreeSet,
    env,
    fs::{self, File},
    io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use anyhow::Context as _;
use skep_api::stack::object_name;
use skep_deploy_compose::{Entry, Files, Input, Options, Outline, Project, Report, Source, Stack, Variables};

pub use super::project_files::{DEFAULT_FILES, Diagnostics};
use super::project_files::{
    OVERRIDE_FILES, absolute, default_files, paths, preferred, read_bounded, sources,
};

/// How the Compose files of a user are read.
pub struct Loader<'a> {
    /// Files of variables; by default `.env` beside the first Compose file.
    pub env_files: &'a [PathBuf],
    /// The enabled profiles.
    pub profiles: &'a [String],
    /// The start of relative paths; by default the directory of the first Compose file.
    pub directory: Option<&'a Path>,
    /// Also for the later steps of the project.
    pub diagnostics: Diagnostics,
}

/// A project with its directory.
pub struct Loaded {
    /// The merged files.
    pub project: Project,
    input: Input,
    directory: Directory,
    diagnostics: Diagnostics,
}

/// The start of relative paths, and for files that are not trusted the canonical directory that they have to be in.
struct Directory(PathBuf, Option<PathBuf>);

/// The files of a project, read once: standard input cannot be read again.
pub struct Unloaded {
    input: Input,
    /// The process' own variables. Those of `input` may include the `.env` that has named the files.
    environment: Variables,
    directory: Directory,
    diagnostics: Diagnostics,
}

impl Loader<'_> {
    /// Reads these files, or else the default ones. A `name` overrides the project's own.
    ///
    /// # Errors
    /// If a file cannot be read.
    pub fn read(&self, files: &[PathBuf], name: Option<&str>) -> anyhow::Result<Unloaded> {
        let given = self.directory;
        let diagnostics = self.diagnostics;
        let mut variables: Variables = env::vars_os()
            .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()))
            .collect();
        let env_files = match variables.get("COMPOSE_ENV_FILES") {
            Some(list) if self.env_files.is_empty() => sources(&paths(list, ","))?,
            _ => sources(self.env_files)?,
        };
        let environment = variables.clone();
        let mut files = files.to_vec();
        if files.is_empty() {
            // The variables here may name the files, and win over those beside them.
            let start = given.unwrap_or(Path::new(""));
            variables = variables_in(start, &variables, &env_files, diagnostics)?;
            files = default_files(start, &variables, diagnostics)?;
        }
        let first = files.iter().find(|path| *path != Path::new("-"));
        let directory = given.or(first.and_then(|path| path.parent()));
        let directory = Directory(Path::new(".").join(directory.unwrap_or(Path::new(""))), None);
        let input = Input {
            name: name.map(str::to_owned),
            directory: absolute(&directory.0)?.to_string_lossy().into_owned(),
            sources: sources(&files)?,
            env_files,
            variables,
            profiles: self.profiles.to_vec(),
        };
        Ok(Unloaded {
            input,
            environment,
            directory,
            diagnostics,
        })
    }
}

/// Loads a project of which no file may be outside `root`, without the variables of the environment. `path` is a file, or the directory of
/// the default ones.
///
/// # Errors
/// If a file cannot be read or is invalid.
pub fn load_confined(
    path: &Path,
    root: &Path,
    name: &str,
    site_variables: &str,
    diagnostics: Diagnostics,
) -> anyhow::Result<Loaded> {
    let (dir, files) = match path.parent().filter(|_| path.is_file()) {
        Some(dir) => (dir, vec![path.to_owned()]),
        None => (
            path,
            Vec::from_iter(
                [DEFAULT_FILES, OVERRIDE_FILES]
                    .into_iter()
                    .filter_map(|names| preferred(path, names, diagnostics)),
            ),
        ),
    };
    let input = Input {
        name: Some(name.to_owned()),
        directory: Path::new("/").join(dir).to_string_lossy().into_owned(),
        sources: sources(&files)?,
        env_files: Vec::new(),
        variables: Variables::new(),
        profiles: Vec::new(),
    };
    let directory = Directory(Path::new(".").join(dir), Some(root.canonicalize()?));
    Unloaded {
        input,
        environment: Variables::new(),
        directory,
        diagnostics,
    }
    .load(site_variables)
}

impl Unloaded {
    /// The stack's name as far as it is known without the site's variables, for want of which the files may not load.
    pub fn name(&self) -> String {
        let project = skep_deploy_compose::load(&self.input, &self.directory, &mut Report::default());
        let stated = self.input.sources.iter().rev().find_map(|source| {
            let document = skep_api::yaml::documents(&skep_api::yaml::decode(&source.content).ok()?)
                .ok()?
                .pop()?;
            Some(document["name"].as_str()?.to_owned())
        });
        let chosen = project.as_ref().map_or(
            self.input.name.as_deref().or(stated.as_deref()),
            Project::chosen_name,
        );
        self.directory.stack_name(chosen)
    }

    /// Overrides the project's name.
    pub fn rename(&mut self, name: &str) {
        self.input.name = Some(name.to_owned());
    }

    /// All services, whatever their profiles; `None` if the files have errors, which are not reported.
    pub fn outline(&self, site_variables: &str) -> Option<Outline> {
        let input = self.input_with(site_variables, |_| {}).ok()?;
        Outline::of(&input, &self.directory, &mut Report::default())
    }

    /// The site's variables are over those of the project's files, and below those of the environment.
    pub fn load(self, site_variables: &str) -> anyhow::Result<Loaded> {
        self.load_only(site_variables, None)
    }

    /// As [`Self::load`]. With `only`, exactly these services are enabled.
    pub fn load_only(self, site_variables: &str, only: Option<&BTreeSet<String>>) -> anyhow::Result<Loaded> {
        let input = self.input_with(site_variables, self.diagnostics)?;
        let Self {
            directory,
            diagnostics,
            ..
        } = self;
        let project = reported(diagnostics, |report| {
            skep_deploy_compose::load_only(&input, only, &directory, report)
        })?;
        Ok(Loaded {
            project,
            input,
            directory,
            diagnostics,
        })
    }

    fn input_with(&self, site_variables: &str, diagnostics: Diagnostics) -> anyhow::Result<Input> {
        let mut input = self.input.clone();
        if !site_variables.is_empty() {
            let name = "the site's variables".to_owned();
            let content = site_variables.into();
            let site = [Source { name, content }];
            let own = variables_in(&self.directory.0, &Variables::new(), &site, |_| {}).unwrap_or_default();
            input
                .variables
                .retain(|name, _| self.environment.contains_key(name) || !own.contains_key(name));
            input.variables = variables_in(&self.directory.0, &input.variables, &site, diagnostics)?;
        }
        Ok(input)
    }
}

impl Directory {
    fn stack_name(&self, chosen: Option<&str>) -> String {
        let directory = self.0.canonicalize().unwrap_or_default();
        object_name(chosen.unwrap_or(&directory.file_name().unwrap_or_default().to_string_lossy()))
    }
}

impl Loaded {
    /// All that the project was loaded from.
    pub(super) fn inputs(&self) -> (&Input, &dyn Files) {
        (&self.input, &self.directory)
    }

    /// The name in the files, or else that of their directory.
    pub fn default_name(&self) -> String {
        self.directory.stack_name(self.project.chosen_name())
    }

    /// Converts the project, if it can, and reports nothing.
    pub fn convert_silently(&self, options: &Options) -> Option<Stack> {
        skep_deploy_compose::convert(&self.project, options, &self.directory, &mut Report::default())
    }

    /// Checks that the project's names refer to something.
    pub fn check(&self) -> anyhow::Result<()> {
        reported(self.diagnostics, |report| {
            self.project.check(report);
            (!report.failed()).then_some(())
        })
    }

    /// Converts the project.
    ///
    /// # Errors
    /// If a part of it cannot be honoured.
    pub fn convert(&self, options: &Options) -> anyhow::Result<Stack> {
        reported(self.diagnostics, |report| {
            skep_deploy_compose::convert(&self.project, options, &self.directory, report)
        })
    }
}

fn reported<T>(diagnostics: Diagnostics, step: impl FnOnce(&mut Report) -> Option<T>) -> anyhow::Result<T> {
    let mut report = Report::default();
    let result = step(&mut report);
    diagnostics(&report.to_string());
    result.context("the Compose file has errors")
}

fn variables_in(
    directory: &Path,
    environment: &Variables,
    env_files: &[Source],
    diagnostics: Diagnostics,
) -> anyhow::Result<Variables> {
    // Warnings are reported when the project is loaded.
    let files = Directory(directory.to_owned(), None);
    let mut report = Report::default();
    let variables = skep_deploy_compose::variables(environment, env_files, &files, &mut report);
    variables.filter(|_| !report.failed()).with_context(|| {
        diagnostics(&report.to_string());
        "the file of variables has errors"
    })
}

impl Files for Directory {
    fn read(&self, path: &str) -> Result<Option<Entry>, String> {
        let whole = self.0.join(path);
        if let Some(root) = &self.1 {
            // By the nearest path that exists, so that the answer does not tell which files the server has.
            let real = whole.ancestors().find_map(|path| path.canonicalize().ok());
            if !real.is_some_and(|real| real.starts_with(root)) {
                return Err("it lies outside the source".to_owned());
            }
        }
        match entry(&whole) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            result => result.map(Some).map_err(|error| error.to_string()),
        }
    }
}

fn entry(path: &Path) -> io::Result<Entry> {
    let metadata = fs::metadata(path)?;
    if metadata.is_dir() {
        let names = fs::read_dir(path)?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
        return names.collect::<io::Result<_>>().map(Entry::Directory);
    }
    if !metadata.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    Ok(Entry::File {
        content: read_bounded(File::open(path)?)?,
        mode: metadata.mode() & 0o777,
        owner: metadata.uid(),
    })
}
