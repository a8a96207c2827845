//! [`Remote`]: the only way from a rendering to the network.

use std::path::Path;

use async_trait::async_trait;
use skep_api::ChartSource;

/// Fetches the locations that a source's files name. They are not trusted: the implementation validates, allows and bounds them.
#[async_trait(?Send)]
pub trait Remote {
    /// Writes the files of a branch, tag or commit into an empty directory. An empty `reference` is the default branch.
    async fn git(&self, url: &str, reference: &str, into: &Path) -> anyhow::Result<()>;

    /// The content at an HTTP URL.
    async fn file(&self, url: &str) -> anyhow::Result<Vec<u8>>;

    /// A chart's package.
    async fn chart(&self, chart: &ChartSource) -> anyhow::Result<Vec<u8>>;
}

/// Answers every request with [`NotFetched`].
pub struct Offline;

/// A location that [`Offline`] was asked for.
#[derive(Debug, thiserror::Error)]
#[error("{0} is not fetched")]
pub struct NotFetched(String);

/// A directory of a Git repository, in one of kustomize's spellings.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct GitBase {
    pub url: String,
    pub reference: String,
    pub path: String,
}

#[async_trait(?Send)]
impl Remote for Offline {
    async fn git(&self, url: &str, _: &str, _: &Path) -> anyhow::Result<()> {
        Err(NotFetched(url.to_owned()).into())
    }

    async fn file(&self, url: &str) -> anyhow::Result<Vec<u8>> {
        Err(NotFetched(url.to_owned()).into())
    }

    async fn chart(&self, chart: &ChartSource) -> anyhow::Result<Vec<u8>> {
        Err(NotFetched(chart.repository.clone()).into())
    }
}

impl GitBase {
    pub(crate) fn parse(entry: &str) -> Option<Self> {
        let entry = entry.strip_prefix("git::").unwrap_or(entry);
        let (location, query) = entry.split_once('?').unwrap_or((entry, ""));
        let parameter = |name| form_urlencoded::parse(query.as_bytes()).find(|(key, _)| key == name);
        let reference = parameter("ref").or_else(|| parameter("version"));
        let (host, rest) = split_host(location)?;
        let (repository, path) = rest.split_at(repository_end(rest));
        Some(Self {
            url: format!("{host}{repository}"),
            reference: reference.map_or_default(|(_, value)| value.into_owned()),
            path: path.trim_start_matches('/').to_owned(),
        })
    }
}

pub(crate) fn is_http(entry: &str) -> bool {
    entry.starts_with("https://") || entry.starts_with("http://")
}

/// The first part ends with its separator.
fn split_host(location: &str) -> Option<(String, &str)> {
    if is_http(location) || location.starts_with("ssh://") {
        let (host, rest) = location.split_at(location.match_indices('/').nth(2)?.0 + 1);
        return Some((host.to_owned(), rest));
    }
    match location.split_once([':', '/'])? {
        (host @ "github.com", rest) => Some((format!("https://{host}/"), rest)),
        (host, rest) => host.contains('@').then(|| (format!("{host}:"), rest)),
    }
}

/// After the name that follows `_git/`, at `//`, after `.git`, or else after the owner and the name.
fn repository_end(path: &str) -> usize {
    let end = match path.split_once("_git/") {
        Some((_, rest)) => rest.find('/').map(|at| path.len() - rest.len() + at),
        None => path
            .find("//")
            .or_else(|| Some(format!("{path}/").find(".git/")? + ".git".len()))
            .or_else(|| Some(path.match_indices('/').nth(1)?.0)),
    };
    end.unwrap_or(path.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_base_is_split_into_repository_path_and_reference() {
        for (entry, expected) in [
            ("github.com/o/r/a/b?ref=v1", "https://github.com/o/r a/b v1"),
            (
                "https://h/g/s/r//a?timeout=9&version=x%2Fy",
                "https://h/g/s/r a x/y",
            ),
            ("git::ssh://git@h:22/g/s/r.git/a", "ssh://git@h:22/g/s/r.git a "),
            ("git@h:o/r.git", "git@h:o/r.git  "),
            ("https://h/o/p/_git/r/a", "https://h/o/p/_git/r a "),
        ] {
            let base = GitBase::parse(entry).unwrap();
            assert_eq!([base.url, base.path, base.reference].join(" "), expected);
        }
        assert_eq!(["../base", "file:///srv/r"].map(GitBase::parse), [None, None]);
    }
}
