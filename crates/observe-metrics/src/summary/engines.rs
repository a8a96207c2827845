//! The nodes, grouped by how they start containers.

use std::{
    collections::BTreeMap,
    fmt::{self, Display, Formatter},
};

use serde::{Deserialize, Serialize};
use skep_api::Node;
use skep_state::State;

/// Nodes with the same engine and the same hints.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct EngineGroup {
    /// The first by name.
    pub node: String,
    /// The number of further nodes.
    pub others: u64,
    /// Such as `Docker 28.5.2, crun, shared shims`.
    pub engine: String,
    /// Changes to the machines that would make their containers cheaper.
    pub hints: Vec<String>,
}

impl EngineGroup {
    pub(super) fn all(state: &State) -> Vec<Self> {
        let mut groups = BTreeMap::<_, Self>::new();
        for node in state.list::<Node>(None) {
            let Some(engine) = &node.status.engine else {
                continue;
            };
            let version = node
                .status
                .node_info
                .container_runtime_version
                .replace("docker://", "Docker ");
            groups
                .entry((format!("{version}, {engine}"), &engine.hints))
                .and_modify(|group| group.others += 1)
                .or_insert_with_key(|(description, _)| Self {
                    node: node.metadata.name.clone(),
                    others: 0,
                    engine: description.clone(),
                    hints: engine.hints.clone(),
                });
        }
        groups.into_values().collect()
    }
}

impl Display for EngineGroup {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "  {}", self.node)?;
        if self.others > 0 {
            write!(f, " and {} more", self.others)?;
        }
        writeln!(f, ": {}", self.engine)?;
        self.hints.iter().try_for_each(|hint| writeln!(f, "    {hint}"))
    }
}
