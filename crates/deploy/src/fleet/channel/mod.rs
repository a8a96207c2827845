//! A channel: a directory with releases, from which sites pull in waves, and with the sites' reports.
//!
//! `channel.json` is the [`Plan`], `sites/NAME.json` a [`Site`], and `releases/ID.bundle` a release. Every change takes a lock on the
//! directory, so commands can run while it is served. The channel signs nothing: sites trust the bundles' signatures alone.

mod gate;
mod serve;
mod stick;

use std::{
    collections::BTreeSet,
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, bail, ensure};
use serde::{Serialize, de::DeserializeOwned};
use skep_api::{Time, names};
use skep_client::Meter;
use skep_deploy_bundle::Bundle;
use skep_deploy_pull_plan::{SiteReport, short_revision};
use skep_image_registry::digest_of;
use skep_sys::file::{self, Durability, Mode};

pub use self::{
    gate::{Plan, Progress, Published, Rollout, Site, Sites, Step},
    serve::serve,
    stick::{offer_file, report_file},
};

const PLAN: &str = "channel.json";

/// Bounds the cost of a report, which reads every site's file.
const SITES_MAX: usize = 2000;

/// The maximum size of a report.
const REPORT_BYTES_MAX: usize = 64 << 10;

/// The directory of a channel.
#[derive(Clone, Debug)]
pub struct Channel(PathBuf);

impl Channel {
    /// Opens a channel.
    ///
    /// # Errors
    /// If the directory is none.
    pub fn open(directory: &Path) -> anyhow::Result<Self> {
        ensure!(
            directory.join(PLAN).is_file(),
            "{} is no channel: `skep fleet enroll` and `skep fleet publish` create one",
            directory.display()
        );
        Ok(Self(directory.canonicalize()?))
    }

    /// Opens a channel; a directory that is missing or empty becomes one.
    ///
    /// # Errors
    /// If the directory has other files.
    pub fn create(directory: &Path) -> anyhow::Result<Self> {
        let shown = directory.display();
        fs::create_dir_all(directory).with_context(|| format!("cannot create {shown}"))?;
        let channel = Self(directory.canonicalize()?);
        let _lock = channel.lock()?;
        if !directory.join(PLAN).exists() {
            let mut names = fs::read_dir(directory)?.flatten().map(|entry| entry.file_name());
            ensure!(
                names.all(|name| name == "lost+found"),
                "{shown} has other files, and is no channel: name a new directory"
            );
            write(&directory.join(PLAN), &Plan::default())?;
        }
        for name in ["sites", "releases"] {
            fs::create_dir_all(directory.join(name))?;
        }
        Ok(channel)
    }

    /// The name of its directory, which is its path in URLs.
    pub fn name(&self) -> String {
        self.0
            .file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned()
    }

    /// The releases and the sites.
    ///
    /// # Errors
    /// If a file is damaged.
    pub fn read(&self) -> anyhow::Result<(Plan, Sites)> {
        let mut sites = Sites::new();
        for entry in fs::read_dir(self.0.join("sites"))? {
            let entry = entry?;
            if let Some(name) = entry
                .file_name()
                .to_str()
                .and_then(|name| name.strip_suffix(".json"))
            {
                sites.insert(name.to_owned(), read(&entry.path())?);
            }
        }
        Ok((read(&self.0.join(PLAN))?, sites))
    }

    /// Adds a site, or replaces its token.
    ///
    /// # Errors
    /// If the name is invalid, or the channel is full.
    pub fn enroll(&self, name: &str, token: &str) -> anyhow::Result<()> {
        let path = self.site_file(name)?;
        let _lock = self.lock()?;
        let (_, mut sites) = self.read()?;
        let site = sites.remove(name).unwrap_or_default();
        ensure!(
            sites.len() < SITES_MAX,
            "the channel has {SITES_MAX} sites: give further ones another channel"
        );
        write(
            &path,
            &Site {
                token_digest: digest_of(token.as_bytes()).to_string(),
                is_shared: false,
                returns: 0,
                former_cluster: String::new(),
                ..site
            },
        )
    }

    /// Removes a site, which frees its place in a wave.
    ///
    /// # Errors
    /// If there is no such site.
    pub fn remove(&self, name: &str) -> anyhow::Result<()> {
        let _lock = self.lock()?;
        ensure!(self.site_file(name)?.exists(), "the channel has no site {name}");
        fs::remove_file(self.site_file(name)?).with_context(|| format!("cannot remove the site {name}"))
    }

