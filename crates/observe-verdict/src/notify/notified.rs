//! [`Notified`]: what each receiver has heard.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use serde::{Deserialize, Serialize};
use skep_api::Time;

use super::{Ended, Notice};
use crate::{
    Finding, History,
    history::{END_AFTER, before},
};

/// Past this number, the findings whose codes come last are dropped: one namespace's workloads never hide a machine's fault.
const ENTRIES_MAX: usize = 100;

/// The findings that have lasted, until every receiver has heard of their end. Servers share it, and keep it on disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Notified {
    /// Grows with each change: of two copies, the greater one counts.
    serial: u64,
    entries: BTreeMap<String, Entry>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct Entry {
    /// As it was when it had lasted. Later words would be news to nobody.
    finding: Finding,
    ended: Option<Time>,
    is_silenced: bool,
    /// For each receiver that has heard of it: whether that included its end.
    heard: BTreeMap<String, bool>,
}

/// The one server that notifies, of those that hear each other: the leader, and without one the first by name.
pub fn speaker<'a>(candidates: &BTreeSet<&'a str>, leader: Option<&str>) -> Option<&'a str> {
    leader
        .and_then(|leader| candidates.get(leader))
        .or(candidates.first())
        .copied()
}

impl Notified {
    /// Grows with each change.
    pub fn serial(&self) -> u64 {
        self.serial
    }

    /// Follows a verdict that `history` has recorded. A finding that outlasts its silence is news again.
    pub fn follow(
        &mut self,
        findings: &[Finding],
        history: &History,
        receivers: &BTreeSet<&str>,
        uptime: Duration,
        now: Time,
    ) {
        let earlier = self.entries.clone();
        for finding in findings {
            if let Some(entry) = self.entries.get_mut(&finding.id()) {
                if entry.is_silenced && finding.silenced_until.is_none() {
                    entry.heard.clear();
                }
                entry.is_silenced = finding.silenced_until.is_some();
            }
        }
        let lasting = findings
            .iter()
            .filter(|one| one.silenced_until.is_none() && history.has_lasted(one, uptime));
        for finding in lasting.take(ENTRIES_MAX) {
            let entry = self.entries.entry(finding.id()).or_insert_with(|| Entry {
                finding: finding.clone(),
                ..Entry::default()
            });
            if entry.ended.take().is_some() {
                entry.heard.retain(|_, knows_end| !*knows_end);
            }
        }
        self.entries.retain(|id, entry| {
            if history.has_ended(id, uptime) {
                entry.ended.get_or_insert(before(now, END_AFTER).whole_secs());
            }
            entry.heard.retain(|name, _| receivers.contains(name.as_str()));
            !receivers.is_empty()
                && (entry.ended.is_none() || receivers.iter().any(|name| entry.is_news_to(name)))
        });
        let mut ranked = Vec::from_iter(
            self.entries
                .iter()
                .map(|(id, entry)| (entry.finding.rank(), id.clone())),
        );
        ranked.sort_unstable();
        for (_, id) in ranked.iter().skip(ENTRIES_MAX) {
            self.entries.remove(id);
        }
        self.serial += u64::from(self.entries != earlier);
    }

    /// What a receiver has yet to hear, beside all findings that are open.
    pub fn notice(&self, receiver: &str, site: &str) -> Notice {
        let mut entries = Vec::from_iter(self.entries.values().filter(|entry| entry.concerns(receiver)));
        entries.sort_by_cached_key(|entry| entry.finding.rank());
        let mut notice = Notice::new(site);
        for entry in entries {
            let finding = entry.finding.clone();
            match (entry.ended, entry.is_news_to(receiver)) {
                (Some(until), true) => notice.ended.push(Ended { finding, until }),
                (Some(_), false) => {}
                (None, true) => notice.began.push(finding),
                (None, false) => notice.lasting.push(finding),
            }
        }
        notice
    }

    /// Records that a notice has arrived.
    pub fn delivered(&mut self, receiver: &str, notice: &Notice) {
        let began = notice.began.iter().map(|finding| (finding, false));
        for (finding, has_ended) in began.chain(notice.ended.iter().map(|ended| (&ended.finding, true))) {
            if let Some(entry) = self.entries.get_mut(&finding.id()) {
                entry.heard.insert(receiver.to_owned(), has_ended);
                self.serial += 1;
            }
        }
    }
}

impl Entry {
    /// A receiver is not told that it could not be reached, and of a silenced finding only the end.
    fn concerns(&self, receiver: &str) -> bool {
        self.finding.receiver() != Some(receiver) && (self.ended.is_some() || !self.is_silenced)
    }

    fn is_news_to(&self, receiver: &str) -> bool {
        self.concerns(receiver) && self.heard.get(receiver) != Some(&self.ended.is_some())
    }
}
