//! The planned rules of one family, from which the next changes are computed.

use std::collections::BTreeMap;

use skep_api::ObjectKey;

use super::{
    Planner, base,
    groups::Groups,
    part::{Batch, Part},
    pods::{self, LocalPod},
    policies,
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
    api: Option<policies::Api>,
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
            api: None,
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
        self.plan_pods(planner, batch);
        // Rules for the API depend on the addresses of the nodes.
        let api = policies::Api::of(planner, stack);
        let mut outdated = planner.namespaces.clone();
        if std::mem::replace(&mut self.api, api) != api || planner.has_new_nodes {
            outdated.extend(self.policies.keys().cloned());
        }
        for namespace in outdated.union(&planner.pod_namespaces) {
            self.plan_policies(planner, namespace, outdated.contains(namespace), batch);
        }
        if planner.has_new_nodes {
            self.groups.find_nodes(facts);
            if let Some(underlay) = planner.underlay {
                batch.replace(&mut self.underlay, underlay::part(planner, stack, underlay));
            }
        }
        self.groups.settle(batch);
    }

    fn plan_pods(&mut self, planner: &Planner, batch: &mut Batch) {
        let facts = &planner.facts;
        let Some(changed) = &planner.changed_pods else {
            return batch.replace(
                &mut self.pods,
                pods::part(facts, self.stack, planner.pods.values()),
            );
        };
        let old = pods::part(facts, self.stack, changed.values().flatten());
        let new = pods::part(
            facts,
            self.stack,
            changed.keys().filter_map(|uid| planner.pods.get(uid)),
        );
        batch.change(&old, &new);
        self.pods.patch(&old, new);
    }

    fn plan_policies(&mut self, planner: &Planner, namespace: &str, is_outdated: bool, batch: &mut Batch) {
        let facts = &planner.facts;
        let is_inside = |pod: &&LocalPod| pod.key.namespace == namespace;
        let mut planned = self.policies.remove(namespace).unwrap_or_default();
        let groups = if let Some(changed) = &planner.changed_pods
            && !is_outdated
        {
            let unchanged = planner.pods.iter().filter(|(uid, _)| !changed.contains_key(*uid));
            let unchanged = Vec::from_iter(unchanged.map(|(_, pod)| pod).filter(is_inside));
            let mut before = policies::representatives(facts, namespace, &unchanged);
            let mut after = before.clone();
            before.extend(changed.values().flatten().filter(is_inside));
            after.extend(
                changed
                    .keys()
                    .filter_map(|uid| planner.pods.get(uid))
                    .filter(is_inside),
            );
            let (old, _) = policies::part(facts, (self.stack, self.api), namespace, &before);
            let (new, groups) = policies::part(facts, (self.stack, self.api), namespace, &after);
            batch.change(&old, &new);
            planned.patch(&old, new);
            groups
        } else {
            let pods = Vec::from_iter(planner.pods.values().filter(is_inside));
            let (new, groups) = policies::part(facts, (self.stack, self.api), namespace, &pods);
            batch.replace(&mut planned, new);
            groups
        };
        self.groups.keep(facts, namespace, groups);
        if planned != Part::default() {
            self.policies.insert(namespace.to_owned(), planned);
        }
    }
}

impl Planner {
    /// Records the old version of an own pod before it becomes `new`. Pods that may compete for an element are planned together.
    pub(super) fn touch_pod(&mut self, uid: &str, new: Option<&LocalPod>) {
        let old = self.pods.get(uid);
        let may_compete = |pod: &LocalPod| {
            let mut all = self.pods.iter();
            all.any(|(id, other)| pod.competes_with(other) && id != uid)
        };
        if old.into_iter().chain(new).any(may_compete) {
            self.changed_pods = None;
        } else if let Some(changed) = &mut self.changed_pods {
            changed.entry(uid.to_owned()).or_insert_with(|| old.cloned());
        }
    }
}
