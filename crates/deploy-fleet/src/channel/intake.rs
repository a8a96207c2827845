//! Takes the reports, copies and results of sites, by link or by stick, and answers them.

use std::fs;

use anyhow::{Context as _, ensure};
use skep_api::Time;
use skep_deploy_pull_plan::site::{Answer, Share, SiteReport};
use skep_image_registry::digest_of;
use skep_sys::file::Mode;

use super::{Channel, PLAN, now, store, write};
use crate::{
    SiteCopy,
    copy::Parcel,
    gate::{CopyStamp, Site},
    signed::Purpose,
};

/// The maximum size of a report.
pub(super) const REPORT_BYTES_MAX: usize = 64 << 10;

/// The maximum size of a file that a site was asked for.
pub const RESULT_BYTES_MAX: usize = 32 << 20;

/// How a message has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Way {
    /// Just now, with the site's token.
    Link,
    /// At any time, through any hands.
    Stick,
}

impl Channel {
    /// Records a report from [`parse_report`]. False if the channel has a later one.
    pub(super) fn take_report(
        &self,
        name: &str,
        json: &str,
        report: SiteReport,
        way: Way,
    ) -> anyhow::Result<bool> {
        let _lock = self.lock()?;
        let mut site = self.site(name)?;
        let mut time = now();
        if way == Way::Stick {
            check_key(&site, Purpose::Report, json, name)?;
            // A site of 1.0.0 does not date its reports.
            let is_behind =
                self.view(|plan, _| plan.rank(&report.revision) < plan.rank(&site.report.revision))?;
            if site.has_seen(&report) || report.made.is_none() && is_behind {
                return Ok(false);
            }
            time = report.made.map_or(time, |made| made.whole_secs().min(time));
        }
        if !report.key.is_empty() {
            site.key.clone_from(&report.key);
        }
        if report.share < Share::State && site.copy.take().is_some() {
            fs::remove_file(self.copy_file(name)).ok();
        }
        site.record_report(report, time);
        site.is_dark = way == Way::Stick;
        if site.is_dark {
            // Nobody waits at the site for a second report, so a healthy one passes the gate at once.
            site.healthy_since = site.healthy_since.map(|_| Time::from_secs(0));
        }
        write(&self.site_file(name)?, &site)?;
        self.view(|plan, sites| {
            let mut plan = plan.clone();
            if plan.latch(sites, now()) {
                write(&self.directory.join(PLAN), &plan)?;
            }
            Ok(true)
        })?
    }

    /// The site's release and its open requests. It may get a place in the waves by this.
    pub(super) fn answer(&self, name: &str) -> anyhow::Result<Answer> {
        let _lock = self.lock()?;
        self.view(|plan, sites| {
            let site = sites
                .get(name)
                .with_context(|| format!("the channel has no site {name}"))?;
            let (revision, has_place) = plan.offer(sites, name);
            if has_place && site.admitted != plan.latest() {
                write(
                    &self.site_file(name)?,
                    &Site {
                        admitted: plan.latest().to_owned(),
                        ..site.clone()
                    },
                )?;
            }
            let open = site.requests.iter().filter(|asked| asked.is_open(now()));
            Ok(Answer {
                revision,
                takes_copies: true,
                copy: site.copy.as_ref().map_or_default(|copy| copy.digest.clone()),
                requests: open.map(|asked| asked.signed.clone()).collect(),
                ..Answer::default()
            })
        })?
    }

    /// Records a parcel. False if it is older than the channel's copy, or a difference from another one.
    pub(super) fn take_copy(&self, name: &str, packed: &[u8], way: Way) -> anyhow::Result<bool> {
        let parcel = Parcel::unpack(packed)?;
        let head = parcel.head().clone();
        let site = self.site(name)?;
        ensure!(head.site == name, "it is the copy of another site");
        ensure!(
            site.report.share >= Share::State,
            "the site's last report does not announce a copy"
        );
        let known = site.copy.clone().unwrap_or_default();
        if way == Way::Stick {
            check_key(&site, Purpose::Copy, &parcel.head_line, name)?;
            if head.sequence <= known.sequence && head.made <= known.made {
                return Ok(false);
            }
        }
        let old = match &head.base[..] {
            "" => SiteCopy::default(),
            base => match self.copy(name) {
                Ok(old) if old.digest() == base => old,
                _ => return Ok(false),
            },
        };
        let whole = parcel.apply(old)?.pack(None, None)?;
        self.update(name, |site| {
            store(&self.copy_file(name), &whole, Mode::PRIVATE)?;
            let made = head.made.filter(|_| way == Way::Stick);
            site.copy = Some(CopyStamp {
                digest: head.digest,
                time: made.map_or_else(now, |made| made.whole_secs().min(now())),
                namespace: head.application.namespace,
                sequence: head.sequence,
                made: head.made,
            });
            Ok(true)
        })
    }

    /// Notes that a linked site still has the state with this digest. False if the channel has another.
    pub(super) fn confirm_copy(&self, name: &str, digest: &str) -> anyhow::Result<bool> {
        self.update(name, |site| {
            let copy = site
                .copy
                .as_mut()
                .filter(|copy| copy.digest == digest && self.copy_file(name).exists());
            Ok(copy.map(|copy| copy.time = now()).is_some())
        })
    }

    /// Records the file that a report has announced as the result of a request.
    pub(super) fn take_result(&self, name: &str, id: &str, bytes: &[u8]) -> anyhow::Result<()> {
        let digest = digest_of(bytes).hex();
        self.update(name, |site| {
            let asked = site.requests.iter_mut().find(|asked| asked.request.id == id);
            let asked = asked.filter(|asked| {
                asked
                    .outcome
                    .as_ref()
                    .is_some_and(|outcome| outcome.file == digest)
            });
            let asked = asked.context("no report has announced this file")?;
            asked.has_file = true;
            store(&self.result_file(name, &asked.request), bytes, Mode::PRIVATE)
        })
    }
}

/// Reads a report, and checks it against its own key.
pub(super) fn parse_report(name: &str, json: &str) -> anyhow::Result<SiteReport> {
    ensure!(json.len() <= REPORT_BYTES_MAX, "it is larger than 64 KiB");
    let report: SiteReport = serde_json::from_str(json)?;
    ensure!(
        report.site.is_empty() || report.site == name,
        "it is the report of another site"
    );
    ensure!(
        report.key.is_empty() || Purpose::Report.is_signed_by(json, &report.key),
        "it was changed after it was signed"
    );
    Ok(report)
}

/// The first signed report of a site has fixed its key.
fn check_key(site: &Site, purpose: Purpose, json: &str, name: &str) -> anyhow::Result<()> {
    ensure!(
        site.key.is_empty() || purpose.is_signed_by(json, &site.key),
        "the key of site {name} has not signed it: if that cluster was replaced, enroll it again"
    );
    Ok(())
}
