//! The files of a source that Flux's `.sourceignore` or Fleet's `.fleetignore` exclude. Both have the syntax of `.gitignore`.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    path::{Component, Path, PathBuf},
};

use anyhow::Context as _;
use glob::{MatchOptions, Pattern};

use crate::files::read_text;

const FILES: [&str; 2] = [".sourceignore", ".fleetignore"];

const OPTIONS: MatchOptions = MatchOptions {
    case_sensitive: true,
    require_literal_separator: true,
    require_literal_leading_dot: false,
};

pub(crate) struct Ignored<'a> {
    root: &'a Path,
    /// The ignore files that have been read, by their directory.
    rules: BTreeMap<PathBuf, Vec<Rule>>,
}

struct Rule {
    pattern: Pattern,
    is_exception: bool,
    needs_directory: bool,
}

impl<'a> Ignored<'a> {
    pub(crate) fn new(root: &'a Path) -> Self {
        Self {
            root,
            rules: BTreeMap::new(),
        }
    }

    /// For a path from the root, in a directory that is not ignored. The last matching line of the nearest file decides.
    pub(crate) fn contains(&mut self, path: &Path) -> anyhow::Result<bool> {
        let path = PathBuf::from_iter(path.components().filter(|part| *part != Component::CurDir));
        let is_directory = self.root.join(&path).is_dir();
        for directory in path.ancestors().skip(1) {
            let rules = match self.rules.entry(directory.to_owned()) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) => new.insert(read_rules(&self.root.join(directory))?),
            };
            let relative = path.strip_prefix(directory)?;
            let matches = |rule: &&Rule| {
                (is_directory || !rule.needs_directory) && rule.pattern.matches_path_with(relative, OPTIONS)
            };
            if let Some(rule) = rules.iter().rfind(matches) {
                return Ok(!rule.is_exception);
            }
        }
        Ok(false)
    }
}

fn read_rules(directory: &Path) -> anyhow::Result<Vec<Rule>> {
    let mut rules = Vec::new();
    for file in FILES
        .iter()
        .map(|name| directory.join(name))
        .filter(|file| file.is_file())
    {
        for (line, number) in read_text(&file)?.lines().zip(1..) {
            // Fleet has comments at the ends of lines.
            let line = line.split(" #").next().unwrap_or_default().trim_end();
            if !line.is_empty() && !line.starts_with('#') {
                rules.push(
                    Rule::parse(line)
                        .with_context(|| format!("{}:{number}: correct the pattern", file.display()))?,
                );
            }
        }
    }
    Ok(rules)
}

impl Rule {
    fn parse(line: &str) -> Result<Self, glob::PatternError> {
        let body = line.strip_prefix('!').unwrap_or(line).trim_end_matches('/');
        let anywhere = (!body.contains('/')).then_some("**");
        let parts = anywhere
            .into_iter()
            .chain(body.trim_start_matches('/').split('/'));
        Ok(Self {
            pattern: Pattern::new(&Vec::from_iter(parts.map(to_glob)).join("/"))?,
            is_exception: line.starts_with('!'),
            needs_directory: line.ends_with('/'),
        })
    }
}

/// The crate `glob` has no backslash, no `[^`, and two stars only as a whole name.
fn to_glob(name: &str) -> String {
    let mut glob = String::new();
    let mut chars = name.chars();
    while let Some(next) = chars.next() {
        match next {
            '\\' => glob += &Pattern::escape(&String::from_iter(chars.next())),
            '^' if glob.ends_with('[') => glob.push('!'),
            '*' if glob.ends_with('*') && name != "**" => {}
            other => glob.push(other),
        }
    }
    glob
}

#[cfg(test)]
mod tests {
    use std::{fs, process::Command};

    use super::*;

    #[test]
    fn git_ignores_the_same_files() {
        let root = tempfile::tempdir().unwrap();
        let files = [
            "#a.yaml",
            "a.yaml",
            "b.json",
            "d/a.yaml",
            "d/e/a.yaml",
            "d/e/c.yml",
            "e",
        ];
        fs::create_dir_all(root.path().join("d/e")).unwrap();
        files
            .iter()
            .for_each(|file| fs::write(root.path().join(file), "").unwrap());
        let git = |args: &[&str]| {
            Command::new("git")
                .args(args)
                .current_dir(&root)
                .output()
                .unwrap()
                .stdout
        };
        git(&["init"]);
        let texts = [
            "a.yaml",
            "/a.yaml",
            "e/",
            "d/*.yaml",
            "d/**",
            "**/e/*.yml",
            "d/**/a.*",
            "/*\n!/d",
            "*.y**\n!c.*",
            "[^a].*",
            "\\#a*",
            "#a*\r\ne \r\n",
            "!a.yaml",
        ];
        for (outer, inner) in texts.iter().flat_map(|outer| texts.map(|inner| (outer, inner))) {
            fs::write(root.path().join(".sourceignore"), outer).unwrap();
            fs::write(root.path().join("d/.sourceignore"), inner).unwrap();
            let listed = git(&[
                "ls-files",
                "--others",
                "--exclude=.*",
                "--exclude-per-directory=.sourceignore",
            ]);
            let mut ignored = Ignored::new(root.path());
            let kept = files.iter().filter(|file| {
                !Path::new(file)
                    .ancestors()
                    .any(|path| ignored.contains(path).unwrap())
            });
            assert_eq!(
                String::from_iter(kept.flat_map(|file| [file, "\n"])),
                String::from_utf8_lossy(&listed),
                "{outer:?}, {inner:?}"
            );
        }
    }
}
