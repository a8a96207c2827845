//! A channel on a stick, for sites without a link: `SITE.offer` and bundles travel there, and `SITE.report` travels back.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    io::Read,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, ensure};
use skep_api::Time;
use skep_client::Context;
use skep_deploy_bundle::{Bundle, PART_BYTES_FAT32, Trust};
use skep_deploy_pull_plan::short_revision;
use skep_sys::file::{self, Durability, Mode};

use super::{Channel, REPORT_BYTES_MAX, now, parse_report};

/// The file with a site's revision.
pub fn offer_file(directory: &Path, site: &str) -> PathBuf {
    directory.join(format!("{site}.offer"))
}

/// The file with a site's report.
pub fn report_file(directory: &Path, site: &str) -> PathBuf {
    directory.join(format!("{site}.report"))
}

impl Channel {
    /// Takes all reports from a stick's directory, and writes the releases of `sites` to it. These get their places in the waves now.
    ///
    /// # Errors
    /// If a site is unknown, or the stick cannot be written.
    pub async fn exchange(&self, ctx: &Context, directory: &Path, sites: &[String]) -> anyhow::Result<()> {
        ensure!(
            directory.is_dir(),
            "there is no directory {}: mount the stick, and create it",
            directory.display()
        );
        let (_, known) = self.read()?;
        for site in sites {
            ensure!(
                known.contains_key(site),
                "the channel has no site {site}: `skep fleet enroll` adds it"
            );
        }
        for site in known.keys().filter(|site| report_file(directory, site).is_file()) {
            match self.collect(directory, site) {
                Ok(()) => ctx.print(&format!("{site}: report taken\n"))?,
                Err(error) => ctx.warn(format_args!(
                    "{}: {error:#}",
                    report_file(directory, site).display()
                )),
            }
        }
        let mut written = BTreeSet::new();
        let on_stick = |revision: &str| directory.join(format!("{}.bundle", file_stem(revision)));
        for site in sites {
            let revision = self.visit(site, None)?;
            for release in self
                .read()?
                .0
                .chain(&revision)
                .filter(|release| written.insert(release.revision.clone()))
            {
                let name = short_revision(&release.revision);
                let path = on_stick(&release.revision);
                let found = Bundle::open(&path, Trust::Anyone)
                    .ok()
                    .filter(|found| found.revision() == release.revision);
                let is_intact = match found {
                    Some(found) => found.verify(ctx.meter("verified")).await.is_ok(),
                    None => false,
                };
                if !is_intact {
                    let bundle = Bundle::open(&self.release_file(&release.revision), Trust::Anyone)?;
                    bundle.copy_to(&path, Some(PART_BYTES_FAT32), ctx.meter(&name))?;
                }
            }
            file::replace(
                &offer_file(directory, site),
                &revision,
                Mode::Umask,
                Durability::Synced,
            )?;
            let shown = if revision.is_empty() {
                "no release yet".to_owned()
            } else {
                short_revision(&revision)
            };
            let is_held = revision != self.read()?.0.latest();
            let why = if is_held {
                "; the waves have no place for it yet"
            } else {
                ""
            };
            ctx.print(&format!("{site}: gets {shown}{why}\n"))?;
        }
        Ok(())
    }

    /// Nobody waits at the site for a second report, so a healthy one passes the gate at once.
    fn collect(&self, directory: &Path, site: &str) -> anyhow::Result<()> {
        let path = report_file(directory, site);
        let mut json = Vec::new();
        File::open(&path)?
            .take(REPORT_BYTES_MAX as u64 + 1)
            .read_to_end(&mut json)?;
        let report = parse_report(&json).context("it is damaged, and was left there")?;
        let (plan, _) = self.read()?;
        self.record(site, |site| {
            // Sticks come back in any order.
            if plan.rank(&report.revision) < plan.rank(&site.report.revision) {
                return;
            }
            site.record_report(report, now());
            site.healthy_since = site.healthy_since.map(|_| Time::from_secs(0));
        })?;
        Ok(fs::remove_file(path)?)
    }
}

/// With only the characters that FAT allows.
fn file_stem(revision: &str) -> String {
    short_revision(revision)
        .replace(|c: char| !c.is_ascii_alphanumeric() && c != '.', "-")
        .trim_start_matches('.')
        .to_owned()
}
