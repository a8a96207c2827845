//! The features of a server that the trial of an upgrade probes.

use std::{path::Path, sync::Arc, time::Duration};

use futures::future::BoxFuture;
use skep_api::BackupSchedule;
use skep_state::State;
use skep_upgrade::{Feature, Finding, Host, Prober};
use tokio::{sync::SetOnce, time::sleep};

use super::handles::Handles;
use crate::{
    client_process::Connections,
    dashboard::operation_probe,
    replica::Replica,
    tasks::{backup_probe, pull_probe},
};

const READ_INTERVAL: Duration = Duration::from_millis(300);

struct Probes {
    replica: Arc<Replica>,
    connections: Connections,
    /// `None` in a cluster of one machine.
    name: Option<String>,
    /// From the first state that this server has read, before its tasks overwrite the statuses of the previous program.
    evidence: SetOnce<Vec<Feature>>,
}

/// Offers the probes to the host at once. The future keeps them until the server ends.
pub(super) fn offer(handles: &Handles, host: &Host) -> impl Future<Output = ()> + use<> {
    let identity = handles.membership.identity.as_ref();
    let probes = Arc::new(Probes {
        replica: handles.replica.clone(),
        connections: handles.tunneled.sender.clone(),
        name: identity.map(|identity| identity.member().name),
        evidence: SetOnce::new(),
    });
    let prober: Arc<dyn Prober> = probes.clone();
    host.add_prober(&prober);
    async move {
        let shutdown = &probes.replica.shutdown;
        shutdown.run_until_cancelled(probes.collect_evidence()).await;
        shutdown.cancelled().await;
    }
}

impl Probes {
    async fn collect_evidence(&self) {
        while self.replica.read(false).await.is_err() {
            sleep(READ_INTERVAL).await;
        }
        let state = self.replica.view();
        let has_pulled =
            pull_probe::answered_sources(&state).any(|source| self.is_only_one_for(&source.server));
        let has_backed_up = state.list::<BackupSchedule>(None).any(|schedule| {
            let last = schedule.status.last_attempt.as_ref();
            last.is_some_and(|attempt| attempt.error.is_empty())
                && self.is_only_one_for(&schedule.spec.server)
        });
        let worked = [(Feature::Pulls, has_pulled), (Feature::Backups, has_backed_up)];
        let worked = worked
            .into_iter()
            .filter_map(|(feature, has)| has.then_some(feature));
        self.evidence.set(worked.collect()).ok();
    }

    /// True if no other server does the work of an object that names this server, or none.
    fn is_only_one_for(&self, server: &str) -> bool {
        self.name.as_deref() == Some(server) || self.replica.store.peers().borrow().len() <= 1
    }

    /// True if this server does the work of an object that names this server, or none, at least while it leads.
    fn may_work_for(&self, server: &str) -> bool {
        server.is_empty() || self.is_only_one_for(server)
    }

    fn needs_git(&self, state: &State) -> bool {
        pull_probe::git_sources(state).any(|source| self.is_only_one_for(&source.server))
    }

    fn has_schedule(&self, state: &State) -> bool {
        let mut schedules = state.list::<BackupSchedule>(None);
        schedules.any(|schedule| self.may_work_for(&schedule.spec.server))
    }
}

impl Prober for Probes {
    fn probe<'a>(&'a self, feature: Feature, scratch: &'a Path) -> BoxFuture<'a, Finding> {
        let state = self.replica.view();
        let needs_git = self.needs_git(&state);
        let has_schedule = self.has_schedule(&state);
        Box::pin(async move {
            match feature {
                Feature::Pulls => pull_probe::run(needs_git).await,
                Feature::Backups if has_schedule => backup_probe::run(&self.replica, scratch).await,
                Feature::Operations => operation_probe::run(&self.replica, &self.connections).await,
                Feature::Backups | Feature::Dns | Feature::Proxy | Feature::Exec => Finding::Unused,
            }
        })
    }

    fn evidence(&self) -> BoxFuture<'_, Vec<Feature>> {
        Box::pin(async { self.evidence.wait().await.clone() })
    }
}
