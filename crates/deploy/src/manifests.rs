//! Reads manifests from files, directories, patterns and standard input.

use std::{
    collections::BTreeSet,
    fs,
    io::{self, Read},
    path::{Path, PathBuf},
};

use anyhow::{Context as _, anyhow, bail};
use serde_json::Value;
use skep_api::yaml;
use skep_client::text::{self, read_text};

const EXTENSIONS: [&str; 3] = ["json", "yaml", "yml"];

/// The origin and the documents of each file; `-` is standard input. An unreadable file goes to `on_error`, and is skipped.
pub fn read(
    files: &[String],
    recursive: bool,
    mut on_error: impl FnMut(&anyhow::Error),
) -> Vec<(String, Vec<Value>)> {
    let mut read = Vec::new();
    for file in files {
        for source in sources(file, recursive)
            .inspect_err(&mut on_error)
            .unwrap_or_default()
        {
            match source.values() {
                Ok(values) => read.push((source.origin, values)),
                Err(error) => on_error(&error),
            }
        }
    }
    read
}

/// The files that look like manifests and that [`read`] leaves out: in subdirectories, or with an extension in capitals.
pub fn skipped(files: &[String], recursive: bool) -> Vec<PathBuf> {
    let mut read = Vec::from_iter(files.iter().map(PathBuf::from));
    let mut directories = Vec::from_iter(read.iter().filter(|path| path.is_dir()).cloned());
    for directory in &directories {
        // `read` reports the error.
        drop(files_under(directory, recursive, &mut read));
    }
    let mut all = BTreeSet::new();
    while let Some(directory) = directories.pop() {
        let entries = fs::read_dir(directory).into_iter().flatten().flatten();
        for entry in entries.filter(|entry| !entry.file_name().as_encoded_bytes().starts_with(b".")) {
            if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                directories.push(entry.path());
            } else if has_manifest_extension(&entry.path()) {
                all.insert(entry.path());
            }
        }
    }
    Vec::from_iter(&all - &BTreeSet::from_iter(read))
}

/// True for `.json`, `.yaml` and `.yml`, in any case.
pub fn has_manifest_extension(path: &Path) -> bool {
    let extension = path.extension().unwrap_or_default();
    EXTENSIONS
        .iter()
        .any(|known| extension.eq_ignore_ascii_case(known))
}

/// A text that may contain several documents.
struct Source {
    origin: String,
    text: String,
}

impl Source {
    fn read(path: &Path) -> anyhow::Result<Self> {
        let origin = path.display().to_string();
        let text = read_text(path)?;
        Ok(Self { origin, text })
    }

    /// Its documents; lists are expanded.
    fn values(&self) -> anyhow::Result<Vec<Value>> {
        yaml::manifests(&self.text).map_err(|error| anyhow!("{}: {error}", self.origin))
    }
}

fn sources(file: &str, recursive: bool) -> anyhow::Result<Vec<Source>> {
    if file == "-" {
        let text = read_stdin()?;
        return Ok(vec![Source {
            origin: "STDIN".to_owned(),
            text,
        }]);
    }
    if file.starts_with("http://") || file.starts_with("https://") {
        bail!("{file} is not fetched: get it first, or pipe it with `curl -fsSL {file} | skep ... -f -`");
    }
    let path = Path::new(file);
    if !path.exists() && file.contains(['*', '?', '[']) {
        return matching(file, recursive);
    }
    let metadata = fs::metadata(path).map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => anyhow!("the path \"{file}\" does not exist"),
        _ => anyhow!("cannot read {file}: {error}"),
    })?;
    if !metadata.is_dir() {
        return Ok(vec![Source::read(path)?]);
    }
    let mut paths = Vec::new();
    files_under(path, recursive, &mut paths)?;
    if paths.is_empty() {
        bail!("error reading [{file}]: recognized file extensions are [.json .yaml .yml]");
    }
    paths.iter().map(|path| Source::read(path)).collect()
}

/// The files that match a quoted pattern, which the shell has not expanded, and the manifests in matching directories.
fn matching(pattern: &str, recursive: bool) -> anyhow::Result<Vec<Source>> {
    let paths =
        glob::glob(pattern).with_context(|| format!("`{pattern}` is neither a file nor a pattern"))?;
    let mut files = Vec::new();
    for path in paths {
        match path? {
            directory if directory.is_dir() => files_under(&directory, recursive, &mut files)?,
            file => files.push(file),
        }
    }
    // `**/*` matches a directory and its files.
    files.sort();
    files.dedup();
    if files.is_empty() {
        bail!("the path \"{pattern}\" does not exist, and no file matches it");
    }
    let files = files.iter().filter(|path| path.is_file());
    files.map(|path| Source::read(path)).collect()
}

