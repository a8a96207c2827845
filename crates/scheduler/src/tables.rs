//! The scheduler's tables, and the updates that keep them consistent.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
};

use skep_api::{Node, Pod, StringMap};

use crate::{
    budget::Budgets,
    image::Images,
    label_set::LabelSets,
    load::{Load, uses_resources},
    node::{Nodes, Nominated},
    node_set::NodeSets,
    owner::Owners,
    pods::{PodRow, Pods, since, small},
    resource::Resources,
    settings::SchedulerSettings,
    template::{Template, Templates, alike_anywhere, identity},
    term::{Namespaces, Terms},
    topology::Topologies,
};

/// The most unused templates that are cached for the next pod.
const IDLE_MAX: usize = 64;

/// The scheduler's state.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tables {
    pub(crate) resources: Resources,
    pub(crate) settings: SchedulerSettings,
    pub(crate) nodes: Nodes,
    pub(crate) pods: Pods,
    pub(crate) label_sets: LabelSets,
    pub(crate) owners: Owners,
    pub(crate) images: Images,
    pub(crate) node_sets: NodeSets,
    pub(crate) topologies: Topologies,
    pub(crate) terms: Terms,
    pub(crate) templates: Templates,
    pub(crate) namespaces: Namespaces,
    pub(crate) budgets: Budgets,
    /// Interned loads.
    pub(crate) loads: BTreeSet<Arc<Load>>,
    /// The nominated node of each pod, by uid.
    nominations: BTreeMap<Arc<str>, usize>,
    idle: VecDeque<usize>,
}

impl Tables {
    /// Adds or updates a node.
    pub(crate) fn node(&mut self, node: &Node) {
        let index = self.nodes.row(&node.metadata.name);
        let changed = self.nodes.compare(index, node);
        if changed.node_set {
            self.count_node(index, -1);
        }
        self.nodes.set(index, node, &mut self.resources, &self.settings);
        self.images.node(index, &node.status.images, &mut self.nodes);
        if changed.node_set {
            if changed.labels {
                self.topologies.node(index, Some(&self.nodes.rows[index].labels));
            }
            self.node_sets.node(index, Some(&self.nodes.rows[index]));
            self.count_node(index, 1);
        }
    }

    /// Removes a node. Its pods are kept, in case it returns.
    pub(crate) fn remove_node(&mut self, name: &str) {
        let Some(index) = self.nodes.find(name) else {
            return;
        };
        self.count_node(index, -1);
        self.images.node(index, &[], &mut self.nodes);
        self.nodes.rows[index].exists = false;
        self.topologies.node(index, None);
        self.node_sets.node(index, None);
        self.count_node(index, 1);
        self.drop_node_if_idle(index);
    }

    /// Adds (1) or subtracts (-1) a node and its pods in all terms.
    fn count_node(&mut self, index: usize, sign: i64) {
        if self.terms.rows.len() == 0 {
            return;
        }
        let pods = self.nodes.rows[index].pods.clone();
        if sign > 0 {
            self.enter_terms(index, 1);
        }
        for pod in pods {
            let template = self.pods.rows[pod as usize].template as usize;
            self.count(template, index, sign);
        }
        if sign < 0 {
            self.enter_terms(index, -1);
        }
    }

    fn enter_terms(&mut self, index: usize, sign: i64) {
        let node = &self.nodes.rows[index];
        let topologies = &self.topologies;
        let node_sets = &self.node_sets;
        for (_, term) in self.terms.rows.iter_mut() {
            let domain = topologies.domain(term.topology, index);
            if sign > 0 {
                term.judge(index, node, node_sets);
                term.node_enters(domain, index);
            } else {
                term.node_leaves(domain, index);
            }
        }
    }

    /// Adds or updates a pod. Unbound and terminated pods use no resources.
    pub(crate) fn pod(&mut self, pod: &Pod) {
        let uid = pod.metadata.uid.as_str();
        self.forget_nomination(uid);
        if !uses_resources(pod) {
            self.remove_pod(uid);
            if !pod.status.nominated_node_name.is_empty() && !pod.is_terminal() && !pod.metadata.is_deleting()
            {
                self.nominate_by_name(pod);
            }
            return;
        }
        let resized = pod.with_reserved_resources();
        let template = self.template_of(resized.as_ref().unwrap_or(pod), "");
        let node = self.nodes.row(&pod.spec.node_name);
        let known = self.pods.find(uid);
        if let Some(index) = known.filter(|index| self.is_as_before(*index, template, node)) {
            let row = &mut self.pods.rows[index];
            row.since = since(pod);
            row.leaving = pod.metadata.is_deleting();
            return;
        }
        self.templates.hold(template);
        self.remove_pod(uid);
        // The row may have been removed with its only pod.
        let node = self.nodes.row(&pod.spec.node_name);
        self.place(pod, template, node, since(pod));
        self.release(template);
    }

