//! Finds and reads the files of a Compose project.

use std::{
    env,
    fs::File,
    io::{self, Read},
    path::{Component, Path, PathBuf},
};

use anyhow::{Context as _, bail, ensure};
use skep_deploy_compose::{FILE_BYTES_MAX, Source, Variables};
pub use skep_deploy_render::COMPOSE_FILES as DEFAULT_FILES;

/// In their order of preference, whichever default file there is.
pub(super) const OVERRIDE_FILES: [&str; 4] = [
    "compose.override.yml",
    "compose.override.yaml",
    "docker-compose.override.yml",
    "docker-compose.override.yaml",
];

/// Receives the warnings and errors about a project's files, as whole lines. A project is loaded without a cluster's context.
pub type Diagnostics = fn(&str);

/// A path without `.` and `..`. Symbolic links stay, also those by which the shell has reached the working directory.
pub(super) fn absolute(path: &Path) -> anyhow::Result<PathBuf> {
    let real = env::current_dir().context("cannot find the working directory")?;
    let shown = env::var_os("PWD").map(PathBuf::from);
    let shown = shown.filter(|shown| shown.is_absolute() && shown.canonicalize().is_ok_and(|it| it == real));
    let mut whole = PathBuf::new();
    for part in shown.unwrap_or(real).join(path).components() {
        match part {
            Component::ParentDir => drop(whole.pop()),
            part => whole.push(part),
        }
    }
    Ok(whole)
}

/// The files in `COMPOSE_FILE`, or else the default file and its override file in the nearest directory from `start` upwards.
pub(super) fn default_files(
    start: &Path,
    variables: &Variables,
    diagnostics: Diagnostics,
) -> anyhow::Result<Vec<PathBuf>> {
    let filled = |name| {
        variables
            .get(name)
            .map(String::as_str)
            .filter(|text| !text.is_empty())
    };
    if let Some(list) = filled("COMPOSE_FILE") {
        let files = paths(list, filled("COMPOSE_PATH_SEPARATOR").unwrap_or(":"));
        ensure!(
            !files.is_empty(),
            "COMPOSE_FILE names no file: correct it, or unset it"
        );
        return Ok(files);
    }
    let whole = absolute(start)?;
    for directory in [start].into_iter().chain(whole.ancestors().skip(1)) {
        if let Some(first) = preferred(directory, DEFAULT_FILES, diagnostics) {
            return Ok([first]
                .into_iter()
                .chain(preferred(directory, OVERRIDE_FILES, diagnostics))
                .collect());
        }
    }
    bail!(
        "there is no compose.yaml or docker-compose.yml here or in a parent directory: name the file with -c"
    )
}

pub(super) fn preferred(directory: &Path, names: [&str; 4], diagnostics: Diagnostics) -> Option<PathBuf> {
    let paths = names.into_iter().map(|name| directory.join(name));
    let mut existing = paths.filter(|path| path.exists());
    let first = existing.next()?;
    for other in existing {
        let other = other.display();
        let first = first.display();
        diagnostics(&format!(
            "{other}: warning: not read, as there is {first} too: remove one of them\n"
        ));
    }
    Some(first)
}

pub(super) fn paths(list: &str, separator: &str) -> Vec<PathBuf> {
    let names = list.split(separator).filter(|name| !name.is_empty());
    names.map(PathBuf::from).collect()
}

pub(super) fn sources(paths: &[PathBuf]) -> anyhow::Result<Vec<Source>> {
    let source = |path: &PathBuf| {
        let (name, content) = match path.to_str() {
            Some("-") => ("standard input".to_owned(), read_bounded(io::stdin())),
            _ => (
                path.display().to_string(),
                File::open(path).and_then(read_bounded),
            ),
        };
        let content = content.with_context(|| format!("cannot read {name}"))?;
        Ok(Source { name, content })
    };
    paths.iter().map(source).collect()
}

pub(super) fn read_bounded(reader: impl Read) -> io::Result<Vec<u8>> {
    let mut content = Vec::new();
    reader.take(FILE_BYTES_MAX as u64 + 1).read_to_end(&mut content)?;
    Ok(content)
}
