//! The loop of one pool's provisioner. A provider that hangs delays no other pool.

use std::{sync::Arc, time::Duration};

use skep_api::{Condition, MachinePhase, Node, NodePool, Object, ObjectKey, Resource, Time};
use skep_controllers::{
    EventNote, Transaction,
    node_autoscaler::{ADVANCE_EVERY, COMPONENT},
};
use skep_proto::{CreateTokenRequest, JoinRole, RemoveNodeRequest};
use skep_server_node_providers::{Cluster, Join, ProviderError, Provisioner};
use skep_state::{Change, Precondition, State};
use tokio::time::{Instant, sleep};

use super::commit;
use crate::{
    agent_registry::remove_node, clock::now, failure::Failure, join, tasks::autoscaling::Autoscaling,
};

/// Interval between syncs while machines come or go or the provider fails, and otherwise.
const BUSY_INTERVAL: Duration = Duration::from_secs(5);
const QUIET_INTERVAL: Duration = Duration::from_secs(60);

struct PoolCluster {
    autoscaling: Arc<Autoscaling>,
    uid: String,
    provider: String,
}

/// Runs while the pool has this provider.
pub(super) async fn run(autoscaling: Arc<Autoscaling>, uid: String, provider: String) {
    let cluster = PoolCluster {
        autoscaling,
        uid,
        provider,
    };
    let autoscaling = &cluster.autoscaling;
    let name = &cluster.provider;
    let mut provisioner = Provisioner::new(&cluster, name, autoscaling.config.providers.get(name));
    let mut synced: Option<Instant> = None;
    loop {
        let Some(interval) = cluster.find(&autoscaling.replica.view()).map(interval) else {
            return;
        };
        if synced.is_none_or(|at| at.elapsed() >= interval) {
            if let Err(error) = provisioner.sync().await {
                tracing::warn!(provider = name, %error, "cannot provision machines");
            }
            synced = Some(Instant::now());
        }
        sleep(ADVANCE_EVERY).await;
    }
}

fn interval(pool: &NodePool) -> Duration {
    let is_busy = pool
        .status
        .machines
        .iter()
        .any(|machine| machine.phase.is_upcoming() || machine.phase == MachinePhase::Deleting);
    if is_busy || !Condition::is_true(&pool.status.conditions, NodePool::PROVIDER_READY) {
        BUSY_INTERVAL
    } else {
        QUIET_INTERVAL
    }
}

impl PoolCluster {
    fn find<'a>(&self, state: &'a State) -> Option<&'a NodePool> {
        let pool = NodePool::from_object(state.by_uid(&self.uid)?)?;
        (pool.spec.autoscaling.as_ref()?.provider == self.provider).then_some(pool)
    }
}

#[async_trait::async_trait]
impl Cluster for PoolCluster {
    fn now(&self) -> Time {
        now()
    }

    async fn pool(&self) -> Result<NodePool, ProviderError> {
        let state = self.autoscaling.replica.read(false).await.map_err(unavailable)?;
        let pool = self
            .find(&state)
            .filter(|_| self.autoscaling.replica.leads())
            .cloned();
        pool.ok_or_else(|| ProviderError::Cluster("the pool or the leader has changed".to_owned()))
    }

    async fn write(&self, pool: NodePool) -> Result<bool, ProviderError> {
        let known = self
            .find(&self.autoscaling.replica.view())
            .map_or_default(|pool| pool.status.backoffs.clone());
        let mut events = Vec::new();
        for backoff in pool
            .status
            .backoffs
            .iter()
            .filter(|backoff| !known.contains(backoff))
        {
            events.push(EventNote::warning(
                &pool,
                COMPONENT,
                "FailedToScaleUpGroup",
                &backoff.message,
            ));
        }
        let object = Object::from(pool);
        let changes = vec![Change {
            only_if: Precondition::of(&object),
            ..Change::update_status(object)
        }];
        Ok(commit(
            &self.autoscaling,
            super::NODE_AUTOSCALER,
            Transaction { changes, events },
        )
        .await)
    }

    fn node(&self, id: &str) -> Option<Node> {
        let state = self.autoscaling.replica.view();
        let named = state.get::<Node>(&ObjectKey::cluster(id));
        named
            .or_else(|| state.list::<Node>(None).find(|node| node.is_instance(id)))
            .cloned()
    }

    async fn join(&self, uses: u32, lifetime_seconds: u64) -> Result<Option<Join>, ProviderError> {
        if self.autoscaling.usage.membership.identity.is_none() {
            return Ok(None);
        }
        let request = CreateTokenRequest {
            role: JoinRole::Agent.into(),
            lifetime_seconds,
            uses,
        };
        let token = join::new_token(&self.autoscaling.replica, &request)
            .await
            .map_err(unavailable)?;
        Ok(Some(Join {
            servers: join::servers(&self.autoscaling.usage.membership),
            token,
        }))
    }

    async fn remove_node(&self, name: &str) -> Result<(), ProviderError> {
        let request = RemoveNodeRequest {
            name: name.to_owned(),
            even_if_ready: false,
        };
        remove_node(&self.autoscaling.streams.agents, &request)
            .await
            .map(drop)
            .map_err(unavailable)
    }
}

fn unavailable(failure: Failure) -> ProviderError {
    ProviderError::Cluster(tonic::Status::from(failure).message().to_owned())
}
