//! The planned rules of one family, from which the next changes are computed.

use std::collections::BTreeMap;

use skep_api::ObjectKey;

use super::{
    Planner, base,
    groups::Groups,
    part::{Batch, Part},
    pods, policies,
    shared::InUse,
    stack::Stack,
    underlay,
};

/// The rules of one family after the last plan, without those of services.
#[derive(Clone, Debug)]
pub(super) struct Table {
    pub(super) stack: Stack,
    pub(super) groups: Groups,
    /// Services that may have changed since the last plan, with their rules as of that plan.
    pub(super) services: BTreeMap<ObjectKey, Part>,
    base: Part,
    pods: Part,
    underlay: Part,
    policies: BTreeMap<String, Part>,
    shared: InUse,
}

impl Table {
    pub(super) fn new(stack: Stack) -> Self {
        Self {
            stack,
            groups: Groups::new(stack),
            services: BTreeMap::new(),
            base: Part::default(),
            pods: Part::default(),
            underlay: Part::default(),
            policies: BTreeMap::new(),
            shared: InUse::default(),
        }
    }

    /// Adds the changes since the last plan to `batch`.
    pub(super) fn plan(&mut self, planner: &Planner, batch: &mut Batch) {
        let facts = &planner.facts;
        let stack = self.stack;
        batch.replace(&mut self.base, base::part(stack));
        let shared = self.shared.clone();
        for (key, old) in std::mem::take(&mut self.services) {
            let new = planner.service(stack, &key);
            batch.change(&old, &new);
            self.shared.change(&old, &new);
        }
        self.shared.settle(&shared, batch);
        batch.replace(&mut self.pods, pods::part(facts, stack, planner.pods.values()));
        for namespace in &planner.namespaces {
            self.plan_policies(planner, namespace, batch);
        }
        if planner.has_new_nodes {
            self.groups.find_nodes(facts);
            if let Some(underlay) = planner.underlay {
                batch.replace(&mut self.underlay, underlay::part(planner, stack, underlay));
            }
        }
        self.groups.settle(batch);
    }

    fn plan_policies(&mut self, planner: &Planner, namespace: &str, batch: &mut Batch) {
        let pods = Vec::from_iter(planner.pods.values().filter(|pod| pod.key.namespace == namespace));
        let (new, groups) = policies::part(&planner.facts, self.stack, namespace, &pods);
        let old = self.policies.remove(namespace).unwrap_or_default();
        batch.change(&old, &new);
        self.groups.keep(&planner.facts, namespace, groups);
        if new != Part::default() {
            self.policies.insert(namespace.to_owned(), new);
        }
    }
}
