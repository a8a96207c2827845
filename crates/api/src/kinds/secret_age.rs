//! The age of a Secret's data, and when it is due for rotation.

use std::time::Duration;

use crate::marks;
use crate::{Secret, Time, duration};

const DAY: Duration = Duration::from_secs(86_400);
const ROTATION_DAYS: u32 = 90;
const ROTATION_DAYS_MAX: u32 = 36_500;

impl Secret {
    /// Annotation that the cluster sets whenever the data changes: the time.
    pub const CHANGED_AT: &str = marks::CHANGED_AT;

    /// Annotation: the age at which the data is due for rotation, such as `30d` or `12h`, or `never`.
    pub const ROTATE_AFTER: &str = marks::ROTATE_AFTER;

    /// False for Secrets that no person rotates: the cluster's own, Helm's records, and certificates, which expire instead.
    pub fn ages(&self) -> bool {
        let exempt = ["skep.io/", "helm.sh/", "kubernetes.io/tls"];
        self.metadata.annotations.contains_key(Self::ROTATE_AFTER)
            || !exempt.iter().any(|prefix| self.r#type.starts_with(prefix))
    }

    /// When the data was last changed, or created; `None` if the Secret does not [age](Self::ages).
    pub fn changed_at(&self) -> Option<Time> {
        let noted = self.metadata.annotations.get(Self::CHANGED_AT);
        let noted = noted.and_then(|time| time.parse().ok());
        noted.or(self.metadata.creation_timestamp).filter(|_| self.ages())
    }

    /// When the data is due for rotation; `None` for never.
    pub fn rotation_due(&self) -> Option<Time> {
        let period = self.rotation_period().unwrap_or(Some(DAY * ROTATION_DAYS))?;
        Some(self.changed_at()?.plus(period))
    }

    /// True if the time for rotation has come.
    pub fn is_overdue(&self, now: Time) -> bool {
        self.rotation_due().is_some_and(|due| due <= now)
    }

    pub(crate) fn rotation_period(&self) -> Result<Option<Duration>, String> {
        let text = match self.metadata.annotations.get(Self::ROTATE_AFTER) {
            None => return Ok(Some(DAY * ROTATION_DAYS)),
            Some(text) if text == "never" => return Ok(None),
            Some(text) => text,
        };
        match duration::parse_age(text).filter(|period| *period <= DAY * ROTATION_DAYS_MAX) {
            None => Err(format!(
                "`{text}` is not an age up to {ROTATION_DAYS_MAX}d: write 30d, 12h or never"
            )),
            period => Ok(period),
        }
    }
}
