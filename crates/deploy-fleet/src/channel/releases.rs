//! The bundles in a channel.

use std::{collections::BTreeSet, fs, path::PathBuf};

use anyhow::{Context as _, bail, ensure};
use skep_api::PublicKey;
use skep_deploy_bundle::{Bundle, Trust};
use skep_deploy_pull_plan::short_revision;
use skep_sys::file::{self, Durability};

use super::Channel;
use crate::gate::{Plan, Published, Rollout, Site, Sites};

impl Channel {
    /// The entry that a verified bundle would have.
    ///
    /// # Errors
    /// If sites could not install it.
    pub async fn entry_for(&self, bundle: &Bundle, rollout: &Rollout) -> anyhow::Result<Published> {
        let release = Published {
            revision: bundle.revision(),
            created: bundle.created(),
            base: self.base_of(bundle).await?,
            is_required: false,
        };
        self.view(|plan, sites| self.check(&release, rollout, plan, sites))??;
        Ok(release)
    }

    /// Copies a bundle into the channel, and begins its rollout. The files of releases that no site needs are deleted.
    ///
    /// # Errors
    /// As [`Self::entry_for`].
    pub fn publish(
        &self,
        bundle: &Bundle,
        release: Published,
        rollout: Rollout,
        progress: impl FnMut(u64, u64),
    ) -> anyhow::Result<()> {
        // A large file would hold up the reports.
        let incoming = self.directory.join(format!(".{}", bundle.id().hex()));
        let path = self.release_file(&release.revision);
        if !path.exists() {
            bundle.copy_to(&incoming, None, progress)?;
        }
        self.steer(|plan, sites| {
            self.check(&release, &rollout, plan, sites)?;
            if incoming.exists() {
                file::rename(&incoming, &path, Durability::Synced)?;
            }
            plan.publish(release, rollout, sites);
            Ok(())
        })?;
        let _lock = self.lock()?;
        self.view(|plan, sites| {
            let needed = needed(plan, sites);
            let unneeded = plan
                .known()
                .filter(|release| !needed.contains(&*release.revision));
            let mut files = unneeded
                .map(|release| self.release_file(&release.revision))
                .filter(|file| file.exists());
            files.try_for_each(fs::remove_file)
        })??;
        Ok(())
    }

    /// A release that the channel still has.
    ///
    /// # Errors
    /// If it has deleted the file.
    pub fn bundle(&self, revision: &str) -> anyhow::Result<Bundle> {
        let opened = Bundle::open(&self.release_file(revision), Trust::Anyone);
        opened.with_context(|| format!("the channel no longer has {}", short_revision(revision)))
    }

    /// A release that the site runs or has yet to take, and that none of these keys has signed.
    pub(super) fn release_without_key(&self, plan: &Plan, site: &Site, keys: &[PublicKey]) -> Option<String> {
        let own = site
            .report
            .rejection
            .is_empty()
            .then_some(site.report.revision.as_str());
        let ends = own
            .into_iter()
            .chain([plan.next_on_the_way(site, plan.latest()), plan.latest()]);
        let mut releases = ends.flat_map(|revision| plan.chain(revision));
        let unsigned = releases
            .find(|release| Bundle::open(&self.release_file(&release.revision), Trust::Keys(keys)).is_err());
        unsigned.map(|release| short_revision(&release.revision))
    }

    /// A delta names its base by an id, and the same images may be in the channel under another one.
    async fn base_of(&self, bundle: &Bundle) -> anyhow::Result<String> {
        let Some(base) = &bundle.contents().since else {
            return Ok(String::new());
        };
        let named = format!("{}@{}", base.name, base.id.hex());
        if self.release_file(&named).exists() {
            return Ok(named);
        }
        let (earlier, old_site) = self.view(|plan, sites| {
            let earlier = plan.releases.iter().rev().map(|release| release.revision.clone());
            let old_site = sites
                .iter()
                .find(|(_, site)| site.received.is_some() && site.report.made.is_none());
            (
                Vec::from_iter(earlier.filter(|revision| *revision != bundle.revision())),
                old_site.map(|(name, _)| name.clone()),
            )
        })?;
        for revision in earlier {
            if let Ok(other) = self.bundle(&revision)
                && bundle.builds_on(&other).await?
            {
                let Some(site) = old_site else {
                    return Ok(revision);
                };
                bail!(
                    "the bundle is a delta of {}, and the skep of site {site} cannot take {} in its place: upgrade that site, or create the bundle with --since the published one",
                    short_revision(&named),
                    short_revision(&revision)
                );
            }
        }
        Ok(named)
    }

    fn check(
        &self,
        release: &Published,
        rollout: &Rollout,
        plan: &Plan,
        sites: &Sites,
    ) -> anyhow::Result<()> {
        if let Some(unknown) = rollout.first.iter().find(|name| !sites.contains_key(*name)) {
            bail!("--first: the channel has no site {unknown}");
        }
        if let Some(newer) = plan
            .known()
            .rfind(|known| known.created > release.created && plan.latest() != release.revision)
        {
            bail!(
                "the bundle is older than {}, and sites refuse to go back: create it again",
                short_revision(&newer.revision)
            );
        }
        ensure!(
            release.base.is_empty() || self.release_file(&release.base).exists(),
            "the bundle is a delta of {}, whose images the channel does not have: publish that first, or a complete bundle",
            short_revision(&release.base)
        );
        Ok(())
    }

    pub(super) fn release_file(&self, revision: &str) -> PathBuf {
        self.directory.join(release_path(revision))
    }
}

/// The revisions that a site runs or may get, with their bases. A withdrawal makes the last but one the last again.
fn needed<'a>(plan: &'a Plan, sites: &'a Sites) -> BTreeSet<&'a str> {
    let own = sites
        .values()
        .flat_map(|site| [&site.report.revision, &site.passed, &site.pinned]);
    let own = BTreeSet::from_iter(own.map(String::as_str));
    let behind = own.iter().filter_map(|revision| plan.rank(revision)).min();
    let ahead = plan.releases.iter().skip(behind.unwrap_or(usize::MAX));
    let listed = ahead
        .filter(|release| release.is_required)
        .chain(plan.releases.iter().rev().take(2));
    let ends = own
        .into_iter()
        .chain([plan.stable.as_str()])
        .chain(listed.map(|release| release.revision.as_str()));
    ends.flat_map(|revision| plan.chain(revision))
        .map(|release| release.revision.as_str())
        .collect()
}

/// The file of `NAME@ID` or of an id, within a channel's directory and below its URL.
pub fn release_path(revision: &str) -> String {
    format!("releases/{}.bundle", id_of(revision))
}

pub(super) fn id_of(revision: &str) -> &str {
    revision.rsplit('@').next().unwrap_or_default()
}
