//! [`Fetcher`]: gets all that one application needs from outside, over the network or from its snapshot.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
};

use anyhow::Context as _;
use async_trait::async_trait;
use serde_json::json;
use skep_api::ChartSource;
use skep_deploy_pull_plan::{PullSpec, choose_revision, tree_revision};
use skep_deploy_render::Remote;

use super::{
    chart, check_allowed,
    git::Git,
    login::{Login, is_same_host},
    oci,
    snapshot::Snapshot,
    store::{Entry, Facts, Store},
    tree, web,
};

/// Of a file at a URL.
const FILE_BYTES_MAX: usize = 64 << 20;

pub(crate) struct Fetcher<'a> {
    pub spec: &'a PullSpec,
    store: &'a Store,
    /// `None` for a bundle: that takes the present revision, also with the logins of its maker.
    revision: Option<&'a str>,
    /// By key.
    pub used: RefCell<BTreeMap<String, Entry>>,
    /// About the entries that were used, also those that an earlier run has fetched.
    pub warnings: RefCell<BTreeSet<String>>,
}

#[derive(Clone, Copy)]
enum Request<'a> {
    /// The source's own repository or artifact.
    Tree,
    Git {
        url: &'a str,
        reference: &'a str,
    },
    File(&'a str),
    Chart(&'a ChartSource),
}

impl<'a> Fetcher<'a> {
    pub(crate) fn new(spec: &'a PullSpec, store: &'a Store, revision: Option<&'a str>) -> Self {
        Self {
            spec,
            store,
            revision,
            used: RefCell::default(),
            warnings: RefCell::default(),
        }
    }

    /// Fetches the source's tree and chart. Returns the root, which is empty for a chart alone, and the facts of both.
    pub(crate) async fn source(&self) -> anyhow::Result<(PathBuf, Facts)> {
        let source = &self.spec.source;
        let (root, mut facts) = if source.has_tree() {
            let Entry { path, facts, .. } = self.get(Request::Tree).await?;
            (path, facts)
        } else {
            let empty = self.spec.directory.join("tree");
            super::renew(&empty)?;
            (empty, Facts::default())
        };
        match &source.chart {
            Some(chart) => {
                let chart = self.package(chart).await?.facts.revision;
                facts.revision = format!("{} {chart}", facts.revision).trim_start().to_owned();
            }
            None => facts.gaps.check(&root, &source.path)?,
        }
        Ok((root, facts))
    }

    pub(crate) async fn package(&self, chart: &ChartSource) -> anyhow::Result<Entry> {
        let entry = self.get(Request::Chart(chart)).await;
        let entry = entry.with_context(|| format!("cannot fetch the chart {}", chart.name))?;
        let warning = chart::digest_warning(chart, &entry.facts.revision, &fs::read(&entry.path)?);
        self.warnings.borrow_mut().extend(warning);
        Ok(entry)
    }

    async fn get(&self, request: Request<'_>) -> anyhow::Result<Entry> {
        let key = self.key(request);
        let download = async |path: &Path| match Snapshot::of(self.spec)? {
            Some(snapshot) => snapshot.extract(&self.spec.namespace, &key, path),
            None => Box::pin(self.download(request, path)).await,
        };
        let entry = self.store.get(&key, download).await?;
        self.used.borrow_mut().insert(key, entry.clone());
        Ok(entry)
    }

    /// Snapshots hold these keys, so they must not change.
    fn key(&self, request: Request<'_>) -> String {
        let source = &self.spec.source;
        let key = match (request, &source.git) {
            (Request::Tree, Some(git)) => {
                json!([
                    "git",
                    git.url,
                    git.branch,
                    git.tag,
                    git.version,
                    git.commit,
                    source.keys
                ])
            }
            (Request::Tree, None) if source.notation.is_some() => {
                json!(["oci", source.oci, source.keys, source.notation])
            }
            (Request::Tree, None) => json!(["oci", source.oci, source.keys]),
            (Request::Git { url, reference }, _) => json!(["base", url, reference]),
            (Request::File(url), _) => json!(["file", url]),
            (Request::Chart(chart), _) => {
                json!(["chart", chart.repository, chart.name, chart.version, chart.digest])
            }
        };
        key.to_string()
    }

    async fn download(&self, request: Request<'_>, path: &Path) -> anyhow::Result<Facts> {
        let mut facts = Facts::default();
        match request {
            Request::Tree => facts = self.download_tree(path).await?,
            Request::Git { url, reference } => {
                let git = Git::new(url, self.admit(url)?, &self.spec.directory)?;
                let name = if reference.is_empty() { "HEAD" } else { reference };
                facts.revision = git.fetch(name, false).await?;
                fs::create_dir(path)?;
                facts.gaps.submodules = git.check_out(&facts.revision, path).await?;
            }
            Request::File(url) => {
                let response = web::get(self.admit(url)?, url, url, &[]).await?;
                fs::write(path, web::body(response, FILE_BYTES_MAX).await?)?;
            }
            Request::Chart(chart) => facts.revision = self.download_chart(chart, path).await?,
        }
        if path.is_dir() {
            facts.gaps.links = tree::confine(path)?;
        }
        Ok(facts)
    }

    async fn download_tree(&self, root: &Path) -> anyhow::Result<Facts> {
        let spec = self.spec;
        let login = Login::of(spec).or_personal(self.revision.is_none());
        let revision = match self.revision {
            Some(revision) => tree_revision(revision).to_owned(),
            None => {
                let mut source = spec.source.clone();
                source.chart = None;
                choose_revision(&source, &super::offer_of_tree(spec, login).await?)
                    .map_err(anyhow::Error::msg)?
            }
        };
        let mut facts = Facts {
            revision,
            ..Facts::default()
        };
        fs::create_dir(root)?;
        match &spec.source.git {
            Some(source) => {
                let git = Git::new(&source.url, login, &spec.directory)?;
                let commit = git.fetch_revision(&facts.revision).await?;
                facts.signed_at = git.verify(&commit, &spec.source.keys).await?;
                facts.gaps.submodules = git.check_out(&commit, root).await?;
            }
            None => oci::unpack(spec, login, &facts.revision, root).await?,
        }
        Ok(facts)
    }

    async fn download_chart(&self, chart: &ChartSource, path: &Path) -> anyhow::Result<String> {
        let (polled, login) = if self.spec.source.chart.as_ref() == Some(chart) {
            (
                self.revision,
                Login::of_chart(self.spec).or_personal(self.revision.is_none()),
            )
        } else {
            (None, self.admit(&chart.repository)?)
        };
        let (revision, package) = chart::download(self.spec, chart, polled, login).await?;
        fs::write(path, package)?;
        Ok(revision)
    }

    /// Checks a location that the source's files name, and returns the source's login if the host is the same.
    fn admit(&self, location: &str) -> anyhow::Result<Login<'a>> {
        check_allowed(self.spec, location)?;
        let is_own = is_same_host(self.spec.source.location().1, location);
        let login = if is_own {
            Login::of(self.spec)
        } else {
            Login::default()
        };
        Ok(login.or_personal(self.revision.is_none()))
    }
}

#[async_trait(?Send)]
impl Remote for Fetcher<'_> {
    async fn git(&self, url: &str, reference: &str, into: &Path) -> anyhow::Result<()> {
        let root = self.get(Request::Git { url, reference }).await?.path;
        for (name, kind) in tree::entries(&root)? {
            let [from, to] = [&*root, into].map(|directory| directory.join(&name));
            if kind.is_dir() {
                fs::create_dir(to)?;
            } else if kind.is_symlink() {
                std::os::unix::fs::symlink(fs::read_link(from)?, to)?;
            } else {
                fs::copy(from, to)?;
            }
        }
        Ok(())
    }

    async fn file(&self, url: &str) -> anyhow::Result<Vec<u8>> {
        Ok(fs::read(self.get(Request::File(url)).await?.path)?)
    }

    async fn chart(&self, chart: &ChartSource) -> anyhow::Result<Vec<u8>> {
        Ok(fs::read(self.package(chart).await?.path)?)
    }
}
