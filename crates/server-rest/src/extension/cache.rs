//! [`Cache`]: the resources of extension servers, and whether they publish schemas.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use serde_json::Value;
use skep_api::APIService;
use skep_sys::Locked;
use tokio::time::{Instant, timeout};

const CACHED_FOR: Duration = Duration::from_secs(30);

/// Discovery of all other groups waits this long for a server that has just stopped answering.
const ANSWER_WITHIN: Duration = Duration::from_secs(3);

/// The entries of an `APIResourceList`; `None` if the server gave none.
pub(crate) type ResourceList = Option<Arc<[Value]>>;

/// The latest answers of extension servers.
#[derive(Debug, Default)]
pub struct Cache {
    pub(super) resources: Answers<ResourceList>,
    pub(super) has_schemas: Answers<bool>,
}

/// By uid and revision of the APIService.
#[derive(Debug, Default)]
pub(super) struct Answers<T>(Mutex<BTreeMap<(String, u64), (Instant, T)>>);

impl<T: Clone + Default> Answers<T> {
    /// A request that times out is cached as the default value.
    pub(super) async fn get_or_fetch(&self, service: &APIService, request: impl Future<Output = T>) -> T {
        let key = (service.metadata.uid.clone(), service.metadata.revision());
        if let Some(answer) = self.get(&key) {
            return answer;
        }
        let answer = timeout(ANSWER_WITHIN, request).await.unwrap_or_default();
        self.0.locked().insert(key, (Instant::now(), answer.clone()));
        answer
    }

    fn get(&self, key: &(String, u64)) -> Option<T> {
        let mut answers = self.0.locked();
        answers.retain(|_, (fetched, _)| fetched.elapsed() < CACHED_FOR);
        answers.get(key).map(|(_, answer)| answer.clone())
    }
}
