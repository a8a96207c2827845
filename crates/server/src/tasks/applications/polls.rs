//! [`Polls`]: the last poll of each location, shared by the applications that have that location.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, Weak},
    time::Duration,
};

use skep_deploy_pull_plan::{ChartVersion, Outcome, PullSpec, offer_with_chart};
use skep_sys::Locked;
use tokio::time::{Instant, timeout};

use super::{process, snapshot_copy::SnapshotCopy, spec::hash};
use crate::images::{self, Images};

/// For one poll of a source.
const TIMEOUT: Duration = Duration::from_secs(60);

/// For the index of a Helm repository, and for a snapshot. Both can be large.
const DOWNLOAD_TIMEOUT: Duration = Duration::from_mins(5);

#[derive(Clone)]
pub(super) struct Poll {
    began: Instant,
    pub ended: Instant,
    pub offer: Result<Arc<str>, String>,
}

pub(super) struct Polls {
    /// By a hash of all that a poll depends on.
    slots: Mutex<BTreeMap<String, Weak<Slot>>>,
    images: Arc<Images>,
}

/// The slots of an application's source. A slot lasts as long as an application holds it.
#[derive(Default)]
pub(super) struct Subscription {
    first: Option<Arc<Slot>>,
    chart: Option<Arc<Slot>>,
}

struct Slot {
    last: tokio::sync::Mutex<Option<Poll>>,
    snapshot: Option<SnapshotCopy>,
}

impl Polls {
    pub(super) fn new(images: Arc<Images>) -> Self {
        Self {
            slots: Mutex::default(),
            images,
        }
    }

    /// A poll that began at `since` or later. A chart and the tree beside it are polled apart.
    pub(super) async fn get(&self, spec: &PullSpec, subscription: &mut Subscription, since: Instant) -> Poll {
        let Some(chart) = spec
            .source
            .chart
            .as_ref()
            .filter(|_| spec.source.snapshot.is_empty())
        else {
            subscription.chart = None;
            return self.of_location(spec, &mut subscription.first, since).await;
        };
        let tree = if spec.source.has_tree() {
            self.of_location(spec, &mut subscription.first, since).await.offer
        } else {
            subscription.first = None;
            Ok("".into())
        };
        let mut alone = spec.clone();
        alone.source.git = None;
        alone.source.oci.clear();
        let poll = self.of_location(&alone, &mut subscription.chart, since).await;
        let offer = tree.and_then(|tree| Ok(offer_with_chart(&tree, &poll.offer.clone()?, chart).into()));
        Poll { offer, ..poll }
    }

    /// Polls the first location of a source.
    async fn of_location(&self, spec: &PullSpec, held: &mut Option<Arc<Slot>>, since: Instant) -> Poll {
        let slot = held.insert(self.slot(spec));
        let mut last = slot.last.lock().await;
        if let Some(poll) = last.as_ref().filter(|poll| poll.began >= since) {
            return poll.clone();
        }
        let began = Instant::now();
        let offer = self.offer(spec, slot).await.map(Arc::from);
        let ended = Instant::now();
        last.insert(Poll { began, ended, offer }).clone()
    }

    async fn offer(&self, spec: &PullSpec, slot: &Slot) -> Result<String, String> {
        let source = &spec.source;
        if let Some((copy, (digest, _))) = slot.snapshot.as_ref().zip(spec.snapshot()) {
            let registry = images::cluster(&self.images);
            return match timeout(
                DOWNLOAD_TIMEOUT,
                copy.complete(&registry, &source.snapshot, digest),
            )
            .await
            {
                Ok(Ok(())) => Ok(String::new()),
                Ok(Err(error)) => Err(format!("spec.source.snapshot, which a bundle brings: {error}")),
                Err(_) => Err("spec.source.snapshot: the nodes have not sent it in time".to_owned()),
            };
        }
        if is_pinned(spec) {
            return Ok(String::new());
        }
        let is_chart = source.chart.is_some() && !source.has_tree();
        match process::run(spec, if is_chart { DOWNLOAD_TIMEOUT } else { TIMEOUT }).await? {
            (Outcome::Offered(text), _) => Ok(text),
            (other, _) => Err(format!("unexpected answer {other:?}")),
        }
    }

    fn slot(&self, spec: &PullSpec) -> Arc<Slot> {
        let key = key(spec);
        let mut slots = self.slots.locked();
        if let Some(slot) = slots.get(&key).and_then(Weak::upgrade) {
            return slot;
        }
        let slot = Arc::new(Slot {
            last: tokio::sync::Mutex::default(),
            snapshot: spec.snapshot().map(|(_, directory)| SnapshotCopy(directory)),
        });
        slots.retain(|_, slot| slot.strong_count() > 0);
        slots.insert(key, Arc::downgrade(&slot));
        slot
    }
}

fn is_pinned(spec: &PullSpec) -> bool {
    spec.source.git.as_ref().is_some_and(|git| !git.commit.is_empty())
}

fn key(spec: &PullSpec) -> String {
    let source = &spec.source;
    if let Some((digest, _)) = spec.snapshot() {
        return digest.hex();
    }
    if let Some(chart) = source.chart.as_ref().filter(|_| !source.has_tree()) {
        let has_index = ChartVersion::has_index(&chart.repository);
        let own = (!has_index).then_some((&chart.name, &chart.version, &chart.digest));
        return hash(&(
            chart.repository.trim_end_matches('/'),
            &spec.chart_credentials,
            own,
        ));
    }
    let among = source.git.is_none().then_some((&source.path, &source.keys));
    hash(&(source.location(), is_pinned(spec), &spec.credentials, among))
}
