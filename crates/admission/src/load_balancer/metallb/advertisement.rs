//! L2Advertisements: which nodes may announce the addresses of an IPAddressPool.

use std::collections::BTreeSet;

use serde::Deserialize;
use skep_api::{
    CustomObject, LabelSelector, LabelSelectorOperator, LabelSelectorRequirement, Node, well_known::HOSTNAME,
};
use skep_state::State;

const HONOURED: [&str; 3] = ["ipAddressPools", "ipAddressPoolSelectors", "nodeSelectors"];

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Spec {
    ip_address_pools: Vec<String>,
    ip_address_pool_selectors: Vec<LabelSelector>,
    node_selectors: Vec<LabelSelector>,
}

impl Spec {
    fn is_for(&self, pool: &CustomObject) -> bool {
        let names = &self.ip_address_pools;
        let selectors = &self.ip_address_pool_selectors;
        names.is_empty() && selectors.is_empty()
            || names.contains(&pool.metadata.name)
            || selectors
                .iter()
                .any(|selector| selector.matches(&pool.metadata.labels))
    }
}

pub(super) fn problems(advertisement: &CustomObject) -> Vec<String> {
    let mut problems = super::ignored_fields(advertisement, &HONOURED);
    problems.extend(super::spec::<Spec>(advertisement).err());
    problems
}

/// The node selectors of all advertisements for the pool; a node has to match one. Empty if the pool is not advertised.
pub fn node_selectors(advertisements: &[&CustomObject], pool: &CustomObject) -> Vec<LabelSelector> {
    let beside = advertisements
        .iter()
        .filter(|one| one.metadata.namespace == pool.metadata.namespace);
    let specs = beside
        .filter_map(|one| super::spec::<Spec>(one).ok())
        .filter(|spec| spec.is_for(pool));
    let or_all = |spec: Spec| {
        if spec.node_selectors.is_empty() {
            vec![LabelSelector::default()]
        } else {
            spec.node_selectors
        }
    };
    specs.flat_map(or_all).collect()
}

/// One selector for the nodes that match any of these; `None` for all nodes. A selector has no "or", so it may list host names.
pub fn union(state: &State, selectors: &[LabelSelector]) -> Option<LabelSelector> {
    if selectors.iter().any(LabelSelector::is_empty) {
        return None;
    }
    if let [only] = selectors {
        return Some(only.clone());
    }
    let labels = state.list::<Node>(None).map(|node| &node.metadata.labels);
    let matching = labels.filter(|labels| selectors.iter().any(|selector| selector.matches(labels)));
    let hosts: BTreeSet<String> = matching
        .filter_map(|labels| labels.get(HOSTNAME).cloned())
        .collect();
    let host = |operator, values| LabelSelectorRequirement {
        key: HOSTNAME.to_owned(),
        operator,
        values,
    };
    let match_expressions = if hosts.is_empty() {
        // `In` needs a value; a contradiction selects nothing too.
        vec![
            host(LabelSelectorOperator::Exists, Vec::new()),
            host(LabelSelectorOperator::DoesNotExist, Vec::new()),
        ]
    } else {
        vec![host(LabelSelectorOperator::In, Vec::from_iter(hosts))]
    };
    Some(LabelSelector {
        match_expressions,
        ..LabelSelector::default()
    })
}
