//! The messages between a server and the process that pulls an application, and the choice of a repository's revision.
//!
//! Both ends are the same program, so the messages have no versions.

use std::{collections::BTreeMap, path::PathBuf};

use semver::{Version, VersionReq};
use serde::{Deserialize, Serialize};

use crate::{ApplicationSource, GitSource, SiteReport, Time};

/// One line of JSON on the standard input of the process, which ends when that is closed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Order {
    /// Of the application.
    pub namespace: String,
    /// Of the application.
    pub name: String,
    /// Its source.
    pub source: ApplicationSource,
    /// The texts in the source's Secret, by key.
    pub credentials: BTreeMap<String, String>,
    /// Those in the Secret with the site's values, if there is one.
    pub values: Option<BTreeMap<String, String>>,
    /// For the channel, if the source names a site.
    pub report: Option<SiteReport>,
    /// For the process alone; it keeps a revision there that waits for its window.
    pub directory: PathBuf,
    /// `None` only asks what the source offers.
    pub work: Option<(Work, Access)>,
}

/// The task of a process that writes to the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Work {
    /// Fetches a revision, and installs it unless the window is closed.
    Pull {
        /// As the source offers it.
        revision: String,
        /// False while the window is closed.
        may_switch: bool,
        /// A signed revision from before this time is refused.
        not_before: Option<Time>,
    },
    /// Compares the objects with the last release.
    Compare {
        /// True to undo the differences.
        mend: bool,
    },
}

/// The way to the API, as the source's ServiceAccount.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Access {
    /// An `https://` URL.
    pub server: String,
    /// In PEM.
    pub ca: String,
    /// A bearer token.
    pub token: String,
}

/// The standard output of a process that has succeeded. Any other writes its causes to standard error.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// A revision, or the references of a repository; nothing for a directory without bundles.
    Offered(String),
    /// The revision is ready for the window.
    Fetched,
    /// The revision waits for the upgrade of skep that it has started; with the upgrade's progress.
    Upgrading(String),
    /// With the time at which it was made, if it is signed.
    Installed(Option<Time>),
    /// It did not become ready or can never be accepted, for this reason, and is not tried again.
    Rejected(String),
    /// It is fetched, but cannot be rendered or applied, for this reason. It is tried again, as the cause may be in the cluster.
    Unapplied(String),
    /// The objects were compared with the last release.
    Compared {
        /// The first of those that differ.
        drift: Vec<String>,
        /// The first of those that were restored.
        mended: Vec<String>,
    },
}

impl ApplicationSource {
    /// The revision to install, from [`Outcome::Offered`]; `REFERENCE@COMMIT` for a repository.
    ///
    /// # Errors
    /// If the repository has no such branch or tag.
    pub fn revision(&self, offered: &str) -> Result<String, String> {
        self.git
            .as_ref()
            .map_or_else(|| Ok(offered.to_owned()), |git| git.revision(offered))
    }
}

impl GitSource {
    /// `references` is the output of `git ls-remote`, where `NAME^{}` follows an annotated tag and has its commit.
    fn revision(&self, references: &str) -> Result<String, String> {
        let lines = references.lines().filter_map(|line| line.split_once('\t'));
        let commits: BTreeMap<&str, &str> = lines
            .map(|(commit, name)| (name.trim_end_matches("^{}"), commit))
            .collect();
        let (name, wanted) = match (&*self.branch, &*self.tag, &*self.version) {
            ("", "", "") => ("HEAD".to_owned(), "default branch".to_owned()),
            ("", "", range) => (
                highest(range, commits.keys().copied())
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
}

/// A revision for people: `main@1a2b3c4d5e6f`.
pub fn short(revision: &str) -> String {
    let name = revision
        .trim_start_matches("refs/heads/")
        .trim_start_matches("refs/tags/");
    let hash = name.len() - name.trim_end_matches(|c: char| c.is_ascii_hexdigit()).len();
    name[..name.len() - if hash >= 40 { hash - 12 } else { 0 }].to_owned()
}

/// As in Helm and npm, a version without an operator stands for itself, and spaces may separate comparisons.
pub(crate) fn version_range(text: &str) -> Result<VersionReq, semver::Error> {
    let mut comparisons = Vec::new();
    let mut operator = "";
    for word in text.split([' ', ',']).filter(|word| !word.is_empty()) {
        let version = word.trim_start_matches(['<', '>', '=', '~', '^']);
        if version.len() < word.len() {
            operator = &word[..word.len() - version.len()];
        }
        if !version.is_empty() {
            let is_exact = operator.is_empty() && !version.contains(['x', 'X', '*']);
            comparisons.push(format!(
                "{}{}",
                if is_exact { "=" } else { operator },
                version.trim_start_matches('v')
            ));
            operator = "";
        }
    }
    comparisons.extend((!operator.is_empty()).then(|| operator.to_owned()));
    VersionReq::parse(&comparisons.join(", "))
}

fn highest<'a>(range: &str, references: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let range = version_range(range).ok()?;
    let version = |name: &str| Version::parse(name.strip_prefix("refs/tags/")?.trim_start_matches('v')).ok();
    let fitting =
        references.filter_map(|name| Some((version(name).filter(|version| range.matches(version))?, name)));
    fitting.max().map(|(_, name)| name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_chooses_the_commit_of_its_highest_release() {
        let references = "h\tHEAD\na\trefs/tags/v1.9.0\nt\trefs/tags/v1.10.0\nb\trefs/tags/v1.10.0^{}\nc\trefs/tags/2.0.0\nd\trefs/tags/2.1.0-rc1\ne\trefs/heads/3.0.0\n";
        let chosen = |version: &str| {
            let git = GitSource {
                version: version.to_owned(),
                ..GitSource::default()
            };
            git.revision(references)
                .map_or_else(|problem| problem, |revision| short(&revision))
        };
        assert_eq!(chosen("1.x"), "v1.10.0@b");
        assert_eq!(chosen("v1.9.0"), "v1.9.0@a");
        assert_eq!(chosen(">= 1.2 <1.10"), "v1.9.0@a");
        assert_eq!(chosen("*"), "2.0.0@c");
        assert_eq!(chosen(">=2.1.0-0"), "2.1.0-rc1@d");
        assert_eq!(chosen("^3"), "the repository has no tag in the range ^3");
        assert_eq!(chosen(""), "HEAD@h");
    }
}
