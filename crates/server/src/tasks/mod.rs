//! The leader's background tasks.
//!
//! [`controllers`] runs the pure controllers and the scheduler, one log entry for each pass. Work that waits for something
//! outside the state, such as an ACME server or a pod's metrics, is a [`Task`](runner::Task) of the [`Runner`].

mod applications;
mod autoscaling;
mod backups;
mod bootstrap;
mod certificates;
mod checks;
mod controllers;
mod extension_contents;
mod extensions;
mod format;
mod images;
mod journal;
mod pod_api;
mod policy_types;
mod queue;
mod runner;
mod secrets;
mod signer;
mod standard_objects;
pub(crate) mod upgrade;
mod wireguard;

use std::{convert::Infallible, future::pending, sync::Arc};

use futures::future::{BoxFuture, select_all};
use skep_server_certificates::acme::dns01;
use skep_server_secrets::LocalSources;

pub(crate) use self::{
    applications::{Puller, probe as pull_probe},
    autoscaling::Autoscaling,
    backups::{Backups, probe as backup_probe},
    bootstrap::bootstrap,
    controllers::Controllers,
    journal::Journal,
    runner::{Results, Runner},
};
use self::{
    autoscaling::{NodeAutoscaling, PodAutoscaling, Provisioning},
    certificates::Certificates,
    checks::Checks,
    extension_contents::ExtensionContents,
    extensions::Extensions,
    images::ImageCopies,
    pod_api::PodApi,
    policy_types::PolicyTypes,
    secrets::SecretSync,
    signer::Signer,
    wireguard::Wireguard,
};
use crate::{images::Images, membership::Membership, network::Network, streams::Streams};

/// The handles of the leader's tasks.
pub(crate) struct Leader {
    pub runner: Arc<Runner>,
    pub membership: Arc<Membership>,
    pub controllers: Arc<Controllers>,
    pub autoscaling: Arc<Autoscaling>,
    pub images: Arc<Images>,
    pub network: Arc<Network>,
    pub streams: Arc<Streams>,
    pub secret_sources: LocalSources,
    pub dns01: dns01::Settings,
    pub puller: Puller,
}

impl Leader {
    /// Runs the tasks whenever this server leads, until it ends. Without a journal, it only keeps the copies of images.
    pub(crate) async fn run(self, journal: Option<Arc<Journal>>) {
        let replica = &self.membership.replica;
        let mut leadership = replica.store.leadership();
        loop {
            tokio::select! {
                leads = leadership.wait_for(|leads| *leads) => if leads.is_err() { return },
                () = replica.shutdown.cancelled() => return,
            }
            tracing::info!("leading");
            self.create_initial_objects().await;
            tokio::select! {
                () = self.run_terms(journal.as_ref()) => {}
                never = self.runner.run(ImageCopies::new(self.images.clone())) => match never {},
                () = async { drop(leadership.wait_for(|leads| !*leads).await) } => tracing::info!("no longer the leader"),
                () = replica.shutdown.cancelled() => return,
            }
        }
    }

    /// Runs a term, and restarts with a full resync when the state's format is raised or a step hangs.
    async fn run_terms(&self, journal: Option<&Arc<Journal>>) {
        self.controllers.report_start(journal).await;
        let Some(journal) = journal else {
            return pending().await;
        };
        self.runner.keep_journal(journal);
        loop {
            tokio::select! {
                ended = controllers::run(&self.controllers, journal) => if ended.is_some() { return },
                never = self.run_tasks() => match never {},
                () = format::raise_when_all_know(&self.membership) => self.create_initial_objects().await,
            }
        }
    }

    async fn run_tasks(&self) -> Infallible {
        let runner = &self.runner;
        let replica = &self.membership.replica;
        let tasks: [BoxFuture<'_, Infallible>; _] = [
            Box::pin(async {
                let certificates =
                    Certificates::start(self.network.clone(), self.streams.clone(), self.dns01.clone()).await;
                runner.run(certificates).await
            }),
            runner.run(SecretSync::new(&self.streams, self.secret_sources.clone())),
            runner.run(Checks::new(self.streams.clone())),
            runner.run(Extensions(self.streams.clone())),
            runner.run(ExtensionContents(self.streams.clone())),
            runner.run(Signer(replica.clone())),
            runner.run(PodAutoscaling(self.autoscaling.clone())),
            runner.run(Provisioning(self.autoscaling.clone())),
            runner.run(NodeAutoscaling(self.autoscaling.clone())),
            Box::pin(
                self.puller
                    .run(runner, self.membership.identity.as_ref().map(|_| String::new())),
            ),
            runner.run(Backups {
                writer: self.controllers.writer.clone(),
                images: self.images.clone(),
                repositories: Default::default(),
                watches: Default::default(),
                streams: self.streams.clone(),
                server: self.membership.identity.as_ref().map(|_| String::new()),
            }),
            runner.run(PodApi(replica.clone())),
            runner.run(PolicyTypes(replica.clone())),
            runner.run(Wireguard(replica.clone())),
        ];
        select_all(tasks).await.0
    }

    /// Only in a cluster of several servers: a single server has created them before it is ready.
    async fn create_initial_objects(&self) {
        if self.membership.peers.is_some()
            && let Err(failure) = bootstrap(&self.membership).await
        {
            tracing::warn!(
                why = tonic::Status::from(failure).message(),
                "cannot create the cluster's initial objects"
            );
        }
    }
}
