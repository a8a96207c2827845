//! Issues and renews certificates while this server leads.
//!
//! `skep_controllers::certificates` decides, `skep_certificates` signs. Each Certificate and issuer is looked at when something
//! that it depends on changes, and when its time has come; several at once, as an ACME server takes a while.

mod acme;
mod answers;
mod certificate;
mod issuer;
mod queue;
mod record;

use std::{convert::Infallible, future::pending, sync::Arc, time::Duration};

use skep_api::{Kind, Time};
use tokio::{task::JoinSet, time::sleep};

use self::queue::{Queue, Work};
use crate::{clock::now, core::Core};

/// The most certificates and issuers that are worked on at once.
const AT_ONCE: usize = 8;

/// The longest sleep: the clock may be set meanwhile.
const SLEEP_MAX: Duration = Duration::from_secs(600);

/// The pause after the state could not be read or written.
const FAILURE_PAUSE: Duration = Duration::from_secs(5);

/// Runs until dropped.
pub(crate) async fn keep_certificates(core: &Arc<Core>) -> Infallible {
    answers::clear(core).await;
    let mut revisions = core.revisions();
    let mut queue = Queue::default();
    let mut running = JoinSet::new();
    loop {
        revisions.borrow_and_update();
        queue.follow(&core.view());
        while running.len() < AT_ONCE
            && let Some(work) = queue.take(now())
        {
            running.spawn(look(core.clone(), work));
        }
        let next = queue.next_at().filter(|_| running.len() < AT_ONCE);
        let timer = async {
            match next {
                Some(at) => sleep(at.since(now()).min(SLEEP_MAX)).await,
                None => pending().await,
            }
        };
        tokio::select! {
            changed = revisions.changed() => if changed.is_err() { return pending().await },
            Some(done) = running.join_next() => {
                let (work, again_at) = done.expect("none of them panics");
                queue.done(&work, again_at);
            }
            () = timer => {}
        }
    }
}

/// Does what is to be done now; returns when to look again even without a change.
async fn look(core: Arc<Core>, work: Work) -> (Work, Option<Time>) {
    let looked = match work.kind {
        Kind::Certificate => certificate::look(&core, &work.key, work.is_changed).await,
        kind => issuer::look(&core, kind, &work.key).await,
    };
    let again_at = looked.unwrap_or_else(|failure| {
        let why = tonic::Status::from(failure);
        tracing::warn!(kind = %work.kind, key = %work.key, why = why.message(), "not looked after");
        Some(now().plus(FAILURE_PAUSE))
    });
    (work, again_at)
}
