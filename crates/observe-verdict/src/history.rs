//! [`History`]: how long each finding has lasted. It counts in the server's uptime, so a clock that jumps changes nothing.

use std::{collections::BTreeMap, time::Duration};

use skep_api::Time;

use crate::{Code, Finding};

/// A finding that returns within this time has not ended.
pub(crate) const END_AFTER: Duration = Duration::from_secs(30);

/// The findings that a server has lately seen.
#[derive(Debug, Default)]
pub struct History {
    seen: BTreeMap<String, Seen>,
}

#[derive(Debug)]
struct Seen {
    /// The uptime when it was first seen, and how long it had lasted by then.
    first: Duration,
    earlier: Duration,
    since: Time,
    /// The uptime of the first verdict without it.
    missed: Option<Duration>,
}

impl History {
    /// Takes a verdict's findings, and dates those that have no date. A date stays as it was first seen.
    pub fn record(&mut self, findings: &mut [Finding], uptime: Duration, now: Time) {
        for seen in self.seen.values_mut() {
            seen.missed.get_or_insert(uptime);
        }
        for finding in findings {
            let since = finding.since.unwrap_or_else(|| now.whole_secs());
            let seen = self.seen.entry(finding.id()).or_insert(Seen {
                first: uptime,
                earlier: now.since(since),
                since,
                missed: None,
            });
            seen.missed = None;
            seen.since = seen.since.min(now.whole_secs());
            finding.since = Some(seen.since);
        }
        self.seen.retain(|_, seen| {
            seen.missed
                .is_none_or(|missed| uptime.saturating_sub(missed) < END_AFTER)
        });
    }

    /// True if a finding of the last verdict has lasted long enough to tell somebody. Right after the server's start none has: its
    /// agents have yet to connect.
    pub fn has_lasted(&self, finding: &Finding, uptime: Duration) -> bool {
        let hold = Code::parse(&finding.code).map_or(Duration::ZERO, Code::hold);
        let lasted = |seen: &Seen| seen.earlier + uptime.saturating_sub(seen.first);
        uptime >= END_AFTER
            && self
                .seen
                .get(&finding.id())
                .is_some_and(|seen| lasted(seen) >= hold)
    }

    /// True if the finding with this id has stayed away. Right after the server's start, that is not known.
    pub fn has_ended(&self, id: &str, uptime: Duration) -> bool {
        uptime >= END_AFTER && !self.seen.contains_key(id)
    }
}

/// The time so long ago, and not before the epoch.
pub(crate) fn before(now: Time, duration: Duration) -> Time {
    let millis = i64::try_from(duration.as_millis()).unwrap_or(i64::MAX);
    Time::from_millis(now.as_millis().saturating_sub(millis).max(0))
}
