//! The restart policy and the restart rules of a single container.

use serde::{Deserialize, Serialize};

use crate::is_default;

/// Restart policy of a single container, overriding the pod's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum ContainerRestartPolicy {
    /// Restarted whenever it exits.
    Always,
    /// Restarted after an exit code other than 0.
    OnFailure,
    /// Not restarted.
    Never,
}

/// An action for certain exit codes of a container.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ContainerRestartRule {
    /// Which containers are restarted; required.
    #[serde(skip_serializing_if = "is_default")]
    pub action: Option<ContainerRestartRuleAction>,
    /// The exit codes that the rule matches; required.
    #[serde(skip_serializing_if = "is_default")]
    pub exit_codes: Option<ContainerRestartRuleOnExitCodes>,
}

/// The action of a restart rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum ContainerRestartRuleAction {
    /// Restarts the container.
    Restart,
    /// Kills all containers, and begins again with the init containers. Volumes and address stay.
    RestartAllContainers,
}

/// A set of exit codes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ContainerRestartRuleOnExitCodes {
    /// Whether the set is `values` or all other codes; required.
    #[serde(skip_serializing_if = "is_default")]
    pub operator: Option<ContainerRestartRuleOperator>,
    /// Exit codes; at most 255.
    #[serde(skip_serializing_if = "is_default")]
    pub values: Vec<i32>,
}

/// How an exit code is compared with the values of a restart rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum ContainerRestartRuleOperator {
    /// The exit code is among `values`.
    In,
    /// The exit code is not among `values`.
    NotIn,
}

impl ContainerRestartRule {
    pub(super) fn matches(&self, exit_code: i32) -> bool {
        self.exit_codes.as_ref().is_some_and(|codes| {
            codes.values.contains(&exit_code) == (codes.operator == Some(ContainerRestartRuleOperator::In))
        })
    }
}
