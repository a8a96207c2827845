//! The registry's settings, stored as the data of a ConfigMap.

use std::collections::BTreeMap;

use skep_api::{StringMap, names};
use skep_image_registry::{Error, Result};
use skep_proto::ImageSettings;

const LIMIT_KEY: &str = "bytesPerSecond";
const ALL_ZONES: &str = "*";
const COPIES_DEFAULT: u32 = 2;
const COPIES_MAX: u32 = 16;
const BYTES_PER_SECOND_MIN: u64 = 1000;

/// Settings of the whole cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// No registry outside the cluster is contacted.
    pub offline: bool,
    /// How many connected nodes hold each pushed or pinned image.
    pub copies: u32,
    /// Bytes per second into a zone, by its name; `*` stands for each of the others.
    pub limits: BTreeMap<String, u64>,
}

impl Settings {
    /// Unreadable numbers count as absent; any `offline` but `false` counts as true.
    pub fn from_data(data: &StringMap) -> Self {
        let limit = |(key, value): (&String, &String)| {
            let zone = match key.strip_prefix(LIMIT_KEY)? {
                "" => ALL_ZONES,
                rest => rest.strip_prefix('.')?,
            };
            Some((zone.to_owned(), value.parse().ok()?))
        };
        Self {
            offline: data.get("offline").is_some_and(|value| value != "false"),
            copies: data
                .get("copies")
                .and_then(|value| value.parse().ok())
                .unwrap_or(COPIES_DEFAULT),
            limits: data.iter().filter_map(limit).collect(),
        }
    }

    /// The inverse of [`Settings::from_data`].
    pub fn to_data(&self) -> StringMap {
        let limits = self.limits.iter().map(|(zone, rate)| match zone.as_str() {
            ALL_ZONES => (LIMIT_KEY.to_owned(), rate.to_string()),
            zone => (format!("{LIMIT_KEY}.{zone}"), rate.to_string()),
        });
        let others = [
            ("offline".to_owned(), self.offline.to_string()),
            ("copies".to_owned(), self.copies.to_string()),
        ];
        limits.chain(others).collect()
    }

    pub(super) fn limit(&self, zone: &str) -> u64 {
        self.limits
            .get(zone)
            .or(self.limits.get(ALL_ZONES))
            .copied()
            .unwrap_or(0)
    }

    pub(super) fn change(&mut self, changes: ImageSettings) -> Result<()> {
        self.offline = changes.offline.unwrap_or(self.offline);
        self.copies = changes.copies.unwrap_or(self.copies);
        if !(1..=COPIES_MAX).contains(&self.copies) {
            return Err(Error::Invalid(format!(
                "copies: {} is not between 1 and {COPIES_MAX}",
                self.copies
            )));
        }
        for (zone, rate) in changes.site_bytes_per_second {
            if let Some(problem) = names::label_value(&zone).filter(|_| zone != ALL_ZONES) {
                return Err(Error::Invalid(format!("limit: the zone {zone:?} {problem}")));
            }
            match rate {
                0 => self.limits.remove(&zone),
                BYTES_PER_SECOND_MIN.. => self.limits.insert(zone, rate),
                _ => return Err(Error::Invalid("limit: must be at least 8kbit".to_owned())),
            };
        }
        Ok(())
    }
}

impl From<Settings> for ImageSettings {
    fn from(settings: Settings) -> Self {
        Self {
            offline: Some(settings.offline),
            copies: Some(settings.copies),
            site_bytes_per_second: settings.limits.into_iter().collect(),
        }
    }
}
