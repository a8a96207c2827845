//! [`Repository`]: the tracked files of a Git working tree.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context as _, ensure};
use serde_json::Value;
use skep_api::yaml::{self, Dialect};
use skep_deploy_render::files::{KUSTOMIZATIONS, read_text, split_documents};
use skep_sys::child::{self, Capture};
use tokio::process::Command;

use crate::json;

/// A Git working tree. Paths are relative to its root.
#[derive(Debug, Default)]
pub struct Repository {
    pub(crate) root: PathBuf,
    /// The URL of the remote `origin`, without a login.
    pub(crate) origin: Option<String>,
    pub(crate) directories: BTreeSet<String>,
    files: Vec<String>,
    /// The YAML files, except links.
    pub(crate) texts: BTreeMap<String, String>,
}

impl Repository {
    /// Reads the repository that has this file or directory.
    ///
    /// # Errors
    /// If it lies in none.
    pub async fn open(path: &Path) -> anyhow::Result<Self> {
        let path = path
            .canonicalize()
            .with_context(|| format!("cannot read {}", path.display()))?;
        let directory = path.parent().filter(|_| path.is_file()).unwrap_or(&path);
        let root = Path::new(git(directory, "rev-parse --show-toplevel").await?.trim_end()).canonicalize()?;
        let origin = git(&root, "config remote.origin.url").await.ok();
        let mut repository = Self {
            origin: origin.map(|url| without_login(url.trim())),
            root,
            ..Self::default()
        };
        for file in git(&repository.root, "ls-files -z").await?.split_terminator('\0') {
            repository
                .directories
                .extend(file.match_indices('/').map(|(at, _)| file[..at].to_owned()));
            repository.files.push(file.to_owned());
            let path = repository.root.join(file);
            if (file.ends_with(".yaml") || file.ends_with(".yml") || is_kustomization(file))
                && !path.is_symlink()
                && let Ok(text) = read_text(&path)
            {
                repository.texts.insert(file.to_owned(), text);
            }
        }
        Ok(repository)
    }

    /// The path of a file or directory from the root.
    ///
    /// # Errors
    /// If it is missing, or lies outside.
    pub fn relative(&self, path: &Path) -> anyhow::Result<String> {
        let shown = path.display();
        let absolute = path
            .canonicalize()
            .with_context(|| format!("cannot read {shown}"))?;
        let relative = absolute
            .strip_prefix(&self.root)
            .ok()
            .filter(|_| self.root.is_absolute());
        Ok(relative
            .with_context(|| format!("{shown} lies in another repository"))?
            .to_string_lossy()
            .into_owned())
    }

    pub(crate) async fn is_clean(&self) -> anyhow::Result<bool> {
        Ok(git(&self.root, "status --porcelain").await?.is_empty())
    }

    /// The paths of the files, by their names from `directory`.
    pub(crate) fn files_below(&self, directory: &str) -> BTreeMap<&str, &str> {
        let prefix = format!("{directory}/");
        let prefix = prefix.trim_start_matches('/');
        self.files
            .iter()
            .filter_map(|file| Some((file.strip_prefix(prefix)?, file.as_str())))
            .collect()
    }

    /// Those that can be parsed.
    pub(crate) fn documents(&self, file: &str) -> Vec<Value> {
        let parts = split_documents(self.texts.get(file).map_or("", String::as_str));
        parts.into_iter().filter_map(parse).flatten().collect()
    }

    /// The kustomization of a directory.
    pub(crate) fn kustomization(&self, directory: &str) -> Option<Value> {
        KUSTOMIZATIONS
            .iter()
            .find_map(|name| self.documents(&json::join(directory, name).ok()?).pop())
    }
}

pub(crate) fn parse(text: &str) -> Option<Vec<Value>> {
    yaml::manifests_as(text, Dialect::Kustomize).ok()
}

pub(crate) fn is_kustomization(file: &str) -> bool {
    KUSTOMIZATIONS.contains(&json::split(file).1)
}

/// True for two spellings of one repository, as over SSH and HTTPS.
pub(crate) fn is_same(a: &str, b: &str) -> bool {
    let [a, b] = [a, b].map(|url| {
        let rest = url
            .rsplit_once('@')
            .or(url.split_once("://"))
            .map_or(url, |(_, rest)| rest);
        rest.trim_end_matches('/')
            .trim_end_matches(".git")
            .replace(':', "/")
            .to_lowercase()
    });
    a == b
}

fn without_login(url: &str) -> String {
    match (url.split_once("://"), url.rsplit_once('@')) {
        (Some((scheme @ ("http" | "https"), _)), Some((_, rest))) => format!("{scheme}://{rest}"),
        _ => url.to_owned(),
    }
}

async fn git(directory: &Path, arguments: &str) -> anyhow::Result<String> {
    let options = child::Options {
        timeout: Some(Duration::from_secs(120)),
        stdout: Capture::AtMost(64 << 20),
        stderr: Capture::Tail(1000),
        ..child::Options::default()
    };
    let mut command = Command::new("git");
    command.args(arguments.split(' ')).current_dir(directory);
    let output = child::run(&mut command, options)
        .await
        .context("cannot run git")?;
    ensure!(
        output.status.success(),
        "git: {}",
        String::from_utf8_lossy(&output.stderr).trim()
    );
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
