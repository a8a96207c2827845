//! [`Channel`]: a directory with releases, from which sites pull in waves, and with the sites' reports.
//!
//! `channel.json` is the [`Plan`], `sites/NAME.json` a [`Site`], `releases/ID.bundle` a release, `copies/NAME.gz` a site's copy, and
//! `results/NAME/` has the files that a site was asked for. Every change takes a lock on the directory, so commands can run while it is
//! served. The channel signs nothing: sites trust the signatures of bundles and requests alone.

mod intake;
mod records;
mod releases;
mod requests;
mod serve;
pub mod stick;

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
};

use anyhow::{Context as _, bail, ensure};
use serde::{Serialize, de::DeserializeOwned};
use skep_api::{Time, names};
use skep_image_registry::digest_of;
use skep_sys::{
    Locked,
    file::{self, Durability, Mode},
};

use self::records::Records;
pub use self::{intake::RESULT_BYTES_MAX, releases::release_path, requests::Asking, serve::serve};
use crate::{
    SiteCopy,
    copy::OpenedCopy,
    gate::{Plan, Site, Sites},
};

const PLAN: &str = "channel.json";

/// Bounds the cost of a report, which looks at every site.
const SITES_MAX: usize = 2000;

/// The directory of a channel. Its clones share a cache of the records.
#[derive(Clone, Debug)]
pub struct Channel {
    directory: PathBuf,
    records: Arc<Mutex<Records>>,
}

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
        Ok(Self::at(directory)?)
    }

    /// Opens a channel; a directory that is missing or empty becomes one.
    ///
    /// # Errors
    /// If the directory has other files.
    pub fn create(directory: &Path) -> anyhow::Result<Self> {
        let shown = directory.display();
        fs::create_dir_all(directory).with_context(|| format!("cannot create {shown}"))?;
        let channel = Self::at(directory)?;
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

    fn at(directory: &Path) -> io::Result<Self> {
        Ok(Self {
            directory: directory.canonicalize()?,
            records: Arc::default(),
        })
    }

    /// The name of its directory, which is its path in URLs.
    pub fn name(&self) -> String {
        self.directory
            .file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned()
    }

    /// Passes the releases and the sites to `look`. Only the files that have changed since the last call are read.
    ///
    /// # Errors
    /// If a file is damaged.
    pub fn view<T>(&self, look: impl FnOnce(&Plan, &Sites) -> T) -> anyhow::Result<T> {
        let mut records = self.records.locked();
        records.refresh(&self.directory)?;
        Ok(look(&records.plan, &records.sites))
    }

    /// The record of one site.
    ///
    /// # Errors
    /// If there is no such site.
    pub fn site(&self, name: &str) -> anyhow::Result<Site> {
        let path = self.site_file(name)?;
        if path.exists() {
            return read(&path);
        }
        let files = fs::read_dir(self.directory.join("sites"))?.flatten();
        let names = Vec::from_iter(
            files.filter_map(|file| Some(file.file_name().to_str()?.strip_suffix(".json")?.to_owned())),
        );
        match skep_api::closest(name, names.iter().map(String::as_str)) {
            Some(meant) => bail!("the channel has no site {name}: did you mean {meant}?"),
            None => bail!("the channel has no site {name}: `skep fleet enroll` adds it"),
        }
    }

    /// Adds a site, or replaces its token and forgets its key.
    ///
    /// # Errors
    /// If the name is invalid, or the channel is full.
    pub fn enroll(&self, name: &str, token: &str) -> anyhow::Result<()> {
        let path = self.site_file(name)?;
        let _lock = self.lock()?;
        let site = if path.exists() {
            read(&path)?
        } else {
            Site::default()
        };
        ensure!(
            path.exists() || fs::read_dir(self.directory.join("sites"))?.count() < SITES_MAX,
            "the channel has {SITES_MAX} sites: give further ones another channel"
        );
        let site = Site {
            token_digest: digest_of(token.as_bytes()).to_string(),
            key: String::new(),
            is_shared: false,
            returns: 0,
            former_cluster: String::new(),
            ..site
        };
        write(&path, &site)
    }

    /// Removes a site with its copy and results, which frees its place in a wave.
    ///
    /// # Errors
    /// If there is no such site.
    pub fn remove(&self, name: &str) -> anyhow::Result<()> {
        let _lock = self.lock()?;
        ensure!(self.site_file(name)?.exists(), "the channel has no site {name}");
        fs::remove_file(self.site_file(name)?).with_context(|| format!("cannot remove the site {name}"))?;
        fs::remove_file(self.copy_file(name)).ok();
        fs::remove_dir_all(self.directory.join("results").join(name)).ok();
        Ok(())
    }

    /// Changes the rollout.
    ///
    /// # Errors
    /// Those of `change`, after which nothing is written.
    pub fn steer<T>(&self, change: impl FnOnce(&mut Plan, &Sites) -> anyhow::Result<T>) -> anyhow::Result<T> {
        let _lock = self.lock()?;
        self.view(|plan, sites| {
            let mut plan = plan.clone();
            let result = change(&mut plan, sites)?;
            write(&self.directory.join(PLAN), &plan).map(|()| result)
        })?
    }

    /// Changes a site's record.
    ///
    /// # Errors
    /// If there is no such site; and those of `change`, after which nothing is written.
    pub fn update<T>(
        &self,
        name: &str,
        change: impl FnOnce(&mut Site) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        let _lock = self.lock()?;
        let mut site = self.site(name)?;
        let result = change(&mut site)?;
        write(&self.site_file(name)?, &site).map(|()| result)
    }

    /// The last copy of a site.
    ///
    /// # Errors
    /// If the channel has none, or it is damaged.
    pub fn copy(&self, name: &str) -> anyhow::Result<SiteCopy> {
        self.site_file(name)?;
        SiteCopy::unpack(&fs::read(self.copy_file(name)).with_context(|| no_copy(name))?)
    }

    /// Writes the files of an [`OpenedCopy`] into a directory, for a process that may not read the channel.
    ///
    /// # Errors
    /// If the channel has no copy of the site.
    pub fn export(&self, name: &str, directory: &Path) -> anyhow::Result<()> {
        let site = Site {
            token_digest: String::new(),
            ..self.site(name)?
        };
        ensure!(site.copy.is_some(), no_copy(name));
        let packed =
            fs::read(self.copy_file(name)).with_context(|| format!("cannot read the copy of {name}"))?;
        for (file, content) in [
            (OpenedCopy::COPY_FILE, packed),
            (OpenedCopy::SITE_FILE, serde_json::to_vec(&site)?),
        ] {
            file::replace(
                &directory.join(file),
                content,
                Mode::Exact(0o644),
                Durability::Cached,
            )?;
        }
        Ok(())
    }

    /// Strangers reach this, so an unknown name must not cost a search for a similar one.
    fn knows(&self, name: &str, token: &str) -> bool {
        let site = self.site_file(name).and_then(|path| read::<Site>(&path));
        site.is_ok_and(|site| site.token_digest == digest_of(token.as_bytes()).to_string())
    }

    fn site_file(&self, name: &str) -> anyhow::Result<PathBuf> {
        match names::dns_label(name) {
            Some(problem) => bail!("the site's name {name:?} {problem}"),
            None => Ok(self.directory.join(format!("sites/{name}.json"))),
        }
    }

    /// For a name that has passed [`Self::site_file`].
    fn copy_file(&self, name: &str) -> PathBuf {
        self.directory.join(format!("copies/{name}.gz"))
    }

    fn lock(&self) -> io::Result<File> {
        let directory = File::open(&self.directory)?;
        directory.lock().map(|()| directory)
    }
}

/// The channel's clock.
pub fn now() -> Time {
    Time::from(jiff::Timestamp::now()).whole_secs()
}

fn no_copy(name: &str) -> String {
    format!(
        "the channel has no copy of site {name}: there, run `skep annotate app NAME skep.io/share=state --overwrite`, or `=logs`, and wait for its next report"
    )
}

fn read<T: DeserializeOwned>(path: &Path) -> anyhow::Result<T> {
    let parsed = fs::read(path).and_then(|json| Ok(serde_json::from_slice(&json)?));
    parsed.with_context(|| format!("cannot read {}", path.display()))
}

fn write(path: &Path, value: &impl Serialize) -> anyhow::Result<()> {
    store(path, &serde_json::to_vec_pretty(value)?, Mode::Umask)
}

/// Also creates the file's directory.
fn store(path: &Path, content: &[u8], mode: Mode) -> anyhow::Result<()> {
    let created = path.parent().map_or(Ok(()), fs::create_dir_all);
    let written = created.and_then(|()| file::replace(path, content, mode, Durability::Synced));
    written.with_context(|| format!("cannot write {}", path.display()))
}

#[cfg(test)]
mod tests;
