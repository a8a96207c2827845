//! [`Provisioner`]: brings a provider in line with the machines of one pool.

use skep_api::{MachinePhase, NodePool, NodePoolStatus};

use crate::{Cluster, ProviderError, config::Provider, grpc, hook, records::MachineRecords, wake};

/// Carries out the orders of one pool. Nothing in it has to outlive a leader's term.
pub struct Provisioner<'a> {
    provider: Option<&'a Provider>,
    records: MachineRecords<'a>,
}

impl<'a> Provisioner<'a> {
    /// `provider` is `None` if the configuration has none of this name.
    pub fn new(cluster: &'a dyn Cluster, name: &'a str, provider: Option<&'a Provider>) -> Self {
        Self {
            provider,
            records: MachineRecords::new(cluster, name),
        }
    }

    /// Makes the calls that are due. Failures of the provider go into the pool's status.
    ///
    /// # Errors
    /// If the cluster's state cannot be read or written.
    pub async fn sync(&mut self) -> Result<(), ProviderError> {
        let pool = self.records.cluster.pool().await?;
        let synced = match self.provider {
            Some(Provider::Hook(hook)) => hook::sync(&mut self.records, hook, &pool).await,
            Some(Provider::ExternalGrpc(service)) => grpc::sync(&mut self.records, service, &pool).await,
            Some(Provider::WakeOnLan(network)) => {
                wake::sync(
                    network,
                    &self.records.machines(&pool.status, MachinePhase::Waking),
                )
                .await
            }
            None => Err(ProviderError::Failed(format!(
                "the leader's --autoscaling-config has no provider {}",
                self.records.name
            ))),
        };
        let (reason, problem) = match synced {
            Err(error @ ProviderError::Cluster(_)) => return Err(error),
            Err(error) => ("ProviderFailed", Some(error.to_string())),
            Ok(()) => ("ProviderAnswers", None),
        };
        let now = self.records.cluster.now();
        let report = |status: &mut NodePoolStatus| {
            status.set_condition(NodePool::PROVIDER_READY, reason, problem.clone(), now);
            // Orders that nobody will place must not keep other pools from growing.
            status
                .machines
                .retain(|machine| problem.is_none() || machine.phase != MachinePhase::Ordered);
        };
        self.records.update(report).await.map(drop)
    }
}
