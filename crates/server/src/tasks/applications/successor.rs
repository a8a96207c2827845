//! [`Successor`]: watches the source while a release waits, so that the commit which repairs it does not wait for its timeout.

use std::time::Duration;

use skep_api::{Application, ApplicationSource, Job, ObjectMeta, Pod, PodPhase, ReleasePhase, Resource};
use skep_deploy_pull_plan::{
    PullSpec, Reason, choose_revision, is_sync_requested, short_revision, unmet_dependency,
};
use skep_state::State;
use tokio::time::{Instant, sleep};

use super::{
    polls::{Polls, Subscription},
    sites::Sites,
    spec,
    status::write_condition,
};
use crate::{clock::now, replica::Replica};

/// Most releases end within this time, and so also those of a repository that gets a commit every few seconds.
const GRACE: Duration = Duration::from_secs(20);

/// Between two reads of the application. The source is still polled at its own interval.
const TICK: Duration = Duration::from_secs(2);

pub(super) struct Successor<'a> {
    pub replica: &'a Replica,
    pub polls: &'a Polls,
    pub sites: &'a Sites,
    /// As it was before the pull.
    pub app: &'a Application,
    pub spec: &'a PullSpec,
    pub revision: &'a str,
}

impl Successor<'_> {
    /// Returns when another revision or other settings can be installed. Until then, it reports the pull as `Progressing`.
    pub(super) async fn wait(&self) {
        // The start of a pull has outdated these.
        if matches!(
            self.app.sync_reason(),
            "Suspended" | "DependencyNotReady" | "Misconfigured"
        ) {
            self.report_progress().await;
        }
        while self.installing().is_none() {
            sleep(TICK).await;
        }
        sleep(GRACE).await;
        self.report_progress().await;
        let mut subscription = Subscription::default();
        let mut seen = requests(self.app);
        loop {
            if let Some(live) = self.installing() {
                let is_requested = std::mem::replace(&mut seen, requests(&live)) != seen;
                if self.find(&live, is_requested, &mut subscription).await.is_some() {
                    return;
                }
            }
            sleep(TICK).await;
        }
    }

    async fn report_progress(&self) {
        let message = format!("{} is being installed", short_revision(self.revision));
        let status = self.app.status.source.clone().unwrap_or_default();
        write_condition(self.replica, self.app, &status, Reason::Progressing.with(message))
            .await
            .ok();
    }

    /// The application, while its last release is pending. A download is never given up.
    fn installing(&self) -> Option<Application> {
        let state = self.replica.view();
        let app = state.get::<Application>(&self.app.key())?;
        (app.spec.releases.last()?.phase == ReleasePhase::Pending).then(|| app.clone())
    }

    /// The revision that would be installed next, if it may take this one's place now.
    async fn find(
        &self,
        live: &Application,
        is_requested: bool,
        subscription: &mut Subscription,
    ) -> Option<String> {
        let source = live.spec.source.as_ref()?;
        let is_forced = requests(live)[0] != requests(self.app)[0] && is_sync_requested(live);
        if !is_forced
            && source
                .window
                .as_ref()
                .is_some_and(|window| window.closed_until(now()).is_some())
        {
            return None;
        }
        if !source.site.is_empty() {
            return self.find_in_channel(live);
        }
        let mut next = spec::of(self.replica, live, source).ok()?;
        // A process cleans its directory up.
        next.directory.as_mut_os_string().push("-poll");
        let age = if is_requested {
            Duration::ZERO
        } else {
            source.every()
        };
        let since = Instant::now().checked_sub(age).unwrap_or_else(Instant::now);
        let offer = self.polls.get(&next, subscription, since).await.offer.ok()?;
        let revision = choose_revision(source, &offer)
            .ok()
            .filter(|one| !one.is_empty())?;
        let state = self.replica.view();
        let is_other = revision != self.revision || spec::settings(&next) != spec::settings(self.spec);
        let is_due = is_other
            && unmet_dependency(live, &revision, &|key| state.get(key)).is_none()
            && !is_hook_running(&state, live);
        is_due.then_some(revision)
    }

    /// Reports go out during a release, so the channel's last answer is current. A halted channel offers the installed revision.
    fn find_in_channel(&self, live: &Application) -> Option<String> {
        let revision = self.sites.last_offer(live);
        let installed = live.status.source.as_ref().map_or("", |status| &status.revision);
        let state = self.replica.view();
        let is_due = !["", installed, self.revision].contains(&revision.as_str())
            && unmet_dependency(live, &revision, &|key| state.get(key)).is_none()
            && !is_hook_running(&state, live);
        is_due.then_some(revision)
    }
}

fn requests(app: &Application) -> [Option<String>; 2] {
    [ApplicationSource::SYNC, ApplicationSource::CHECK].map(|key| app.metadata.annotations.get(key).cloned())
}

/// The next release would delete a migration in its middle. Helm's hooks are in no list, so any hook in the namespaces counts.
fn is_hook_running(state: &State, app: &Application) -> bool {
    let is_hook = |meta: &ObjectMeta| {
        let of_charts = app.spec.charts.iter().filter_map(|chart| chart.split('/').next());
        let mut namespaces = of_charts.chain(app.spec.objects.iter().map(|object| &*object.namespace));
        ["helm.sh/hook", "argocd.argoproj.io/hook"]
            .iter()
            .any(|key| meta.annotations.contains_key(key))
            && namespaces.any(|namespace| namespace == meta.namespace)
    };
    state
        .list::<Job>(None)
        .any(|job| job.status.ready > 0 && is_hook(&job.metadata))
        || state
            .list::<Pod>(None)
            .any(|pod| pod.status.phase == PodPhase::Running && is_hook(&pod.metadata))
}