    /// As [`Tables::pod`], with the previous version: if nothing relevant has changed, the template is not looked up again.
    pub(crate) fn pod_changed(&mut self, before: &Pod, pod: &Pod) {
        let uid = pod.metadata.uid.as_str();
        let known = self.pods.find(uid).filter(|index| {
            let node = self.pods.rows[*index].node as usize;
            self.nodes.find(&pod.spec.node_name) == Some(node) && !before.is_resizing() && !pod.is_resizing()
        });
        match known {
            Some(index)
                if uses_resources(pod) && before.metadata.uid == uid && alike_anywhere(before, pod) =>
            {
                self.forget_nomination(uid);
                let row = &mut self.pods.rows[index];
                row.since = since(pod);
                row.leaving = pod.metadata.is_deleting();
            }
            _ => self.pod(pod),
        }
    }

    fn is_as_before(&self, index: usize, template: usize, node: usize) -> bool {
        let row = &self.pods.rows[index];
        (row.template as usize, row.node as usize) == (template, node)
    }

    pub(crate) fn remove_pod(&mut self, uid: &str) {
        let Some(index) = self.pods.find(uid) else { return };
        let template = self.pods.rows[index].template as usize;
        let node = self.pods.rows[index].node as usize;
        self.weigh(index, -1);
        let label_set = self.templates.rows[template].label_set;
        let lists = (
            &mut self.nodes.rows[node].pods,
            &mut self.label_sets.rows[label_set].pods,
        );
        self.pods.remove(index, lists);
        self.pods
            .count_priority(self.templates.rows[template].priority, -1);
        self.release(template);
        self.drop_node_if_idle(node);
    }

    /// Places a pod on a node. It must not be placed yet.
    pub(crate) fn place(&mut self, pod: &Pod, template: usize, node: usize, since: i64) {
        let label_set = self.templates.rows[template].label_set;
        let lists = (
            &mut self.nodes.rows[node].pods,
            &mut self.label_sets.rows[label_set].pods,
        );
        let index = self
            .pods
            .insert(pod, (small(template), small(node)), since, lists);
        self.templates.hold(template);
        self.pods
            .count_priority(self.templates.rows[template].priority, 1);
        self.weigh(index, 1);
    }

    /// Adds (1) or subtracts (-1) a pod's load and its effect on terms; the pod stays in the lists.
    pub(crate) fn weigh(&mut self, index: usize, sign: i64) {
        let row = &self.pods.rows[index];
        let template = row.template as usize;
        let node = row.node as usize;
        let brought = &self.templates.rows[template];
        self.nodes.weigh(node, &brought.load, sign);
        if let Some(owner) = brought.owner {
            self.owners.count(owner, node, sign);
        }
        self.count(template, node, sign);
    }

    /// Adds or subtracts a pod in the terms that select it and in those that it states.
    fn count(&mut self, template: usize, node: usize, sign: i64) {
        let template = &self.templates.rows[template];
        for term in &self.label_sets.rows[template.label_set].terms {
            self.terms.rows[*term].count(&self.topologies, node, sign);
        }
        for term in &template.anti {
            self.terms.repel(*term, &self.topologies, node, sign);
        }
        for (term, weight) in &template.draws {
            self.terms.draw(*term, &self.topologies, node, *weight, sign);
        }
    }

    /// The template of a pending pod.
    pub(crate) fn template(&mut self, pod: &Pod) -> usize {
        self.template_of(pod, &pod.spec.node_name)
    }

    /// The template of a pod for the node named `wanted`, or for any. The current node is not part of it. An unused
    /// template lives at least until the next call.
    fn template_of(&mut self, pod: &Pod, wanted: &str) -> usize {
        let load = Load::of(pod, &mut self.resources);
        let identity = identity(pod, wanted, &load);
        if let Some(index) = self.templates.find(&identity) {
            return index;
        }
        self.evict_unused_templates();
        let template = self.make_template(pod, wanted, load);
        let index = self.templates.insert(identity, template);
        self.idle.push_back(index);
        index
    }

    fn evict_unused_templates(&mut self) {
        while self.idle.len() >= IDLE_MAX {
            let Some(index) = self.idle.pop_front() else {
                return;
            };
            if self.templates.is_idle(index) {
                self.drop_template(index);
            }
        }
    }

    /// Releases a reference to a template.
    pub(crate) fn release(&mut self, index: usize) {
        if self.templates.release(index) {
            self.evict_unused_templates();
            if self.templates.is_idle(index) && !self.idle.contains(&index) {
                self.idle.push_back(index);
            }
        }
    }

