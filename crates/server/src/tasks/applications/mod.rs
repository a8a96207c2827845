//! Pulls the releases of applications that have a source.
//!
//! The server only decides, in [`skep_deploy_pull_plan`]. A process of its own fetches, renders and installs, through the API and with
//! the rights of the source's ServiceAccount ([`process`]).
//! While nothing changes, a run costs one poll of the source, and writes nothing.

mod executor;
mod polls;
pub(crate) mod probe;
mod process;
mod sites;
mod slots;
mod snapshot_copy;
mod spec;
mod status;
mod successor;
mod wakes;

use std::{
    collections::BTreeMap,
    convert::Infallible,
    sync::{Arc, Mutex},
    time::Duration,
};

use skep_api::{Application, Kind, ObjectKey};
use skep_proto::Part;
use skep_sys::Locked;

use self::{
    executor::{Executor, Tracked},
    polls::Polls,
    sites::{Reports, Sites},
    slots::Slots,
    wakes::{Touched, Wakes},
};
use super::{
    queue::{KeyedQueue, Requeue},
    runner::{Runner, Task},
};
use crate::{client_process::Connections, failure::Failure, images::Images, replica::Replica};

/// How long a poll that is due may wait for the pulls of other applications.
const DELAY_MAX: Duration = Duration::from_mins(30);

/// The handles of pulls.
#[derive(Clone)]
pub(crate) struct Puller {
    pub replica: Arc<Replica>,
    pub connections: Connections,
    pub images: Arc<Images>,
}

/// The task for the sources that name one server, or none.
struct Pulls {
    puller: Puller,
    /// See [`wakes::is_for`].
    server: Option<String>,
    polls: Polls,
    sites: Arc<Sites>,
    slots: Slots,
    touched: Touched,
    tracked: Mutex<BTreeMap<ObjectKey, Tracked>>,
}

impl Puller {
    /// Pulls the sources that name this server, whether it leads or not, until the server ends.
    pub(crate) async fn run_as(self, runner: Arc<Runner>, server: String) {
        let shutdown = self.replica.shutdown.clone();
        shutdown
            .run_until_cancelled(self.run(&runner, Some(server)))
            .await;
    }

    /// Runs the pulls of the sources for `server`, and beside them the reports of those that name a site.
    pub(super) async fn run(&self, runner: &Arc<Runner>, server: Option<String>) -> Infallible {
        let sites = Arc::new(Sites::new(self.clone()));
        let reports = Reports {
            sites: sites.clone(),
            server: server.clone(),
        };
        let pulls = Pulls {
            polls: Polls::new(self.images.clone()),
            puller: self.clone(),
            sites,
            server,
            slots: Slots::default(),
            touched: Touched::default(),
            tracked: Mutex::default(),
        };
        futures::future::select(runner.run(pulls), runner.run(reports))
            .await
            .factor_first()
            .0
    }
}

impl Task for Pulls {
    const NAME: &'static str = "applications";
    /// The [`Slots`] limit the work.
    const CONCURRENCY: usize = usize::MAX;
    const BUDGET: Option<Duration> = None;

    type Queue = KeyedQueue<Wakes>;

    fn queue(&self) -> Self::Queue {
        KeyedQueue::new(Wakes {
            server: self.server.clone(),
            touched: self.touched.clone(),
        })
    }

    async fn reconcile(&self, (_, key): (Kind, ObjectKey)) -> Result<Requeue, Failure> {
        // A parent that removes its child holds a slot, and waits for the child to report its stop.
        let waits = self
            .puller
            .replica
            .view()
            .get::<Application>(&key)
            .and_then(process::active_source)
            .map(slots::waits_for_others);
        let _slot = match waits {
            Some(waits) => self.slots.take(&key.namespace, waits).await,
            None => Vec::new(),
        };
        Box::pin(self.reconcile_application(key)).await
    }
}

impl Pulls {
    async fn reconcile_application(&self, key: ObjectKey) -> Result<Requeue, Failure> {
        let state = self.puller.replica.view();
        let tracked = self.tracked.locked().remove(&key);
        let app = state.get::<Application>(&key).cloned();
        drop(state);
        let mut tracked = tracked.unwrap_or_default();
        tracked.next = None;
        if self.touched.locked().remove(&key) {
            tracked.memory.invalidate_comparison();
        }
        let source = app.as_ref().and_then(|app| app.spec.source.as_ref());
        let (Some(app), Some(source)) = (
            &app,
            source.filter(|source| wakes::is_for(source, self.server.as_deref())),
        ) else {
            tracked.discard_files().await;
            let replica = &self.puller.replica;
            let is_member = |name: &str| {
                replica
                    .store
                    .peers()
                    .borrow()
                    .iter()
                    .any(|member| member.name == name)
            };
            match (&app, source) {
                (Some(app), None) => status::clear_status(replica, app).await?,
                (Some(app), Some(source)) if !source.server.is_empty() && !is_member(&source.server) => {
                    status::report_unknown_server(replica, app, source).await?;
                }
                _ => {}
            }
            return Ok(Requeue::OnChange);
        };
        let executor = Executor {
            puller: &self.puller,
            polls: &self.polls,
            sites: &self.sites,
            app,
            source,
        };
        let again = executor.run(&mut tracked).await;
        if let Ok(Requeue::After(pause)) = again {
            let (ledger, name) = (
                &self.puller.replica.evidence,
                format!("poll of application {key}"),
            );
            tracked.next = Some(ledger.witness(Part::Task, name, pause.saturating_add(DELAY_MAX)));
        }
        self.tracked.locked().insert(key, tracked);
        again
    }
}
