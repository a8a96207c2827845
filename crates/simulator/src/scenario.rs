//! The scenario: nodes, workloads and steps.

use std::time::Duration;

use serde::Deserialize;
use serde_json::Value;
use skep_api::{Object, PoolScoring, ResourceList, StringMap, Taint, yaml};
use skep_controllers::{Rebalancing, Scoring, Settings};

use crate::{
    Load,
    admit::admit,
    error::ScenarioError,
    scalars::{Named, Span},
};

/// The most nodes in a group.
const NODES_MAX: u32 = 100_000;

/// A scenario: the first document of a file. The documents after it are deployed at the beginning.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct Scenario {
    /// `skep.io/v1`.
    pub api_version: String,
    /// `Scenario`.
    pub kind: String,
    /// Title in one line.
    pub title: String,
    /// Simulated time.
    pub duration: Span,
    /// Random seed; overridden by `--seed`.
    pub seed: u64,
    /// Durations of operations.
    pub timing: Timing,
    /// Scheduling and rebalancing settings.
    pub policy: Policy,
    /// The initial nodes.
    pub nodes: Vec<NodeGroup>,
    /// The steps, in any order.
    pub steps: Vec<Step>,
    /// The load that autoscalers see.
    pub load: Vec<Load>,
    /// The objects deployed at the beginning.
    #[serde(skip)]
    pub objects: Vec<Object>,
}

/// Durations of operations; each varies at random by up to a fifth.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct Timing {
    /// Time for a write to the log; the leader makes one decision in this time. Default: 5 ms.
    pub write: Span,
    /// Time from a pod's binding until all containers are ready; overridden by the pod's annotation `sim.skep.io/start`.
    /// Default: 2 s.
    pub start: Span,
    /// Time for a pod to stop, at most its grace period. Default: 1 s.
    pub stop: Span,
    /// Interval between heartbeats of a node. Default: 10 s.
    pub heartbeat: Span,
    /// Time from the order of a machine until its node is ready; does not vary. Default: 90 s.
    pub provision: Span,
}

/// Scheduling and rebalancing settings, corresponding to flags of `skep server`.
#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct Policy {
    /// Scoring of nodes whose pool states none: `Spread` (default) or `BinPack`.
    pub scoring: PoolScoring,
    /// True rebalances pods in all namespaces that do not forbid it. Default: false.
    pub rebalance: bool,
    /// The most moves started per minute. Default: 6.
    pub rebalance_per_minute: Option<usize>,
    /// The most moves in progress. Default: 2.
    pub rebalance_at_once: Option<usize>,
}

/// A group of equal nodes.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct NodeGroup {
    /// Name of the nodes: `NAME-1`, `NAME-2` and so on, or `NAME` for a single one.
    pub name: String,
    /// Number of nodes. Default: 1.
    pub count: Option<u32>,
    /// Their node pool; none if empty.
    pub pool: String,
    /// The zones over which they are spread in turn.
    pub zones: Vec<String>,
    /// Resources of each node: cpu, memory, pods (default: 110) and any others.
    pub resources: ResourceList,
    /// Labels of each node.
    pub labels: StringMap,
    /// Taints of each node.
    pub taints: Vec<Taint>,
}

/// A step: a time, and exactly one action.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct Step {
    /// The time since the beginning.
    pub at: Span,
    /// Apply documents.
    pub apply: Option<Vec<Value>>,
    /// Scale a workload.
    pub scale: Option<Scale>,
    /// Delete objects.
    pub delete: Option<Vec<Named>>,
    /// Add nodes.
    pub join: Option<NodeGroup>,
    /// Make nodes unreachable.
    pub fail: Option<Nodes>,
    /// Make nodes reachable again.
    pub recover: Option<Nodes>,
    /// Cordon nodes.
    pub cordon: Option<Nodes>,
    /// Uncordon nodes.
    pub uncordon: Option<Nodes>,
    /// Remove nodes for good.
    pub remove: Option<Nodes>,
}

/// Selects nodes.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct Nodes {
    /// By name.
    pub names: Vec<String>,
    /// By labels, all of which must match.
    pub labels: StringMap,
    /// This many of them, chosen at random; all by default.
    pub any: Option<usize>,
}

/// A new size of a workload.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Scale {
    /// The workload.
    #[serde(rename = "of")]
    pub target: Named,
    /// Number of replicas.
    pub replicas: i32,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            write: Span(Duration::from_millis(5)),
            start: Span(Duration::from_secs(2)),
            stop: Span(Duration::from_secs(1)),
            heartbeat: Span(Duration::from_secs(10)),
            provision: Span(Duration::from_secs(90)),
        }
    }
}

