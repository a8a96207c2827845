//! The nodes that have or fetch one blob, and the choice of each fetcher's parent. Pure.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use skep_proto::LocateBlobRequest;
use tokio::time::Instant;

/// How often a fetcher renews its lease, and learns its share of the limit.
pub(crate) const RENEW_INTERVAL: Duration = Duration::from_secs(3);
pub(super) const LEASE: Duration = Duration::from_secs(20);

/// The zones of the connected nodes, by node.
pub(super) type Zones<'a> = BTreeMap<&'a str, &'a str>;

#[derive(Default)]
pub(super) struct Swarm {
    pub holders: BTreeSet<String>,
    /// A parent is a holder or an earlier fetcher, so there are no cycles.
    fetchers: Vec<Fetcher>,
}

struct Fetcher {
    node: String,
    /// `None` for the origin.
    parent: Option<String>,
    renewed: Instant,
}

impl Swarm {
    pub(super) fn expire(&mut self, now: Instant) {
        self.fetchers.retain(|fetcher| now - fetcher.renewed < LEASE);
    }

    pub(super) fn leave(&mut self, node: &str) {
        self.fetchers.retain(|fetcher| fetcher.node != node);
    }

    pub(super) fn is_fetching(&self, node: &str) -> bool {
        self.fetchers.iter().any(|fetcher| fetcher.node == node)
    }

    /// The best parent. A fetcher stays with its present one. Otherwise the own zone comes first, so a blob enters a zone
    /// once; then the fewest children, which makes a chain.
    pub(super) fn parent(&self, request: &LocateBlobRequest, zones: &Zones<'_>) -> Option<String> {
        let present = self.fetchers.iter().find(|fetcher| fetcher.node == request.node);
        if present.is_some_and(|fetcher| fetcher.parent.is_none()) && request.has_origin {
            return None;
        }
        let mut children: BTreeMap<&String, usize> = BTreeMap::new();
        for parent in self.fetchers.iter().filter_map(|fetcher| fetcher.parent.as_ref()) {
            *children.entry(parent).or_default() += 1;
        }
        let zone = zones.get(request.node.as_str());
        let cost = |node: &&String| {
            let is_new = present.is_none_or(|fetcher| fetcher.parent.as_ref() != Some(*node));
            let is_remote = zones.get(node.as_str()) != zone;
            let is_partial = !self.holders.contains(*node);
            // A fetcher elsewhere is behind a thin link of its own, and no fetcher can compute a patch.
            let needs_holder = is_remote || (request.has_base && zone == Some(&""));
            (
                is_new,
                is_remote,
                needs_holder && is_partial,
                children.get(*node).copied(),
                is_partial,
            )
        };
        let earlier = self
            .fetchers
            .iter()
            .map(|fetcher| &fetcher.node)
            .take_while(|node| !request.node.is_empty() && **node != request.node);
        let is_usable = |node: &&String| {
            **node != request.node && zones.contains_key(node.as_str()) && !request.avoid.contains(node)
        };
        self.holders
            .iter()
            .chain(earlier)
            .filter(is_usable)
            .min_by_key(cost)
            .cloned()
    }

    /// Adds a fetcher, or renews its lease.
    pub(super) fn join(&mut self, node: &str, parent: Option<String>, now: Instant) {
        self.holders.remove(node);
        let fetcher = Fetcher {
            node: node.to_owned(),
            parent,
            renewed: now,
        };
        match self.fetchers.iter_mut().find(|fetcher| fetcher.node == node) {
            Some(known) => *known = fetcher,
            None => self.fetchers.push(fetcher),
        }
    }

    /// The number of transfers into a zone.
    pub(super) fn inbound(&self, zone: &str, zones: &Zones<'_>) -> u64 {
        let is_inside = |node: &str| zones.get(node) == Some(&zone);
        let enters = |fetcher: &&Fetcher| {
            is_inside(&fetcher.node) && !fetcher.parent.as_deref().is_some_and(is_inside)
        };
        self.fetchers.iter().filter(enters).count() as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first letter of a node is its zone. Returns the parents.
    fn join(swarm: &mut Swarm, nodes: &str, avoid: &str) -> String {
        let zones = ["a1", "a2", "a3", "a4", "b1", "b2", "c1"]
            .map(|node| (node, &node[..1]))
            .into();
        let parents = nodes.split(' ').map(|node| {
            let request = LocateBlobRequest {
                node: node.to_owned(),
                avoid: vec![avoid.to_owned()],
                has_origin: true,
                ..Default::default()
            };
            let parent = swarm.parent(&request, &zones);
            swarm.join(node, parent.clone(), Instant::now());
            parent.unwrap_or("origin".to_owned())
        });
        parents.collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn fetchers_form_a_chain_that_renewals_keep() {
        let mut swarm = Swarm::default();
        assert_eq!(join(&mut swarm, "a1 a2 a3 a4", ""), "origin a1 a2 a3");
        assert_eq!(join(&mut swarm, "a4 a3 a2 a1", ""), "a3 a2 a1 origin");
    }

    #[test]
    fn a_broken_chain_closes_without_a_cycle() {
        let mut swarm = Swarm::default();
        join(&mut swarm, "a1 a2 a3 a4", "");
        assert_eq!(join(&mut swarm, "a3", "a2"), "a1");
        assert_eq!(join(&mut swarm, "a2", "a1"), "origin");
        swarm.expire(Instant::now() + LEASE);
        assert_eq!(join(&mut swarm, "a4", ""), "origin");
    }

    #[test]
    fn a_blob_enters_each_zone_once_from_a_holder() {
        let mut swarm = Swarm {
            holders: ["a1".to_owned()].into(),
            ..Swarm::default()
        };
        assert_eq!(join(&mut swarm, "b1 c1 b2", ""), "a1 a1 b1");
    }
}