    /// Copies a verified bundle into the channel, and begins its rollout. The files of releases that no site needs are deleted.
    ///
    /// # Errors
    /// If sites could not install it.
    pub fn publish(&self, bundle: &Bundle, rollout: Rollout, meter: Meter) -> anyhow::Result<()> {
        let release = Published {
            revision: bundle.revision(),
            created: crate::bundle::created(bundle),
            base: String::from_iter(
                bundle
                    .contents()
                    .since
                    .as_ref()
                    .map(|base| format!("{}@{}", base.name, base.id.hex())),
            ),
        };
        self.check(&release, &rollout)?;
        // A large file would hold up the reports.
        let incoming = self.0.join(format!(".{}", bundle.id().hex()));
        let path = self.release_file(&release.revision);
        if !path.exists() {
            bundle.copy_to(&incoming, None, meter)?;
        }
        let _lock = self.lock()?;
        let (mut plan, sites) = self.check(&release, &rollout)?;
        if incoming.exists() {
            file::rename(&incoming, &path, Durability::Synced)?;
        }
        plan.publish(release, rollout, &sites);
        write(&self.0.join(PLAN), &plan)?;
        let in_use = sites
            .values()
            .map(|site| site.report.revision.as_str())
            .chain([plan.latest(), &plan.stable]);
        let needed = in_use
            .flat_map(|revision| plan.chain(revision))
            .map(|release| self.release_file(&release.revision));
        let needed = BTreeSet::from_iter(needed);
        for entry in fs::read_dir(self.0.join("releases"))?.flatten() {
            if !needed.contains(&entry.path())
                && plan
                    .releases
                    .iter()
                    .any(|old| self.release_file(&old.revision) == entry.path())
            {
                fs::remove_file(entry.path())?;
            }
        }
        Ok(())
    }

    fn check(&self, release: &Published, rollout: &Rollout) -> anyhow::Result<(Plan, Sites)> {
        let (plan, sites) = self.read()?;
        if let Some(unknown) = rollout.first.iter().find(|name| !sites.contains_key(*name)) {
            bail!("--first: the channel has no site {unknown}");
        }
        ensure!(
            plan.releases
                .last()
                .is_none_or(|last| last.created <= release.created),
            "the bundle is older than {}, and sites refuse to go back: create it again",
            short_revision(plan.latest())
        );
        ensure!(
            release.base.is_empty() || self.release_file(&release.base).exists(),
            "the bundle is a delta of {}, which the channel does not have: publish that first, or a complete bundle",
            short_revision(&release.base)
        );
        Ok((plan, sites))
    }

    /// Takes a site's report, if it has one, and returns the revision that the site is to run.
    fn visit(&self, name: &str, report: Option<SiteReport>) -> anyhow::Result<String> {
        let _lock = self.lock()?;
        let (plan, mut sites) = self.read()?;
        let site = sites
            .get_mut(name)
            .with_context(|| format!("the channel has no site {name}"))?;
        report
            .into_iter()
            .for_each(|report| site.record_report(report, now()));
        let offer = plan.offer(&sites, name);
        let mut site = sites[name].clone();
        if offer == plan.latest() {
            offer.clone_into(&mut site.admitted);
        }
        write(&self.site_file(name)?, &site)?;
        Ok(offer.to_owned())
    }

    /// Changes a site's record, without giving it a place.
    fn record(&self, name: &str, change: impl FnOnce(&mut Site)) -> anyhow::Result<()> {
        let path = self.site_file(name)?;
        let _lock = self.lock()?;
        let mut site = read(&path)?;
        change(&mut site);
        write(&path, &site)
    }

    fn knows(&self, name: &str, token: &str) -> bool {
        let site = self.site_file(name).and_then(|path| read::<Site>(&path));
        site.is_ok_and(|site| site.token_digest == digest_of(token.as_bytes()).to_string())
    }

    fn site_file(&self, name: &str) -> anyhow::Result<PathBuf> {
        match names::dns_label(name) {
            Some(problem) => bail!("the site's name {name:?} {problem}"),
            None => Ok(self.0.join(format!("sites/{name}.json"))),
        }
    }

    fn release_file(&self, revision: &str) -> PathBuf {
        self.0.join(release_path(revision))
    }

    fn lock(&self) -> io::Result<File> {
        let directory = File::open(&self.0)?;
        directory.lock().map(|()| directory)
    }
}

/// The file of `NAME@ID` or of an id, within a channel's directory and below its URL.
pub fn release_path(revision: &str) -> String {
    format!(
        "releases/{}.bundle",
        revision.rsplit('@').next().unwrap_or_default()
    )
}

fn parse_report(json: &[u8]) -> anyhow::Result<SiteReport> {
    ensure!(json.len() <= REPORT_BYTES_MAX, "it is larger than 64 KiB");
    Ok(serde_json::from_slice(json)?)
}

fn now() -> Time {
    Time::from(jiff::Timestamp::now()).whole_secs()
}

fn read<T: DeserializeOwned>(path: &Path) -> anyhow::Result<T> {
    let parsed = fs::read(path).and_then(|json| Ok(serde_json::from_slice(&json)?));
    parsed.with_context(|| format!("cannot read {}", path.display()))
}

fn write(path: &Path, value: &impl Serialize) -> anyhow::Result<()> {
    let written = file::replace(
        path,
        serde_json::to_vec_pretty(value)?,
        Mode::Umask,
        Durability::Synced,
    );
    written.with_context(|| format!("cannot write {}", path.display()))
}
