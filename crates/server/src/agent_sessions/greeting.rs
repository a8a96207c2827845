//! The cluster's configuration for agents: the servers to dial, the CAs to trust, the alert policies, and the logs to ship.

use std::{sync::Arc, time::Duration};

use skep_api::{AlertPolicy, Kind};
use skep_controllers::heartbeat;
use skep_proto::Welcome;
use tokio::sync::watch;

use crate::{agent_sessions::Sessions, alerts, membership::Membership, telemetry};

/// Interval for polling the CAs, which change once in years, and the number of nodes.
const POLL_INTERVAL: Duration = Duration::from_secs(5);

const DEBOUNCE: Duration = Duration::from_millis(500);

/// The welcome of the moment; the same for every agent.
#[derive(Debug, Default)]
pub(crate) struct Greeting(watch::Sender<Arc<Welcome>>);

impl Greeting {
    /// Subscribes to the welcome message, which is sent again whenever it changes.
    pub(crate) fn subscribe(&self) -> watch::Receiver<Arc<Welcome>> {
        self.0.subscribe()
    }

    /// Brings the welcome up to date.
    pub(crate) fn refresh(&self, membership: &Membership) {
        let welcome = welcome(membership);
        self.0.send_if_modified(|current| {
            let changed = **current != welcome;
            if changed {
                *current = Arc::new(welcome);
            }
            changed
        });
    }
}

/// Keeps the welcome up to date until the server ends.
pub(crate) async fn refresh_greeting(sessions: Arc<Sessions>) {
    let mut peers = sessions.replica.store.peers();
    loop {
        peers.borrow_and_update();
        sessions.greeting.refresh(&sessions.membership);
        tokio::select! {
            Ok(()) = peers.changed() => {}
            () = tokio::time::sleep(POLL_INTERVAL) => {}
            () = sessions.replica.shutdown.cancelled() => return,
        }
    }
}

fn welcome(membership: &Membership) -> Welcome {
    let servers = membership
        .replica
        .store
        .peers()
        .borrow()
        .iter()
        .map(|member| member.address.clone())
        .collect();
    let bundle = membership.identity.as_ref().and_then(|home| {
        home.tls
            .with_credentials(|credentials| credentials.bundle().to_pem())
    });
    let nodes = membership.replica.view().count(Kind::Node);
    Welcome {
        heartbeat_seconds: u32::try_from(heartbeat(nodes).as_secs()).unwrap_or(u32::MAX),
        cluster_id: membership.replica.store.cluster_id().to_owned(),
        servers: if membership.identity.is_some() {
            servers
        } else {
            Vec::new()
        },
        ca_bundle_pem: bundle.unwrap_or_default(),
        alerts: alerts::settings(&membership.replica),
        logs: telemetry::log_shipping(&membership.replica.view()),
    }
}

/// Passes changes of the policies, the exports and the cluster's addresses on until the server ends.
pub(crate) async fn follow_policies(sessions: Arc<Sessions>) {
    let mut revisions = sessions.replica.revisions();
    let mut known = (Vec::new(), None, None);
    let follow = async {
        loop {
            let versions = sessions
                .replica
                .view()
                .list::<AlertPolicy>(None)
                .map(|one| one.metadata.resource_version.clone())
                .collect::<Vec<_>>();
            let logs = telemetry::log_shipping(&sessions.replica.view());
            let present = (versions, sessions.replica.view().ipv6_prefix(), logs);
            if present != known {
                known = present;
                sessions.greeting.refresh(&sessions.membership);
                sessions.alerts.queues.prune(&sessions.replica.view());
            }
            tokio::time::sleep(DEBOUNCE).await;
            if revisions.changed().await.is_err() {
                return std::future::pending::<()>().await;
            }
        }
    };
    sessions.replica.shutdown.run_until_cancelled(follow).await;
}
