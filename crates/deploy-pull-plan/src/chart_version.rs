//! [`ChartVersion`]: an entry of a chart repository, and the choice among them.

use std::fmt;

use skep_api::{ChartSource, VersionRange};

/// One line of a *listing*, to which a poll reduces a repository's index. No field has a tab or a line break.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChartVersion<'a> {
    /// Of the chart.
    pub name: &'a str,
    /// As the repository writes it.
    pub version: &'a str,
    /// `sha256:HEX`; empty if the index states none.
    pub digest: &'a str,
    /// Of the package; it may be relative to the repository.
    pub url: &'a str,
}

impl<'a> ChartVersion<'a> {
    /// True if a chart's `repository` is the URL of its package. Its one entry has no version.
    pub fn is_package(repository: &str) -> bool {
        let path = repository.split('?').next().unwrap_or_default();
        [path, repository]
            .iter()
            .any(|url| url.ends_with(".tgz") || url.ends_with(".tar.gz"))
    }

    /// True if a chart's `repository` has an `index.yaml`. Its digests are only claims, while those of a registry and of a package's
    /// URL are computed from the content.
    pub fn has_index(repository: &str) -> bool {
        !repository.starts_with("oci://") && !Self::is_package(repository)
    }

    /// The versions of one chart.
    pub fn all(listing: &'a str, name: &str) -> Vec<Self> {
        let lines = listing.lines().filter(|line| line.starts_with(name));
        lines
            .filter_map(Self::parse)
            .filter(|one| one.name == name)
            .collect()
    }

    /// As in Helm: the version that is written exactly as the wanted one, or else the highest in its range.
    ///
    /// A pinned digest selects among the versions. If an index has no such entry, it may be wrong: the choice is then made without the
    /// digest, and the caller has to check the package.
    ///
    /// # Errors
    /// If none fits.
    pub fn choose(listing: &'a str, chart: &ChartSource) -> Result<Self, String> {
        let ChartSource {
            repository,
            name,
            version,
            digest,
            ..
        } = chart;
        let mut all = Self::all(listing, name);
        if all.is_empty() {
            return Err(format!("{repository} has no chart {name}"));
        }
        all.retain(|one| digest.is_empty() || one.digest.is_empty() || one.digest == digest);
        if let Some(exact) = all.iter().find(|one| one.version == version) {
            return Ok(*exact);
        }
        let range: VersionRange = version
            .parse()
            .map_err(|problem| format!("the version {version:?} of the chart {name} {problem}"))?;
        let fitting = all.into_iter().rev().filter_map(|one| {
            Some((
                VersionRange::version(one.version).filter(|own| range.contains(own))?,
                one,
            ))
        });
        let highest = fitting.max_by(|(a, _), (b, _)| a.cmp_precedence(b));
        if highest.is_none() && !digest.is_empty() && Self::has_index(repository) {
            let unpinned = ChartSource {
                digest: String::new(),
                ..chart.clone()
            };
            return Self::choose(listing, &unpinned);
        }
        highest.map(|(_, one)| one).ok_or_else(|| {
            let wanted = if version.is_empty() {
                "but prereleases"
            } else {
                version
            };
            let with = if digest.is_empty() {
                ""
            } else {
                " with the digest "
            };
            format!("the chart {name} in {repository} has no version {wanted}{with}{digest}")
        })
    }

    /// `REPOSITORY/NAME:VERSION@DIGEST`.
    pub fn revision(&self, repository: &str) -> String {
        let Self {
            name,
            version,
            digest,
            ..
        } = self;
        format!("{}/{name}:{version}@{digest}", repository.trim_end_matches('/'))
    }

    /// The chart with the version and the digest in a source's revision; `None` if that has another chart, or none.
    pub fn pinned(chart: &ChartSource, revision: &str) -> Option<ChartSource> {
        let prefix = format!("{}/{}:", chart.repository.trim_end_matches('/'), chart.name);
        let (version, digest) = revision
            .rsplit(' ')
            .next()?
            .strip_prefix(&prefix)?
            .rsplit_once('@')?;
        Some(ChartSource {
            version: version.to_owned(),
            digest: if digest.is_empty() { &chart.digest } else { digest }.to_owned(),
            ..chart.clone()
        })
    }

    fn parse(line: &'a str) -> Option<Self> {
        let mut fields = line.split('\t');
        Some(Self {
            name: fields.next()?,
            version: fields.next()?,
            digest: fields.next()?,
            url: fields.next()?,
        })
    }
}

/// The line, with its end.
impl fmt::Display for ChartVersion<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "{}\t{}\t{}\t{}",
            self.name, self.version, self.digest, self.url
        )
    }
}
