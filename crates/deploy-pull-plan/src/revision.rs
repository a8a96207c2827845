//! Chooses the revision to install from the offer of a source.

use std::collections::BTreeMap;

use semver::Version;
use skep_api::{ApplicationSource, GitSource};

/// The revision to install, from [`crate::Outcome::Offered`]; `REFERENCE@COMMIT` for a repository.
///
/// # Errors
/// If the repository has no such branch or tag.
pub fn choose_revision(source: &ApplicationSource, offered: &str) -> Result<String, String> {
    source
        .git
        .as_ref()
        .map_or_else(|| Ok(offered.to_owned()), |git| git_revision(git, offered))
}

/// `references` is the output of `git ls-remote`, where `NAME^{}` follows an annotated tag and has its commit.
fn git_revision(git: &GitSource, references: &str) -> Result<String, String> {
    let lines = references.lines().filter_map(|line| line.split_once('\t'));
    let commits: BTreeMap<&str, &str> = lines
        .map(|(commit, name)| (name.trim_end_matches("^{}"), commit))
        .collect();
    let (name, wanted) = match (&*git.branch, &*git.tag, &*git.version) {
        ("", "", "") => ("HEAD".to_owned(), "default branch".to_owned()),
        ("", "", range) => (
            highest(git, commits.keys().copied())
                .unwrap_or_default()
                .to_owned(),
            format!("tag in the range {range}"),
        ),
        ("", tag, _) => (format!("refs/tags/{tag}"), format!("tag {tag}")),
        (branch, ..) => (format!("refs/heads/{branch}"), format!("branch {branch}")),
    };
    let commit = commits
        .get(name.as_str())
        .ok_or_else(|| format!("the repository has no {wanted}"))?;
    Ok(format!("{name}@{commit}"))
}

/// A revision for people: `main@1a2b3c4d5e6f`.
pub fn short_revision(revision: &str) -> String {
    let name = revision
        .trim_start_matches("refs/heads/")
        .trim_start_matches("refs/tags/");
    let hash = name.len() - name.trim_end_matches(|c: char| c.is_ascii_hexdigit()).len();
    name[..name.len() - if hash >= 40 { hash - 12 } else { 0 }].to_owned()
}

fn highest<'a>(git: &GitSource, references: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let range = git.version_range().ok()?;
    let version = |name: &str| Version::parse(name.strip_prefix("refs/tags/")?.trim_start_matches('v')).ok();
    let fitting =
        references.filter_map(|name| Some((version(name).filter(|version| range.matches(version))?, name)));
    fitting.max().map(|(_, name)| name)
}
