//! A channel on a stick, for sites without a link. [`Files`] names what travels there and back, besides the bundles.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    io::{self, Read},
    path::{Path, PathBuf},
};

use anyhow::{Context as _, ensure};
use base64::{Engine, prelude::BASE64_STANDARD};
use skep_deploy_bundle::{Bundle, PART_BYTES_FAT32, Trust};
use skep_deploy_pull_plan::{short_revision, site::Answer};
use skep_sys::file::Mode;

use super::{
    Channel,
    intake::{REPORT_BYTES_MAX, RESULT_BYTES_MAX, Way, parse_report},
    releases::id_of,
    store,
};
use crate::{cipher::Recipient, gate::Published};

/// In the channel's directory.
const KEY_FILE: &str = "stick.key";

/// The files of one site in a stick's directory.
#[derive(Clone, Copy, Debug)]
pub struct Files<'a> {
    /// On the stick.
    pub directory: &'a Path,
    /// Its name.
    pub site: &'a str,
}

/// Follows the work on a stick.
pub trait Observer {
    /// A result.
    fn done(&self, line: &str);
    /// A file that was left on the stick, and why.
    fn refused(&self, file: &Path, error: &anyhow::Error);
    /// Returns a function that gets the bytes done, and their total.
    fn meter(&self, label: &str) -> Box<dyn FnMut(u64, u64)>;
}

impl Files<'_> {
    /// To the site: its revision.
    pub fn offer(self) -> PathBuf {
        self.with("offer")
    }

    /// To the site: the rest of the [`Answer`], which a site of 1.0.0 does not read.
    pub fn answer(self) -> PathBuf {
        self.with("answer")
    }

    /// From the site.
    pub fn report(self) -> PathBuf {
        self.with("report")
    }

    /// From the site, encrypted. It is whole, as sticks come back in any order, or never.
    pub fn copy(self) -> PathBuf {
        self.with("copy")
    }

    /// From the site, encrypted: the file of the request with this id.
    pub fn result(self, id: &str) -> PathBuf {
        self.with(&format!("{id}.result"))
    }

    fn with(self, extension: &str) -> PathBuf {
        self.directory.join(format!("{}.{extension}", self.site))
    }
}

impl Channel {
    /// Takes all reports from a stick's directory, and writes the releases of `sites` to it. These get their places in the waves now.
    ///
    /// # Errors
    /// If a site is unknown, or the stick cannot be written.
    pub async fn exchange(
        &self,
        directory: &Path,
        sites: &[String],
        observer: &dyn Observer,
    ) -> anyhow::Result<()> {
        ensure!(
            directory.is_dir(),
            "there is no directory {}: mount the stick, and create it",
            directory.display()
        );
        sites.iter().try_for_each(|site| self.site(site).map(drop))?;
        let recipient = self.recipient()?;
        for site in self.view(|_, known| Vec::from_iter(known.keys().cloned()))? {
            self.collect(
                Files {
                    directory,
                    site: &site,
                },
                &recipient,
                observer,
            )?;
        }
        let mut written = BTreeSet::new();
        for site in sites {
            let mut answer = self.answer(site)?;
            let revision = answer.revision.clone();
            let (chain, is_latest) = self.view(|plan, _| {
                (
                    Vec::from_iter(plan.chain(&revision).cloned()),
                    revision == plan.latest(),
                )
            })?;
            for release in chain
                .iter()
                .filter(|release| written.insert(release.revision.clone()))
            {
                self.write_bundle(directory, release, observer).await?;
            }
            let deltas = chain.iter().filter(|release| !release.base.is_empty());
            answer = Answer {
                recipient: recipient.public_text(),
                bases: deltas
                    .map(|delta| (id_of(&delta.revision).to_owned(), id_of(&delta.base).to_owned()))
                    .collect(),
                ..answer
            };
            let files = Files { directory, site };
            store(&files.answer(), &serde_json::to_vec(&answer)?, Mode::Umask)?;
            store(&files.offer(), revision.as_bytes(), Mode::Umask)?;
            let shown = if revision.is_empty() {
                "no release yet".to_owned()
            } else {
                short_revision(&revision)
            };
            let why = if is_latest {
                ""
            } else {
                "; the last release is not due there yet"
            };
            observer.done(&format!("{site}: gets {shown}{why}"));
        }
        Ok(())
    }