impl Policy {
    /// Applies the policy to the settings of the controllers.
    pub(crate) fn apply(&self, settings: &mut Settings) {
        settings.scoring = match self.scoring {
            PoolScoring::Spread => Scoring::Spread,
            PoolScoring::BinPack => Scoring::Pack,
        };
        let usual = Rebalancing::default();
        settings.rebalancing = Rebalancing {
            everywhere: self.rebalance,
            per_minute: self.rebalance_per_minute.unwrap_or(usual.per_minute),
            at_once: self.rebalance_at_once.unwrap_or(usual.at_once),
        };
    }
}

impl Scenario {
    /// Parses a scenario: the first document of the text; the others are deployed at the beginning.
    ///
    /// # Errors
    /// The first error.
    pub fn read(text: &str) -> Result<Self, ScenarioError> {
        let mut documents = yaml::documents(text)?.into_iter();
        let head = documents
            .next()
            .ok_or_else(|| ScenarioError::at("scenario", "the file is empty"))?;
        let mut scenario: Self =
            serde_json::from_value(head).map_err(|error| ScenarioError::at("scenario", error.to_string()))?;
        scenario.check()?;
        for (index, document) in documents.enumerate() {
            scenario.add(document, &format!("document {}", index + 2))?;
        }
        Ok(scenario)
    }

    /// Adds documents of another file to the deployed objects, such as nodes and workloads exported from a cluster;
    /// `origin` names the file in errors.
    ///
    /// # Errors
    /// The first invalid document.
    pub fn deploy(&mut self, text: &str, origin: &str) -> Result<(), ScenarioError> {
        for (index, document) in yaml::documents(text)?.into_iter().enumerate() {
            self.add(document, &format!("{origin}, document {}", index + 1))?;
        }
        Ok(())
    }

    fn add(&mut self, document: Value, field_path: &str) -> Result<(), ScenarioError> {
        self.objects.push(admit(document, field_path)?);
        Ok(())
    }

    fn check(&self) -> Result<(), ScenarioError> {
        if (self.api_version.as_str(), self.kind.as_str()) != ("skep.io/v1", "Scenario") {
            let why =
                "the first document must be a scenario: write `apiVersion: skep.io/v1` and `kind: Scenario`";
            return Err(ScenarioError::at("kind", why));
        }
        if self.duration.0.is_zero() {
            return Err(ScenarioError::at(
                "duration",
                "is missing: write for example `10m`",
            ));
        }
        for (name, span) in [("write", self.timing.write), ("heartbeat", self.timing.heartbeat)] {
            if span.0.is_zero() {
                let why = "must be more than nothing";
                return Err(ScenarioError::at(format!("timing.{name}"), why));
            }
        }
        for (index, group) in self.nodes.iter().enumerate() {
            group.check(&format!("nodes[{index}]"))?;
        }
        for (index, load) in self.load.iter().enumerate() {
            load.check()
                .map_err(|why| ScenarioError::at(format!("load[{index}]"), why))?;
        }
        for (index, step) in self.steps.iter().enumerate() {
            step.check(&format!("steps[{index}]"))?;
        }
        Ok(())
    }
}

impl NodeGroup {
    pub(crate) fn check(&self, field_path: &str) -> Result<(), ScenarioError> {
        let field = |name: &str, why: &str| Err(ScenarioError::at(format!("{field_path}.{name}"), why));
        if self.name.is_empty() {
            return field("name", "is missing");
        }
        if self.count.is_some_and(|count| count > NODES_MAX) {
            return field("count", &format!("is at most {NODES_MAX}"));
        }
        for resource in ["cpu", "memory"] {
            if !self.resources.contains_key(resource) {
                return field(
                    &format!("resources.{resource}"),
                    "is missing: say what a node has for pods",
                );
            }
        }
        Ok(())
    }
}

impl Step {
    fn check(&self, field_path: &str) -> Result<(), ScenarioError> {
        let given = [
            ("apply", self.apply.is_some()),
            ("scale", self.scale.is_some()),
            ("delete", self.delete.is_some()),
            ("join", self.join.is_some()),
            ("fail", self.fail.is_some()),
            ("recover", self.recover.is_some()),
            ("cordon", self.cordon.is_some()),
            ("uncordon", self.uncordon.is_some()),
            ("remove", self.remove.is_some()),
        ];
        let count = given.iter().filter(|(_, given)| *given).count();
        if count != 1 {
            let names = given.map(|(name, _)| name).join(", ");
            return Err(ScenarioError::at(
                field_path,
                format!("say exactly one thing that happens, one of {names}; there are {count}"),
            ));
        }
        if let Some(group) = &self.join {
            group.check(&format!("{field_path}.join"))?;
        }
        for (index, document) in self.apply.iter().flatten().enumerate() {
            admit(document.clone(), &format!("{field_path}.apply[{index}]"))?;
        }
        Ok(())
    }
}
