//! [`Provisioner`]: brings a provider in line with the machines of one pool.

use std::{collections::BTreeMap, time::Duration};

use skep_api::{Machine, MachinePhase, NodeCondition, NodeConditionType, NodePool, NodePoolStatus, Time};

use crate::{Cluster, ProviderError, config::Provider, grpc, hook, wake};

/// Attempts of a write that conflicts with the autoscaler's.
const ATTEMPTS: usize = 16;

/// A deletion that has failed, or had no effect, is repeated after this time.
const DELETE_RETRY_DELAY: Duration = Duration::from_secs(60);

/// Carries out the orders of one pool. Nothing in it has to outlive a leader's term.
pub struct Provisioner<'a> {
    pub(crate) cluster: &'a dyn Cluster,
    /// The provider's name.
    pub(crate) name: &'a str,
    provider: Option<&'a Provider>,
    /// By machine: when it was last to be deleted, and the answer.
    deletions: BTreeMap<String, (Time, Result<(), ProviderError>)>,
}

impl<'a> Provisioner<'a> {
    /// `provider` is `None` if the configuration has none of this name.
    pub fn new(cluster: &'a dyn Cluster, name: &'a str, provider: Option<&'a Provider>) -> Self {
        Self {
            cluster,
            name,
            provider,
            deletions: BTreeMap::new(),
        }
    }

    /// Makes the calls that are due. Failures of the provider go into the pool's status.
    ///
    /// # Errors
    /// If the cluster's state cannot be read or written.
    pub async fn sync(&mut self) -> Result<(), ProviderError> {
        let pool = self.cluster.pool().await?;
        let synced = match self.provider {
            Some(Provider::Hook(hook)) => hook::sync(self, hook, &pool).await,
            Some(Provider::ExternalGrpc(service)) => grpc::sync(self, service, &pool).await,
            Some(Provider::WakeOnLan(network)) => {
                wake::sync(network, &self.machines(&pool.status, MachinePhase::Waking)).await
            }
            None => Err(ProviderError::Failed(format!(
                "the leader's --autoscaling-config has no provider {}",
                self.name
            ))),
        };
        let (reason, problem) = match synced {
            Err(error @ ProviderError::Cluster(_)) => return Err(error),
            Err(error) => ("ProviderFailed", Some(error.to_string())),
            Ok(()) => ("ProviderAnswers", None),
        };
        let now = self.cluster.now();
        let report = |status: &mut NodePoolStatus| {
            status.set_condition(NodePool::PROVIDER_READY, reason, problem.clone(), now);
            // Orders that nobody will place must not keep other pools from growing.
            status
                .machines
                .retain(|machine| problem.is_none() || machine.phase != MachinePhase::Ordered);
        };
        self.update(report).await.map(drop)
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
                machine.message = answer.as_ref().err().map(ToString::to_string).unwrap_or_default();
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
