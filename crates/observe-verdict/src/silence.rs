//! [`Silence`]: a person's word that a finding is known, for a time.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use skep_api::{ConfigMap, ObjectKey, Time};
use skep_controllers::SYSTEM_NAMESPACE;
use skep_state::State;

use crate::Finding;

/// The clock of the command may be this far ahead of the server's.
const EARLY_MAX: Duration = Duration::from_mins(5);

/// Takes findings out of the verdict. Silences are a JSON list in a ConfigMap of `kube-system`, whose writers administer the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Silence {
    /// The name of a code.
    pub code: String,
    /// A finding's subject; empty for all.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub subject: String,
    /// A clock that is set back does not prolong the silence.
    pub from: Time,
    /// When the silence expires.
    pub until: Time,
}

impl Silence {
    /// The key of the list in the ConfigMap.
    pub const KEY: &str = "silences";

    /// The ConfigMap with the list.
    pub fn config_map() -> ObjectKey {
        ObjectKey::new(SYSTEM_NAMESPACE, "skep-silences")
    }

    /// An unreadable list silences nothing.
    pub fn parse_list(text: &str) -> Vec<Self> {
        serde_json::from_str(text).unwrap_or_default()
    }

    /// True if it is in force.
    pub fn lasts(&self, now: Time) -> bool {
        self.from.since(now) <= EARLY_MAX && now < self.until
    }

    /// True if it is about this finding.
    pub fn covers(&self, finding: &Finding) -> bool {
        self.code == finding.code && (self.subject.is_empty() || self.subject == finding.subject)
    }

    pub(crate) fn stored(state: &State) -> Vec<Self> {
        let map = state.get::<ConfigMap>(&Self::config_map());
        let text = map.and_then(|map| map.data.get(Self::KEY));
        text.map_or_default(|text| Self::parse_list(text))
    }

    /// Marks the findings that these silences cover.
    pub fn mark(silences: &[Self], findings: &mut [Finding], now: Time) {
        for finding in findings {
            let covering = silences
                .iter()
                .filter(|one| one.lasts(now) && one.covers(finding));
            finding.silenced_until = covering.map(|one| one.until).max();
        }
    }
}
