//! [`Limiter`]: reports a lasting condition once, and bounds the alerts of each container and rule.

use std::{collections::BTreeMap, time::Duration};

use skep_api::AlertRule;

use crate::{Finding, explanation};

const WINDOW: Duration = Duration::from_mins(10);
const ALERTS_PER_WINDOW_MAX: usize = 10;

/// Deduplicates and rate-limits alerts. Times are of a monotonic clock.
#[derive(Debug, Default)]
pub struct Limiter(BTreeMap<(String, AlertRule), RecentAlerts>);

#[derive(Debug, Default)]
struct RecentAlerts {
    alerts: Vec<Duration>,
    /// The reported conditions, with the time when each was last seen.
    conditions: BTreeMap<String, Duration>,
}

impl Limiter {
    /// The message of the alert; `None` if it is suppressed.
    pub fn admit(&mut self, container: &str, finding: &Finding, now: Duration) -> Option<String> {
        let recent = self.0.entry((container.to_owned(), finding.rule)).or_default();
        if let Some(seen) = finding
            .condition
            .as_ref()
            .and_then(|key| recent.conditions.get_mut(key))
        {
            *seen = now;
            return None;
        }
        if recent.alerts.len() >= ALERTS_PER_WINDOW_MAX {
            return None;
        }
        recent.alerts.push(now);
        recent
            .conditions
            .extend(finding.condition.clone().map(|key| (key, now)));
        let mut message = format!("{}. {}", finding.message, explanation(finding.rule));
        if recent.alerts.len() == ALERTS_PER_WINDOW_MAX {
            message += &format!(
                " More alerts of this rule are suppressed for up to {} minutes.",
                WINDOW.as_secs() / 60
            );
        }
        Some(message)
    }

    /// Forgets the alerts and conditions from before the window; to be called after each scan.
    pub fn expire(&mut self, now: Duration) {
        self.0.retain(|_, recent| {
            recent.alerts.retain(|time| *time + WINDOW > now);
            recent.conditions.retain(|_, seen| *seen + WINDOW > now);
            !(recent.alerts.is_empty() && recent.conditions.is_empty())
        });
    }
}
