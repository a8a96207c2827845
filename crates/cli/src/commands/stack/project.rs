//! The flags that say how the files of a Compose project are read.

use std::path::PathBuf;

use clap::Args;
use skep_deploy::stack::project::{Diagnostics, Loaded, Loader, Unloaded};

/// How Compose files are read; to be flattened into a command's arguments.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct ProjectArgs {
    /// File of variables; repeatable [default: .env beside the first Compose file]
    #[arg(long, value_name = "FILE")]
    pub(crate) env_file: Vec<PathBuf>,
    /// Enable the services of a profile; repeatable
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    pub(crate) profile: Vec<String>,
    /// Directory of relative paths [default: that of the first Compose file]
    #[arg(long, value_name = "DIRECTORY")]
    pub(super) project_directory: Option<PathBuf>,
}

impl ProjectArgs {
    /// The first of these flags that the user has given.
    pub(crate) fn first_given(&self) -> Option<&'static str> {
        let flags = [
            ("--env-file", !self.env_file.is_empty()),
            ("--profile", !self.profile.is_empty()),
            ("--project-directory", self.project_directory.is_some()),
        ];
        flags
            .into_iter()
            .find_map(|(flag, is_given)| is_given.then_some(flag))
    }

    /// Loads these files, or else the default ones. A `name` overrides the project's own.
    ///
    /// # Errors
    /// If a file cannot be read or is invalid.
    pub(crate) fn load(&self, files: &[PathBuf], name: Option<&str>) -> anyhow::Result<Loaded> {
        self.read(files, name, |text| eprint!("{text}"))?.load("")
    }

    pub(super) fn read(
        &self,
        files: &[PathBuf],
        name: Option<&str>,
        diagnostics: Diagnostics,
    ) -> anyhow::Result<Unloaded> {
        let loader = Loader {
            env_files: &self.env_file,
            profiles: &self.profile,
            directory: self.project_directory.as_deref(),
            diagnostics,
        };
        loader.read(files, name)
    }
}
