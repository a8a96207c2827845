//! Builders of stateful sets and daemon sets.

use skep_api::{
    DaemonSet, DaemonSetSpec, DaemonSetStatus, DaemonSetUpdateStrategy, DaemonSetUpdateStrategyType,
    IntOrString, PodManagementPolicyType, RollingUpdateDaemonSet, RollingUpdateStatefulSetStrategy,
    StatefulSet, StatefulSetOrdinals, StatefulSetSpec, StatefulSetStatus, StatefulSetUpdateStrategy,
    StatefulSetUpdateStrategyType,
};

use crate::{
    meta::{builder, meta},
    workload::{selector, template, template_methods},
};

/// Builds a [`StatefulSet`] whose pods are selected by the label `app`.
#[derive(Clone, Debug)]
pub struct StatefulSetBuilder(pub(crate) StatefulSet);

/// Builds a [`DaemonSet`] whose pods are selected by the label `app`.
#[derive(Clone, Debug)]
pub struct DaemonSetBuilder(pub(crate) DaemonSet);

builder!(StatefulSetBuilder, StatefulSet);
builder!(DaemonSetBuilder, DaemonSet);
template_methods!(StatefulSetBuilder);
template_methods!(DaemonSetBuilder);

/// A stateful set in the namespace `default`, with its selector and template labels `app: NAME` and the service `NAME`.
pub fn stateful_set(name: &str, replicas: i32) -> StatefulSetBuilder {
    let update_strategy = StatefulSetUpdateStrategy {
        r#type: StatefulSetUpdateStrategyType::RollingUpdate,
        rolling_update: Some(RollingUpdateStatefulSetStrategy::default()),
    };
    let spec = StatefulSetSpec {
        replicas,
        selector: selector(name),
        template: template(name),
        service_name: name.to_owned(),
        update_strategy,
        ..StatefulSetSpec::default()
    };
    StatefulSetBuilder(StatefulSet {
        metadata: meta("default", name),
        spec,
        status: StatefulSetStatus::default(),
    })
}

/// A daemon set in the namespace `default`, with its selector and template labels `app: NAME`, which replaces one pod at a
/// time.
pub fn daemon_set(name: &str) -> DaemonSetBuilder {
    let spec = DaemonSetSpec {
        selector: selector(name),
        template: template(name),
        ..DaemonSetSpec::default()
    };
    let set = DaemonSet {
        metadata: meta("default", name),
        spec,
        status: DaemonSetStatus::default(),
    };
    DaemonSetBuilder(set).rolling(0, 1)
}

impl StatefulSetBuilder {
    /// Creates and deletes pods without waiting for each other.
    #[must_use]
    pub fn parallel(mut self) -> Self {
        self.0.spec.pod_management_policy = PodManagementPolicyType::Parallel;
        self
    }

    /// Sets the number of the first pod.
    #[must_use]
    pub fn start(mut self, ordinal: i32) -> Self {
        self.0.spec.ordinals = Some(StatefulSetOrdinals { start: ordinal });
        self
    }

    /// Sets how many pods keep the old template, and how many may be unavailable during an update.
    #[must_use]
    pub fn rolling(mut self, partition: i32, max_unavailable: impl Into<IntOrString>) -> Self {
        self.0.spec.update_strategy.rolling_update = Some(RollingUpdateStatefulSetStrategy {
            partition,
            max_unavailable: Some(max_unavailable.into()),
        });
        self
    }

    /// Replaces pods only after they were deleted by hand.
    #[must_use]
    pub fn on_delete(mut self) -> Self {
        self.0.spec.update_strategy = StatefulSetUpdateStrategy {
            r#type: StatefulSetUpdateStrategyType::OnDelete,
            rolling_update: None,
        };
        self
    }

    /// Sets how many old revisions are kept.
    #[must_use]
    pub fn history_limit(mut self, revisions: i32) -> Self {
        self.0.spec.revision_history_limit = revisions;
        self
    }
}

impl DaemonSetBuilder {
    /// Sets the limits of a rolling update, each a count or a percentage.
    #[must_use]
    pub fn rolling(
        mut self,
        max_surge: impl Into<IntOrString>,
        max_unavailable: impl Into<IntOrString>,
    ) -> Self {
        self.0.spec.update_strategy = DaemonSetUpdateStrategy {
            r#type: DaemonSetUpdateStrategyType::RollingUpdate,
            rolling_update: Some(RollingUpdateDaemonSet {
                max_surge: Some(max_surge.into()),
                max_unavailable: Some(max_unavailable.into()),
            }),
        };
        self
    }

    /// Replaces pods only after they were deleted by hand.
    #[must_use]
    pub fn on_delete(mut self) -> Self {
        self.0.spec.update_strategy = DaemonSetUpdateStrategy {
            r#type: DaemonSetUpdateStrategyType::OnDelete,
            rolling_update: None,
        };
        self
    }
}
