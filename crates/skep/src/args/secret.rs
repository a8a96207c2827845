//! The daemons' flags that open files and programs of the machine to SecretSources.

use std::path::{Component, PathBuf};

use clap::Args;
use skep_server_secrets::LocalSources;

const HEADING: &str = "Secrets";

#[derive(Args, Clone, Debug)]
pub(crate) struct SecretSourceArgs {
    /// A directory that SecretSources may read, with its subdirectories; may be repeated
    #[arg(long, value_name = "DIR", value_parser = absolute, help_heading = HEADING)]
    secret_directory: Vec<PathBuf>,
    /// A program that SecretSources may run, as this server's user; may be repeated
    #[arg(long, value_name = "FILE", value_parser = absolute, help_heading = HEADING)]
    secret_program: Vec<PathBuf>,
}

impl SecretSourceArgs {
    pub(crate) fn sources(&self) -> LocalSources {
        LocalSources {
            directories: self.secret_directory.clone(),
            programs: self.secret_program.clone(),
        }
    }
}

/// The path need not exist: a server starts also while a source's disk is not mounted.
pub(crate) fn absolute(text: &str) -> Result<PathBuf, &'static str> {
    let path = PathBuf::from(text);
    let is_plain = path.is_absolute() && path.components().all(|part| part != Component::ParentDir);
    is_plain
        .then_some(path)
        .ok_or("must be an absolute path without `..`")
}
