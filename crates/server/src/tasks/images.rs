//! Keeps as many copies of each image as the settings ask for.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use skep_api::Kind;
use skep_image_transfer::{Member, Settings};
use skep_proto::ImageEntry;
use skep_sys::Locked;
use tokio::time::Instant;

use crate::{
    failure::Failure,
    images::{Images, entries, hub},
    tasks::{
        queue::{KeyedQueue, Requeue, When},
        runner::Task,
    },
};

const RETRY_INTERVAL: Duration = Duration::from_secs(15);

/// Copies can also vanish without a change of the state, as with a damaged disk.
const RECOUNT_INTERVAL: Duration = Duration::from_secs(3600);

/// Counts the copies when the catalog, the nodes or the settings change.
pub(super) struct ImageCopies {
    images: Arc<Images>,
    /// The inputs of the last count, and when the next is due without a change of them.
    last: Mutex<Option<(Inputs, Instant)>>,
}

type Inputs = (Vec<ImageEntry>, Vec<Member>, Settings);

impl ImageCopies {
    pub(super) fn new(images: Arc<Images>) -> Self {
        Self {
            images,
            last: Mutex::default(),
        }
    }
}

impl Task for ImageCopies {
    const NAME: &'static str = "image-copies";
    const DEBOUNCE: Duration = Duration::from_secs(1);
    const BUDGET: Option<Duration> = None;

    type Queue = KeyedQueue<When>;

    fn queue(&self) -> Self::Queue {
        KeyedQueue::new(When(|_| true))
    }

    async fn reconcile(&self, (): ()) -> Result<Requeue, Failure> {
        let hub = hub(&self.images);
        let state = self.images.replica.view();
        if state.count(Kind::Image) == 0 {
            *self.last.locked() = None;
            return Ok(Requeue::OnChange);
        }
        let inputs = (entries(&state), hub.0.members(), hub.0.settings());
        drop(state);
        if let Some((counted, due)) = &*self.last.locked()
            && *counted == inputs
            && *due > Instant::now()
        {
            return Ok(Requeue::After(due.saturating_duration_since(Instant::now())));
        }
        let is_settled = Box::pin(hub.replicate()).await.unwrap_or(false);
        let interval = if is_settled {
            RECOUNT_INTERVAL
        } else {
            RETRY_INTERVAL
        };
        *self.last.locked() = Some((inputs, Instant::now() + interval));
        Ok(Requeue::After(interval))
    }
}
