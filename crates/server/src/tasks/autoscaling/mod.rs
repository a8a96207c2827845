//! Runs the autoscalers while this server leads: a task for each horizontal pod autoscaler, one for the provider of each
//! autoscaled pool, and the node autoscaler. The decisions are made in `skep_controllers`.

mod adapter;
mod fetch;
mod nodes;
mod pods;
mod provision;

use std::{sync::Arc, time::Duration};

use skep_api::{Kind, NodePool, Resource};
use skep_controllers::{Transaction, events};
use skep_server_node_providers::config::AutoscalingConfig;
use skep_state::{State, StateEvent};

use crate::{
    clock::now,
    failure::Failure,
    replica::Replica,
    stamp::stamp_new,
    streams::Streams,
    tasks::{
        queue::{KeyedQueue, Requeue, WakeFilter, When},
        runner::Task,
    },
    usage::Usage,
};

const DEBOUNCE: Duration = Duration::from_millis(500);

/// Handles and configuration of the autoscalers.
pub(crate) struct Autoscaling {
    pub replica: Arc<Replica>,
    pub streams: Arc<Streams>,
    pub usage: Arc<Usage>,
    pub config: AutoscalingConfig,
}

/// One loop for each horizontal pod autoscaler.
pub(super) struct PodAutoscaling(pub Arc<Autoscaling>);

/// One loop for the provider of each autoscaled pool.
pub(super) struct Provisioning(pub Arc<Autoscaling>);

/// The node autoscaler, while a pool needs it.
pub(super) struct NodeAutoscaling(pub Arc<Autoscaling>);

/// Wakes the uid of each changed object of a kind.
pub(super) struct Uids(Kind);

impl Task for PodAutoscaling {
    const NAME: &'static str = "pod-autoscaler";
    const CONCURRENCY: usize = usize::MAX;
    const DEBOUNCE: Duration = DEBOUNCE;
    const BUDGET: Option<Duration> = None;

    type Queue = KeyedQueue<Uids>;

    fn queue(&self) -> Self::Queue {
        KeyedQueue::new(Uids(Kind::HorizontalPodAutoscaler))
    }

    async fn reconcile(&self, uid: String) -> Result<Requeue, Failure> {
        pods::run(self.0.clone(), uid).await;
        Ok(Requeue::OnChange)
    }
}

impl Task for Provisioning {
    const NAME: &'static str = "provisioner";
    const CONCURRENCY: usize = usize::MAX;
    const DEBOUNCE: Duration = DEBOUNCE;
    const BUDGET: Option<Duration> = None;

    type Queue = KeyedQueue<Uids>;

    fn queue(&self) -> Self::Queue {
        KeyedQueue::new(Uids(Kind::NodePool))
    }

    async fn reconcile(&self, uid: String) -> Result<Requeue, Failure> {
        let pool = self.0.replica.view().by_uid(&uid).cloned();
        let settings = pool
            .as_deref()
            .and_then(|pool| NodePool::from_object(pool)?.spec.autoscaling.as_ref());
        let Some(provider) = settings.map(|settings| settings.provider.clone()) else {
            return Ok(Requeue::OnChange);
        };
        provision::run(self.0.clone(), uid, provider).await;
        // The pool may have another provider.
        Ok(Requeue::After(DEBOUNCE))
    }
}

impl Task for NodeAutoscaling {
    const NAME: &'static str = "node-autoscaler";
    const DEBOUNCE: Duration = DEBOUNCE;
    const BUDGET: Option<Duration> = None;

    type Queue = KeyedQueue<When>;

    fn queue(&self) -> Self::Queue {
        KeyedQueue::new(When(|event| event.kind == Kind::NodePool))
    }

    async fn reconcile(&self, (): ()) -> Result<Requeue, Failure> {
        nodes::run(&self.0).await;
        Ok(Requeue::OnChange)
    }
}

impl WakeFilter for Uids {
    type Key = String;

    fn all(&self, state: &State) -> Vec<String> {
        state
            .objects(self.0, None)
            .map(|object| object.meta().uid.clone())
            .collect()
    }

    fn woken_by(&self, _: &State, event: &StateEvent) -> Vec<String> {
        let changed = event.after.as_ref().filter(|_| event.kind == self.0);
        Vec::from_iter(changed.map(|object| object.meta().uid.clone()))
    }
}

/// The name under which webhooks see its writes.
const NODE_AUTOSCALER: &str = "cluster-autoscaler";

/// True if the changes were applied; then the events are recorded.
async fn commit(autoscaling: &Autoscaling, controller: &str, transaction: Transaction) -> bool {
    let replica = &autoscaling.replica;
    let (change, notes) = transaction.into_parts();
    if let Some(change) = change {
        let outcomes =
            crate::dynamic_admission::own_writes::propose(&autoscaling.streams, controller, vec![change])
                .await;
        if !outcomes.is_ok_and(|outcomes| outcomes.iter().all(Result::is_ok)) {
            return false;
        }
    }
    let mut record = events::record(&replica.view(), &notes, "", now());
    if !record.is_empty() {
        stamp_new(&mut record, now());
        // Events are best effort.
        replica.propose("", record).await.ok();
    }
    true
}
