//! Selects nodes by `node/NAME`, `zone/NAME` or `pool/NAME`.

use std::collections::BTreeSet;

use skep_api::{Node, well_known};
use skep_state::State;

/// The most names that an error lists.
const LISTED_MAX: usize = 10;

/// The names of the nodes that any of the selectors matches.
pub(super) fn select(state: &State, selectors: &[String]) -> Result<BTreeSet<String>, String> {
    let mut names = BTreeSet::new();
    for selector in selectors {
        names.extend(matching(state, selector)?);
    }
    Ok(names)
}

fn matching(state: &State, selector: &str) -> Result<Vec<String>, String> {
    let (by, wanted) = selector.split_once('/').unwrap_or(("node", selector));
    let value: fn(&Node) -> Option<&String> = match by {
        "node" | "nodes" | "no" => |node| Some(&node.metadata.name),
        "zone" => |node| node.metadata.labels.get(well_known::ZONE),
        "pool" | "nodepool" => |node| node.metadata.labels.get(well_known::POOL),
        _ => {
            return Err(format!(
                "`{selector}` names no nodes: write node/NAME, zone/NAME or pool/NAME"
            ));
        }
    };
    let nodes = || state.list::<Node>(None);
    let matches = nodes().filter(|node| value(node).is_some_and(|value| value == wanted));
    let names: Vec<String> = matches.map(|node| node.metadata.name.clone()).collect();
    if !names.is_empty() {
        return Ok(names);
    }
    let known: BTreeSet<&str> = nodes().filter_map(value).map(String::as_str).collect();
    let listed = known
        .iter()
        .take(LISTED_MAX)
        .copied()
        .collect::<Vec<_>>()
        .join(", ");
    Err(match known.len() {
        0 => format!("there is no {by} `{wanted}`: the cluster has none"),
        1..=LISTED_MAX => format!("there is no {by} `{wanted}`: the cluster has {listed}"),
        count => format!(
            "there is no {by} `{wanted}`: the cluster has {listed} and {} more",
            count - LISTED_MAX
        ),
    })
}