    async fn write_bundle(
        &self,
        directory: &Path,
        release: &Published,
        observer: &dyn Observer,
    ) -> anyhow::Result<()> {
        let path = directory.join(format!("{}.bundle", file_stem(&release.revision)));
        let found = Bundle::open(&path, Trust::Anyone)
            .ok()
            .filter(|found| found.revision() == release.revision);
        if let Some(found) = found
            && found.verify(observer.meter("verified")).await.is_ok()
        {
            return Ok(());
        }
        let meter = observer.meter(&short_revision(&release.revision));
        Ok(self
            .bundle(&release.revision)?
            .copy_to(&path, Some(PART_BYTES_FAT32), meter)?)
    }

    /// Takes each of a site's files off the stick; the report first, which announces the others.
    fn collect(
        &self,
        files: Files<'_>,
        recipient: &Recipient,
        observer: &dyn Observer,
    ) -> anyhow::Result<()> {
        let site = files.site;
        let take = |path: PathBuf, noun: &str, record: &dyn Fn(Vec<u8>) -> anyhow::Result<bool>| {
            if !path.is_file() {
                return;
            }
            let taken = read_at_most(&path, RESULT_BYTES_MAX + REPORT_BYTES_MAX)
                .map_err(anyhow::Error::from)
                .and_then(record);
            match taken.and_then(|is_new| Ok(fs::remove_file(&path).map(|()| is_new)?)) {
                Ok(true) => observer.done(&format!("{site}: {noun} taken")),
                Ok(false) => {
                    observer.done(&format!("{site}: {noun} dropped, as the channel has a later one"));
                }
                Err(error) => observer.refused(&path, &error),
            }
        };
        take(files.report(), "report", &|bytes| {
            let json = String::from_utf8_lossy(&bytes);
            let mut report = parse_report(site, &json).context("it is damaged")?;
            let encrypted = BASE64_STANDARD.decode(std::mem::take(&mut report.encrypted_details))?;
            if !encrypted.is_empty() {
                match recipient.decrypt(&encrypted) {
                    Ok(details) => report.details = serde_json::from_slice(&details)?,
                    Err(error) => report
                        .details
                        .gaps
                        .push(format!("the details of the report cannot be read: {error}")),
                }
            }
            self.take_report(site, &json, report, Way::Stick)
        });
        take(files.copy(), "copy", &|bytes| {
            self.take_copy(site, &recipient.decrypt(&bytes)?, Way::Stick)
        });
        if self.view(|_, sites| sites.get(site).is_some_and(|known| !known.requests.is_empty()))? {
            for asked in self.site(site)?.requests {
                let id = &asked.request.id;
                take(files.result(id), "result", &|bytes| {
                    self.take_result(site, id, &recipient.decrypt(&bytes)?)
                        .map(|()| true)
                });
            }
        }
        Ok(())
    }

    /// Created at its first use.
    fn recipient(&self) -> anyhow::Result<Recipient> {
        let _lock = self.lock()?;
        let path = self.directory.join(KEY_FILE);
        if !path.exists() {
            store(
                &path,
                Recipient::generate()?.private_text().as_bytes(),
                Mode::PRIVATE,
            )?;
        }
        let text = fs::read_to_string(&path).with_context(|| format!("cannot read {}", path.display()))?;
        Recipient::parse(&text)
            .with_context(|| format!("{} is damaged: restore it from a backup", path.display()))
    }
}

/// The start of a file on a stick, which may be of any size.
///
/// # Errors
/// If it cannot be read.
pub fn read_at_most(path: &Path, bytes_max: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    File::open(path)?.take(bytes_max as u64).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// With only the characters that FAT allows.
fn file_stem(revision: &str) -> String {
    short_revision(revision)
        .replace(|c: char| !c.is_ascii_alphanumeric() && c != '.', "-")
        .trim_start_matches('.')
        .to_owned()
}
