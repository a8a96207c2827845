//! Chooses the revision to install from the offer of a source.

use std::collections::BTreeMap;

use semver::Version;
use skep_api::{ApplicationSource, ChartSource, GitSource};

use crate::chart_version::ChartVersion;

/// Stands for the reference in the revision of a pinned commit.
pub const PINNED_COMMIT: &str = "commit";

/// Between the two parts of an offer.
const SEPARATOR: char = '\0';

/// The revision to install, from [`crate::Outcome::Offered`] or [`offer_with_chart`]: `REFERENCE@COMMIT` for a Git repository, and
/// after a space [`ChartVersion::revision`] for a chart. A snapshot is its own revision.
///
/// # Errors
/// If a repository has no such branch, tag or version.
pub fn choose_revision(source: &ApplicationSource, offered: &str) -> Result<String, String> {
    if !source.snapshot.is_empty() {
        return Ok(source.snapshot.clone());
    }
    let (offered, listing) = offered.split_once(SEPARATOR).unwrap_or((offered, ""));
    let first = match &source.git {
        Some(git) if !git.commit.is_empty() => format!("{PINNED_COMMIT}@{}", git.commit.to_lowercase()),
        Some(git) => git_revision(git, offered)?,
        None => offered.to_owned(),
    };
    let Some(chart) = &source.chart else {
        return Ok(first);
    };
    let chart = ChartVersion::choose(listing, chart)?.revision(&chart.repository);
    Ok(if source.has_tree() {
        format!("{first} {chart}")
    } else {
        chart
    })
}

/// Joins the offer of a source's tree, if it has one, and its chart's part of a listing.
pub fn offer_with_chart(tree: &str, listing: &str, chart: &ChartSource) -> String {
    let mut offer = format!("{tree}{SEPARATOR}");
    offer.extend(
        ChartVersion::all(listing, &chart.name)
            .iter()
            .map(ToString::to_string),
    );
    offer
}

/// The part of a revision that is about the source's Git repository or artifact.
pub fn tree_revision(revision: &str) -> &str {
    revision.split(' ').next().unwrap_or_default()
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

/// A revision for people: `main@1a2b3c4d5e6f shop:1.4.0@sha256:6f5e4d3c2b1a`.
pub fn short_revision(revision: &str) -> String {
    Vec::from_iter(revision.split(' ').map(short_part)).join(" ")
}

fn short_part(revision: &str) -> String {
    let chart = revision.rsplit_once('/').filter(|_| revision.contains("://"));
    let revision = chart.map_or(revision, |(_, chart)| chart.trim_end_matches('@'));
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
