//! [`MachineRecords`]: records the calls to a provider, and their results, in the pool's status.

use std::{collections::BTreeMap, time::Duration};

use skep_api::{Machine, MachinePhase, NodeCondition, NodeConditionType, NodePoolStatus, Time};

use crate::{Cluster, ProviderError};

/// Attempts of a write that conflicts with the autoscaler's.
const ATTEMPTS: usize = 16;

/// A deletion that has failed, or had no effect, is repeated after this time.
const DELETE_RETRY_DELAY: Duration = Duration::from_secs(60);

/// The records of one provider's machines in the status of a pool.
pub(crate) struct MachineRecords<'a> {
    pub(crate) cluster: &'a dyn Cluster,
    /// The provider's name.
    pub(crate) name: &'a str,
    /// By machine: when it was last to be deleted, and the answer.
    deletions: BTreeMap<String, (Time, Result<(), ProviderError>)>,
}

impl<'a> MachineRecords<'a> {
    pub(crate) fn new(cluster: &'a dyn Cluster, name: &'a str) -> Self {
        Self {
            cluster,
            name,
            deletions: BTreeMap::new(),
        }
    }

    /// This provider's machines in a phase.
    pub(crate) fn machines(&self, status: &NodePoolStatus, phase: MachinePhase) -> Vec<Machine> {
        status
            .machines
            .iter()
            .filter(|machine| machine.phase == phase && machine.provider == self.name)
            .cloned()
            .collect()
    }

    /// Edits the current status, and returns it once it is committed.
    pub(crate) async fn update(
        &self,
        edit: impl Fn(&mut NodePoolStatus),
    ) -> Result<NodePoolStatus, ProviderError> {
        for _ in 0..ATTEMPTS {
            let mut pool = self.cluster.pool().await?;
            let before = pool.status.clone();
            edit(&mut pool.status);
            if pool.status == before || self.cluster.write(pool.clone()).await? {
                return Ok(pool.status);
            }
        }
        Err(ProviderError::Cluster("the pool keeps changing".to_owned()))
    }

    /// Records the answer to an order. Without an answer the machines may still come, so they are waited for. After a refusal,
    /// the order is withdrawn.
    pub(crate) async fn ordered(
        &self,
        machines: &[Machine],
        answer: &Result<(), ProviderError>,
    ) -> Result<(), ProviderError> {
        let now = self.cluster.now();
        let is_meant = |machine: &&mut Machine| {
            machine.phase == MachinePhase::Requested && machines.iter().any(|one| one.name == machine.name)
        };
        let record = |status: &mut NodePoolStatus| {
            for machine in status.machines.iter_mut().filter(is_meant) {
                match answer {
                    // `since` stays: the timeout counts from the request, and a node that is older is not the order's.
                    Err(ProviderError::Failed(_)) if machine.node.is_empty() => {
                        machine.phase = MachinePhase::Deleting;
                    }
                    _ => machine.phase = MachinePhase::Starting,
                }
                machine.message = answer.as_ref().err().map_or_default(ToString::to_string);
            }
            if let (Err(ProviderError::Failed(why)), Some(machine)) = (answer, machines.first()) {
                status.back_off(&machine.zone, why.clone(), now);
            }
        };
        self.update(record).await.map(drop)
    }

    /// Takes the next step of a deletion, awaiting `call` if it is due. The record stays until the provider has agreed and no
    /// longer lists the machine, and its node has fallen silent.
    pub(crate) async fn delete(
        &mut self,
        machine: &Machine,
        is_listed: bool,
        call: impl Future<Output = Result<(), ProviderError>>,
    ) -> Result<(), ProviderError> {
        let node = self.cluster.node(if machine.node.is_empty() {
            &machine.name
        } else {
            &machine.node
        });
        let reports = node
            .as_ref()
            .is_some_and(|node| NodeCondition::is_true(&node.status.conditions, NodeConditionType::Ready));
        let message = match self.deletions.get(&machine.name) {
            Some((_, Ok(()))) if !is_listed && !reports => {
                if let Some(node) = node {
                    self.cluster.remove_node(&node.metadata.name).await?;
                }
                self.update(|status| status.machines.retain(|other| other.name != machine.name))
                    .await?;
                self.deletions.remove(&machine.name);
                return Ok(());
            }
            Some((at, answer)) if self.cluster.now().since(*at) < DELETE_RETRY_DELAY => match answer {
                Err(error) => error.to_string(),
                Ok(()) if is_listed => "the provider still lists it".to_owned(),
                Ok(()) => "waiting for its node to fall silent".to_owned(),
            },
            _ => {
                let answer = call.await;
                self.deletions
                    .insert(machine.name.clone(), (self.cluster.now(), answer));
                return Ok(());
            }
        };
        let explain = |status: &mut NodePoolStatus| {
            if let Some(stored) = status
                .machines
                .iter_mut()
                .find(|other| other.name == machine.name)
            {
                stored.message.clone_from(&message);
            }
        };
        self.update(explain).await.map(drop)
    }
}
