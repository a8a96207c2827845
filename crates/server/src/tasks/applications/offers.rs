//! [`Offers`]: what sources offer, shared by the applications that have the same one.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use skep_deploy_pull_plan::{Order, Outcome};
use skep_sys::Locked;
use tokio::time::Instant;

use super::{order::hash, process};

/// For one look at a source.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The last look at a source.
type Slot = Arc<tokio::sync::Mutex<Option<Look>>>;

#[derive(Clone)]
pub(super) struct Look {
    began: Instant,
    pub ended: Instant,
    pub offer: Result<Arc<str>, String>,
}

/// By a hash of all that a look depends on. A slot lasts as long as an application holds it.
#[derive(Default)]
pub(super) struct Offers(Mutex<BTreeMap<String, Slot>>);

/// An application's hold on the slot of its source.
#[derive(Default)]
pub(super) struct Hold(Option<Slot>);

impl Offers {
    /// A look that began at `since` or later.
    pub(super) async fn get(&self, order: &Order, hold: &mut Hold, since: Instant) -> Look {
        let source = &order.source;
        let among = source.git.is_none().then_some((&source.path, &source.keys));
        let key = hash(&(
            source.location(),
            &order.credentials,
            among,
            &source.site,
            &order.report,
        ));
        let slot = {
            let mut slots = self.0.locked();
            if !slots.contains_key(&key) {
                slots.retain(|_, slot| Arc::strong_count(slot) > 1);
            }
            hold.0.insert(slots.entry(key).or_default().clone())
        };
        let mut last = slot.lock().await;
        if let Some(look) = last.as_ref().filter(|look| look.began >= since) {
            return look.clone();
        }
        let began = Instant::now();
        let offer = match process::run(order, TIMEOUT).await.map(|(outcome, _)| outcome) {
            Ok(Outcome::Offered(text)) => Ok(text.into()),
            Ok(other) => Err(format!("unexpected answer {other:?}")),
            Err(why) => Err(why),
        };
        let ended = Instant::now();
        last.insert(Look { began, ended, offer }).clone()
    }
}
