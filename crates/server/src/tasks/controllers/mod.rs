//! The leader's loop: runs controllers and scheduler for what has changed, and writes their changes in one entry.

mod entry;
mod incident;
mod journal;
mod pod_admission;
mod term;
mod watchdog;

use std::sync::Arc;

use skep_controllers::incidents::Cause;

use crate::{
    core::Core,
    tasks::{
        self, autoscaling::autoscale, bootstrap::bootstrap, certificates::keep_certificates,
        checks::run_checks, keep_signing, secrets::keep_secrets,
    },
};

pub(crate) use self::journal::Journal;
pub(crate) use self::pod_admission::PodAdmission;

/// Runs the loop whenever this server is the leader, until the server ends. Without a journal, it runs no controllers.
pub(crate) async fn lead(core: Arc<Core>, journal: Option<Arc<Journal>>) {
    let mut leadership = core.store.leadership();
    loop {
        let leads = leadership.wait_for(|leads| *leads);
        tokio::select! {
            leads = leads => if leads.is_err() { return },
            () = core.shutdown.cancelled() => return,
        }
        let lost = {
            let mut leadership = leadership.clone();
            async move { drop(leadership.wait_for(|leads| !*leads).await) }
        };
        tracing::info!("leading");
        create_initial_objects(&core).await;
        tokio::select! {
            () = govern(&core, journal.as_ref()) => {}
            () = lost => tracing::info!("no longer the leader"),
            () = core.shutdown.cancelled() => return,
        }
    }
}

/// Runs a term, and restarts with a full resync when the state's format is raised or a step hangs.
async fn govern(core: &Arc<Core>, journal: Option<&Arc<Journal>>) {
    let Some(journal) = journal else {
        incident::record_surely(core, journal::Line::default(), Cause::Disabled).await;
        return std::future::pending().await;
    };
    if let Some(step) = journal.culprit() {
        incident::record_surely(core, step, Cause::Crashed).await;
        journal.forget_crashes();
    }
    loop {
        tokio::select! {
            ended = term::run(core, journal) => if ended.is_some() { return },
            never = keep_certificates(core) => match never {},
            never = keep_secrets(core) => match never {},
            never = run_checks(core) => match never {},
            never = keep_signing(core) => match never {},
            never = autoscale(core) => match never {},
            never = tasks::keep_published(core) => match never {},
            () = tasks::raise_when_all_know(core) => create_initial_objects(core).await,
        }
    }
}

/// Only in a cluster of several servers: a single server has created them before it is ready.
async fn create_initial_objects(core: &Core) {
    if core.peers.is_some()
        && let Err(failure) = bootstrap(core).await
    {
        tracing::warn!(
            why = tonic::Status::from(failure).message(),
            "cannot create the cluster's initial objects"
        );
    }
}
