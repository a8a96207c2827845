//! [`Reports`]: has each site report at its interval, and soon after a change.

use std::{sync::Arc, time::Duration};

use skep_api::{Application, Kind, Object, ObjectKey, Pod, Resource};
use skep_deploy_pull_plan::site::{Share, site_secret_name};
use skep_state::{State, StateEvent};
use skep_sys::Locked;
use tokio::time::Instant;

use super::{Sites, observe};
use crate::{
    failure::Failure,
    tasks::{
        applications::wakes::is_for,
        queue::{KeyedQueue, Requeue, WakeFilter},
        runner::Task,
    },
};

/// Between two reports of this task, so that a site whose pods flap does not fill its link.
const PAUSE: Duration = Duration::from_secs(3);

pub(in crate::tasks::applications) struct Reports {
    pub sites: Arc<Sites>,
    /// See [`is_for`].
    pub server: Option<String>,
}

pub(in crate::tasks) struct Changes(Option<String>);

impl Task for Reports {
    const NAME: &'static str = "site-reports";
    const CONCURRENCY: usize = 8;
    const BUDGET: Option<Duration> = Some(super::REPORT_TIMEOUT);

    type Queue = KeyedQueue<Changes>;

    fn queue(&self) -> Self::Queue {
        KeyedQueue::new(Changes(self.server.clone()))
    }

    async fn reconcile(&self, (_, key): (Kind, ObjectKey)) -> Result<Requeue, Failure> {
        let replica = &self.sites.puller.replica;
        let app = replica
            .view()
            .get::<Application>(&key)
            .filter(|app| reports(app, self.server.as_deref()))
            .cloned();
        let Some((app, source)) = app
            .as_ref()
            .and_then(|app| Some((app, app.spec.source.as_ref()?)))
        else {
            self.sites.forget(&key).await;
            return Ok(Requeue::OnChange);
        };
        let site = self.sites.site(app);
        // Also between reports: a crash counts only after the release was seen healthy.
        drop(observe::spec(replica, &key, &mut site.notes.locked()));
        let ended = site.last.lock().await.as_ref().map(|last| last.ended);
        if let Some(rest) = ended.and_then(|ended| PAUSE.checked_sub(ended.elapsed())) {
            return Ok(Requeue::After(rest));
        }
        // While the pull polls on time, its reports are enough.
        let interval = source.every() + source.every() / 8;
        let since = Instant::now().checked_sub(interval).unwrap_or_else(Instant::now);
        let (_, ended) = self.sites.exchange(&key, since).await;
        Ok(Requeue::After(interval.saturating_sub(ended.elapsed())))
    }
}

impl WakeFilter for Changes {
    type Key = (Kind, ObjectKey);

    fn all(&self, state: &State) -> Vec<Self::Key> {
        let own = state
            .list::<Application>(None)
            .filter(|app| reports(app, self.0.as_deref()));
        own.map(|app| (Kind::Application, app.key())).collect()
    }

    fn woken_by(&self, state: &State, event: &StateEvent) -> Vec<Self::Key> {
        let signs = |object: &Option<Arc<Object>>| {
            object
                .as_deref()
                .and_then(Pod::from_object)
                .map(observe::signs_of)
        };
        match event.kind {
            Kind::Application => {
                let reported = event
                    .before
                    .as_deref()
                    .and_then(Application::from_object)
                    .filter(|app| reports(app, self.0.as_deref()));
                self.all(state)
                    .into_iter()
                    .chain(reported.map(|app| (Kind::Application, app.key())))
                    .collect()
            }
            Kind::Secret if event.key.name.starts_with(&site_secret_name("")) => self.all(state),
            Kind::Pod
                if signs(&event.before).unwrap_or_default() != signs(&event.after).unwrap_or_default() =>
            {
                self.all(state)
            }
            _ => Vec::new(),
        }
    }
}

/// A suspended site that shares nothing stays silent, as it did in 1.0.0.
fn reports(app: &Application, server: Option<&str>) -> bool {
    let source = app
        .spec
        .source
        .as_ref()
        .filter(|source| !source.site.is_empty() && is_for(source, server));
    source.is_some_and(|source| !app.is_dropped() && (!source.suspend || Share::of(app) > Share::Health))
}
