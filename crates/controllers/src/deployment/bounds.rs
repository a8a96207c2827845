//! Limits on missing and additional pods during a rollout.

use skep_api::{Deployment, DeploymentStrategyType, RollingUpdateDeployment};
use skep_net_plan::attachment::Selection;

/// The limits of a rollout in pods.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Bounds {
    /// Pods that may exist above the deployment's size.
    pub(super) surge: i32,
    /// Pods that may be unavailable, at most all.
    pub(super) unavailable: i32,
}

impl Bounds {
    /// Resolves percentages: surge rounded up, unavailable rounded down; if both are 0, one pod may be unavailable. Both
    /// are 0 for the Recreate strategy.
    pub(super) fn of(deployment: &Deployment) -> Self {
        let spec = &deployment.spec;
        if spec.strategy.r#type == DeploymentStrategyType::Recreate || spec.replicas <= 0 {
            return Self {
                surge: 0,
                unavailable: 0,
            };
        }
        let default = RollingUpdateDeployment::default();
        let rolling = spec.strategy.rolling_update.as_ref().unwrap_or(&default);
        let size = spec.replicas.unsigned_abs();
        let pods = |count: Option<u32>| i32::try_from(count.unwrap_or(0)).unwrap_or(i32::MAX);
        // A new pod takes over the second interfaces of an old one, which has to end first, unless the author forbids any gap.
        let stops_first =
            Selection::is_in(&spec.template.metadata) && pods(rolling.max_unavailable.scaled(size, true)) > 0;
        let surge = if stops_first {
            0
        } else {
            pods(rolling.max_surge.scaled(size, true))
        };
        let unavailable = pods(rolling.max_unavailable.scaled(size, false));
        let unavailable = if surge == 0 && unavailable == 0 {
            1
        } else {
            unavailable
        };
        Self {
            surge,
            unavailable: unavailable.min(spec.replicas),
        }
    }

    /// The most pods that may exist.
    pub(super) fn total_max(&self, deployment: &Deployment) -> i32 {
        deployment.spec.replicas.saturating_add(self.surge)
    }

    /// The fewest pods that have to be available.
    pub(super) fn available_min(&self, deployment: &Deployment) -> i32 {
        deployment.spec.replicas - self.unavailable
    }
}
