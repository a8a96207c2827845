//! [`Cache`]: the discovery documents of extension servers.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use serde_json::Value;
use skep_sys::Locked;
use tokio::time::Instant;

const CACHED_FOR: Duration = Duration::from_secs(30);

/// The entries of an `APIResourceList`; `None` if the server gave none.
pub(crate) type ResourceList = Option<Arc<[Value]>>;

/// The latest answers, by uid and revision of the APIService.
#[derive(Debug, Default)]
pub struct Cache(Mutex<BTreeMap<(String, u64), (Instant, ResourceList)>>);

impl Cache {
    pub(super) fn expire(&self) {
        self.0
            .locked()
            .retain(|_, (fetched, _)| fetched.elapsed() < CACHED_FOR);
    }

    pub(super) fn get(&self, key: &(String, u64)) -> Option<ResourceList> {
        self.0.locked().get(key).map(|(_, listed)| listed.clone())
    }

    pub(super) fn insert(&self, key: (String, u64), listed: ResourceList) {
        self.0.locked().insert(key, (Instant::now(), listed));
    }
}