    fn drop_template(&mut self, index: usize) {
        let gone = self.templates.remove(index);
        for term in gone.terms() {
            self.release_term(term);
        }
        self.node_sets.release(gone.node_set);
        self.label_sets.release(gone.label_set);
        if let Some(owner) = gone.owner {
            self.owners.release(owner);
        }
        self.images.release(&gone.images);
        // The table's own reference, and this one.
        if Arc::strong_count(&gone.load) == 2 {
            self.loads.remove(&gone.load);
        }
    }

    fn nominate_by_name(&mut self, pod: &Pod) {
        let node = self.nodes.row(&pod.status.nominated_node_name);
        let template = self.template(pod);
        self.nominate(&pod.metadata.uid, template, node);
    }

    /// Reserves resources on a node for a pending pod.
    pub(crate) fn nominate(&mut self, uid: &str, template: usize, node: usize) {
        let uid: Arc<str> = uid.into();
        let template = &self.templates.rows[template];
        self.nominations.insert(Arc::clone(&uid), node);
        self.nodes.rows[node].nominated.push(Nominated {
            uid,
            priority: template.priority,
            load: Arc::clone(&template.load),
        });
        self.nodes.reserved.set(node, true);
    }

    /// Removes the pod's reservation; returns its node.
    pub(crate) fn unnominate(&mut self, uid: &str) -> Option<usize> {
        let node = self.nominations.remove(uid)?;
        let nominated = &mut self.nodes.rows[node].nominated;
        nominated.retain(|one| *one.uid != *uid);
        let some = !nominated.is_empty();
        self.nodes.reserved.set(node, some);
        Some(node)
    }

    /// As [`Tables::unnominate`]; also removes the row of a node that no longer exists.
    pub(crate) fn forget_nomination(&mut self, uid: &str) {
        if let Some(node) = self.unnominate(uid) {
            self.drop_node_if_idle(node);
        }
    }

    /// As [`Tables::unnominate`], for a reservation that is restored afterwards.
    pub(crate) fn take_nomination(&mut self, uid: &str) -> Option<(usize, Nominated)> {
        let node = *self.nominations.get(uid)?;
        let row = &self.nodes.rows[node];
        let nominated = row.nominated.iter().find(|one| *one.uid == *uid).cloned()?;
        self.unnominate(uid);
        Some((node, nominated))
    }

    pub(crate) fn put_nomination(&mut self, (node, nominated): (usize, Nominated)) {
        self.nominations.insert(Arc::clone(&nominated.uid), node);
        self.nodes.rows[node].nominated.push(nominated);
        self.nodes.reserved.set(node, true);
    }

    fn drop_node_if_idle(&mut self, index: usize) {
        let row = &self.nodes.rows[index];
        if !row.exists && row.pods.is_empty() && row.nominated.is_empty() {
            self.nodes.forget(index);
        }
    }

    /// Sets a namespace's labels; `None` if it was removed.
    pub(crate) fn namespace(&mut self, name: &str, labels: Option<StringMap>) {
        let by_label =
            |term: &crate::term::Term| term.parts.iter().any(|part| part.namespace_selector.is_some());
        let terms: Vec<usize> = self
            .terms
            .rows
            .iter()
            .filter(|(_, term)| by_label(term))
            .map(|(index, _)| index)
            .collect();
        let label_sets = self
            .label_sets
            .rows
            .iter()
            .filter(|(_, label_set)| label_set.namespace == name);
        let label_sets: Vec<usize> = label_sets.map(|(index, _)| index).collect();
        match labels {
            Some(labels) => drop(self.namespaces.insert(name.to_owned(), labels)),
            None => drop(self.namespaces.remove(name)),
        }
        for term in terms {
            for label_set in &label_sets {
                self.reselect(term, *label_set);
            }
        }
    }

    /// Evaluates again whether a term selects a label set, and updates the counts.
    pub(crate) fn reselect(&mut self, term: usize, label_set: usize) {
        let selects = self.terms.rows[term].selects(&self.label_sets.rows[label_set], &self.namespaces);
        let terms = &mut self.label_sets.rows[label_set].terms;
        let sign = match (terms.binary_search(&term), selects) {
            (Err(at), true) => {
                terms.insert(at, term);
                1
            }
            (Ok(at), false) => {
                terms.remove(at);
                -1
            }
            _ => return,
        };
        self.terms.epoch += 1;
        for pod in &self.label_sets.rows[label_set].pods {
            let node = self.pods.rows[*pod as usize].node as usize;
            self.terms.rows[term].count(&self.topologies, node, sign);
        }
    }

    /// The row of a placed pod, with the template it has.
    pub(crate) fn placed(&self, index: u32) -> (&PodRow, &Template) {
        let row = &self.pods.rows[index as usize];
        (row, &self.templates.rows[row.template as usize])
    }
}
