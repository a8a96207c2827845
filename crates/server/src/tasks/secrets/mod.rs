//! While this server leads, syncs ExternalSecrets and SealedSecrets and reminds of old Secrets. Every server serves the sealing
//! keys, and audits the Secrets that it hands out. The logic is in `skep_secrets`.

pub(crate) mod sync;
mod transport;

use std::{convert::Infallible, future::pending, sync::Arc, time::Duration};

use futures::{StreamExt, stream::FuturesUnordered};
use skep_secrets::{Schedule, Sources};
use tokio::time::sleep;

use crate::{clock::now, core::Core};

/// The most objects that are worked on at once.
const AT_ONCE: usize = 16;

/// The longest sleep: the clock may be set meanwhile.
const SLEEP_MAX: Duration = Duration::from_secs(600);

/// Runs until dropped.
pub(crate) async fn keep_secrets(core: &Arc<Core>) -> Infallible {
    let sources = Sources::new(
        core.secret_sources.clone(),
        Box::new(transport::Outbound(core.clone())),
    );
    let mut revisions = core.revisions();
    let mut schedule = Schedule::default();
    let mut running = FuturesUnordered::new();
    loop {
        revisions.mark_unchanged();
        schedule.follow(&core.view(), now());
        while running.len() < AT_ONCE
            && let Some(name) = schedule.take(now())
        {
            let sources = &sources;
            running.push(Box::pin(async move {
                (sync::run(core, sources, name.0, &name.1).await, name)
            }));
        }
        let next = schedule.next_at().filter(|_| running.len() < AT_ONCE);
        let pause = next.map(|at| at.since(now()).min(SLEEP_MAX));
        tokio::select! {
            biased;
            Some((done, name)) = running.next() => {
                schedule.done(name, done.written, done.again_in.map(|pause| now().plus(pause)), now());
            }
            changed = revisions.changed() => if changed.is_err() { return pending().await },
            () = sleep(pause.unwrap_or_default()), if pause.is_some() => {}
        }
    }
}
