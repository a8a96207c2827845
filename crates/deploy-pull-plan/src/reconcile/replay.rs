//! Protection against the replay of an old signed revision.
//!
//! Only commits are signed, and not the names of tags, so a higher version alone proves nothing. But v1.1.0 may be older than the hotfix
//! v1.0.1, and so a higher minor version only has to be newer than the first installed tag of the present one.
//! Without the repository's history, such a commit differs from a replayed hotfix only in that it was never installed.

use semver::Version;
use skep_api::{ApplicationRelease, ReleasePhase, SourceStatus, Time};

use crate::revision::{short_revision, tree_revision};

/// The earliest time of signing that is accepted for this revision.
pub(super) fn not_before(
    status: &SourceStatus,
    history: &[ApplicationRelease],
    revision: &str,
) -> Option<Time> {
    let installed = status.signed_at?;
    let is_next_series = series(revision) > series(&status.revision) && !is_superseded(history, revision);
    Some(match status.series_signed_at.filter(|_| is_next_series) {
        Some(first) => installed.min(Time::from_millis(first.as_millis().saturating_add(1))),
        None => installed,
    })
}

/// Records the time of an installed revision, while the status still names the one before.
pub(super) fn record(status: &mut SourceStatus, revision: &str, signed_at: Option<Time>) {
    // Anybody can have a tag rejected, and must not carry the time of an old series forward by that.
    let is_same_series = status.failure.is_empty() && series(revision) == series(&status.revision);
    let first = status
        .series_signed_at
        .or(status.signed_at)
        .filter(|_| is_same_series);
    status.series_signed_at = series(revision).and(signed_at).map(|own| first.unwrap_or(own));
    status.signed_at = signed_at;
}

/// True if the commit has had a release, under any tag, that another one has replaced.
fn is_superseded(history: &[ApplicationRelease], revision: &str) -> bool {
    let short = short_revision(tree_revision(revision));
    let commit = &short[short.rfind('@').unwrap_or(0)..];
    history
        .iter()
        .any(|release| release.phase == ReleasePhase::Superseded && release.source.contains(commit))
}

/// The major and minor version of a tag.
fn series(revision: &str) -> Option<(u64, u64)> {
    let (tag, _) = revision.strip_prefix("refs/tags/")?.split_once('@')?;
    let version = Version::parse(tag.trim_start_matches('v')).ok()?;
    Some((version.major, version.minor))
}