/// The manifests in a directory, by name.
fn files_under(directory: &Path, recursive: bool, paths: &mut Vec<PathBuf>) -> anyhow::Result<()> {
    let wrong = || format!("cannot read the directory {}", directory.display());
    let entries = fs::read_dir(directory)
        .with_context(wrong)?
        .collect::<Result<Vec<_>, _>>()
        .with_context(wrong)?;
    let mut entries: Vec<_> = entries.into_iter().map(|entry| entry.path()).collect();
    entries.sort();
    for path in entries {
        // Symlinks to directories are not followed: they could form a cycle.
        let is_directory = fs::symlink_metadata(&path).is_ok_and(|metadata| metadata.is_dir());
        if is_directory && recursive {
            files_under(&path, recursive, paths)?;
        } else if path.is_file()
            && path
                .extension()
                .is_some_and(|ext| EXTENSIONS.iter().any(|known| ext == *known))
        {
            paths.push(path);
        }
    }
    Ok(())
}

/// Reads standard input in any common encoding.
///
/// # Errors
/// As [`read_text`].
pub fn read_stdin() -> anyhow::Result<String> {
    let mut bytes = Vec::new();
    io::stdin()
        .read_to_end(&mut bytes)
        .context("cannot read standard input")?;
    text::decoded("standard input", &bytes)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn values(text: &str) -> Result<Vec<Value>, String> {
        let source = Source {
            origin: "a.yaml".into(),
            text: text.into(),
        };
        source.values().map_err(|error| error.to_string())
    }

    #[test]
    fn several_documents_and_lists_are_taken_apart() {
        let text = "a: 1\n---\n# nothing\n---\nkind: List\nitems: [{b: 2}, {c: 3}]\n";
        assert_eq!(
            values(text).unwrap(),
            [json!({ "a": 1 }), json!({ "b": 2 }), json!({ "c": 3 })]
        );
    }

    #[test]
    fn json_is_read_as_well() {
        assert_eq!(
            values("{\"a\": [1, true]}\n").unwrap(),
            [json!({ "a": [1, true] })]
        );
    }

    #[test]
    fn malformed_text_is_reported_with_file_line_and_column() {
        let error = values("a: 1\nb: [1\nc: 2\n").unwrap_err();
        assert!(error.starts_with("a.yaml: "), "{error}");
        assert!(error.contains("line 3"), "{error}");
        assert!(error.contains("column"), "{error}");
    }

    #[test]
    fn a_key_given_twice_is_an_error() {
        let error = values("a: 1\nb: 2\na: 3\n").unwrap_err();
        assert!(error.contains("line 3") && error.contains('a'), "{error}");
    }

    #[test]
    fn directories_give_their_manifests_by_name() {
        let directory = tempfile::tempdir().unwrap();
        fs::create_dir(directory.path().join("deep")).unwrap();
        for (name, text) in [
            ("b.yaml", "b: 1"),
            ("a.json", "{\"a\": 1}"),
            ("notes.txt", "x"),
            ("deep/c.yml", "c: 1"),
        ] {
            fs::write(directory.path().join(name), text).unwrap();
        }
        let texts = |recursive| {
            let sources = sources(&directory.path().display().to_string(), recursive).unwrap();
            sources
                .into_iter()
                .map(|source| source.text)
                .collect::<Vec<_>>()
                .join(";")
        };
        let matched = |pattern: &str| {
            let sources = sources(&directory.path().join(pattern).display().to_string(), false).unwrap();
            sources.into_iter().map(|source| source.text).collect::<Vec<_>>()
        };
        assert_eq!(matched("[bd]*"), ["b: 1", "c: 1"]);
        assert_eq!(matched("**/[cd]*"), ["c: 1"]);
        assert_eq!(texts(false), "{\"a\": 1};b: 1");
        assert_eq!(texts(true), "{\"a\": 1};b: 1;c: 1");
    }

    #[test]
    fn a_missing_source_is_reported() {
        let error = |file: &str| {
            sources(file, false)
                .err()
                .map_or_default(|error| error.to_string())
        };
        assert_eq!(
            error("/nothing/here.yaml"),
            "the path \"/nothing/here.yaml\" does not exist"
        );
        assert!(error("https://example.com/a.yaml").contains("is not fetched"));
        let empty = tempfile::tempdir().unwrap();
        assert!(error(&empty.path().display().to_string()).contains("recognized file extensions"));
    }
}
