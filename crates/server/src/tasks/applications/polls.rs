//! [`Polls`]: the last poll of each source, shared by the applications that have that source.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use skep_deploy_pull_plan::{Outcome, PullSpec};
use skep_sys::Locked;
use tokio::time::Instant;

use super::{process, spec::hash};

/// For one poll of a source.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The last poll of a source.
type Slot = Arc<tokio::sync::Mutex<Option<Poll>>>;

#[derive(Clone)]
pub(super) struct Poll {
    began: Instant,
    pub ended: Instant,
    pub offer: Result<Arc<str>, String>,
}

/// By a hash of all that a poll depends on. A slot lasts as long as an application holds it.
#[derive(Default)]
pub(super) struct Polls(Mutex<BTreeMap<String, Slot>>);

/// An application's subscription to the slot of its source.
#[derive(Default)]
pub(super) struct Subscription(Option<Slot>);

impl Polls {
    /// A poll that began at `since` or later.
    pub(super) async fn get(&self, spec: &PullSpec, subscription: &mut Subscription, since: Instant) -> Poll {
        let source = &spec.source;
        let among = source.git.is_none().then_some((&source.path, &source.keys));
        let key = hash(&(
            source.location(),
            &spec.credentials,
            among,
            &source.site,
            &spec.report,
        ));
        let slot = {
            let mut slots = self.0.locked();
            if !slots.contains_key(&key) {
                slots.retain(|_, slot| Arc::strong_count(slot) > 1);
            }
            subscription.0.insert(slots.entry(key).or_default().clone())
        };
        let mut last = slot.lock().await;
        if let Some(poll) = last.as_ref().filter(|poll| poll.began >= since) {
            return poll.clone();
        }
        let began = Instant::now();
        let offer = match process::run(spec, TIMEOUT).await.map(|(outcome, _)| outcome) {
            Ok(Outcome::Offered(text)) => Ok(text.into()),
            Ok(other) => Err(format!("unexpected answer {other:?}")),
            Err(why) => Err(why),
        };
        let ended = Instant::now();
        last.insert(Poll { began, ended, offer }).clone()
    }
}
