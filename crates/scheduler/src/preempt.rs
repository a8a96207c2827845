//! Preemption: chooses the pods of lower priority to evict, and the node where that costs least.

use std::{cmp::Reverse, collections::BinaryHeap};

use crate::{
    budget::Left,
    load::{HostPort, Load},
    resource::ResourceId,
    rules::Rules,
    tables::Tables,
    template::Template,
    touched::Touched,
};

/// The nodes on which a group could preempt pods, the cheapest first.
#[derive(Default)]
pub(crate) struct Preemption {
    heap: BinaryHeap<Reverse<Entry>>,
    /// The position in the batch's log up to which the heap is current; `None` before the first scan.
    seen: Option<usize>,
    /// Number of the batch's placed pods that are taken into account.
    placed: usize,
}

/// The cost of preemption, compared in this order: violated disruption budgets, the highest priority of a victim, the sum
/// of priorities, the number of victims, and the start time of the most important one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Cost {
    violations: usize,
    highest: i64,
    sum: i64,
    pods: usize,
    since: Reverse<i64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Entry {
    cost: Cost,
    rank: u32,
    node: usize,
    /// Outdated if the node has changed since.
    version: u32,
    /// Outdated if budgets have changed since. Within a batch they only shrink, so costs only rise.
    budgets: u64,
}

/// The victims on a node; those that violate a budget are marked.
pub(crate) struct Plan {
    pub(crate) node: usize,
    pub(crate) victims: Vec<(u32, bool)>,
}

/// Why preemption does not help.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct PreemptionFailure {
    /// True if the pod's preemption policy is Never.
    pub(crate) forbidden: bool,
    /// Otherwise feasible nodes without pods of lower priority.
    pub(crate) none_lower: usize,
    /// Otherwise feasible nodes that would lack room even without all pods of lower priority.
    pub(crate) not_enough: usize,
}

impl Preemption {
    /// The best node for preemption, if any. A node on which all pods in the way are terminating already is best, and
    /// `hint` is the best of those.
    pub(crate) fn plan(
        &mut self,
        tables: &mut Tables,
        (template, rules): (&Template, &Rules),
        touched: &Touched,
        hint: Option<usize>,
    ) -> Option<Plan> {
        if !template.preempts || !tables.has_lower(template.priority) {
            return None;
        }
        let hinted = hint.filter(|node| tables.stands(template, *node));
        if let Some((_, plan)) = hinted.and_then(|node| tables.headroom_on(template, rules, node))
            && plan.victims.is_empty()
        {
            return Some(plan);
        }
        if self.outdated(tables, rules, touched) {
            self.seen = None;
        }
        self.refresh(tables, template, rules, touched);
        self.cheapest(tables, template, rules, touched)
    }

    /// True if a pod placed since then affects a constraint on other pods, as that can matter on any node. Victims count
    /// until they have terminated, and nominated pods do not count yet.
    fn outdated(&mut self, tables: &Tables, rules: &Rules, touched: &Touched) -> bool {
        let since = std::mem::replace(&mut self.placed, touched.placed.len());
        touched.placed[since..].iter().any(|template| {
            let template = &tables.templates.rows[*template];
            let counts = |term: usize| rules.hard.iter().any(|rule| rule.term == term);
            let label_set = &tables.label_sets.rows[template.label_set];
            label_set
                .terms
                .iter()
                .chain(&template.anti)
                .any(|term| counts(*term))
        })
    }

    fn refresh(&mut self, tables: &mut Tables, template: &Template, rules: &Rules, touched: &Touched) {
        let nodes: Vec<usize> = match self.seen {
            Some(seen) if touched.log.len() - seen < tables.nodes.rows.len().max(1) => {
                touched.log[seen..].to_vec()
            }
            _ => {
                self.heap.clear();
                tables.nodes.existing().map(|(node, _)| node).collect()
            }
        };
        for node in nodes
            .into_iter()
            .filter(|node| tables.stands(template, *node))
            .collect::<Vec<_>>()
        {
            self.push(tables, template, rules, touched, node);
        }
        self.seen = Some(touched.log.len());
    }

    fn push(
        &mut self,
        tables: &mut Tables,
        template: &Template,
        rules: &Rules,
        touched: &Touched,
        node: usize,
    ) {
        if let Some((cost, _)) = tables.headroom_on(template, rules, node) {
            self.heap.push(Reverse(Entry {
                cost,
                rank: tables.nodes.rank(node),
                node,
                version: touched.version(node),
                budgets: tables.budgets.epoch,
            }));
        }
    }

    fn cheapest(
        &mut self,
        tables: &mut Tables,
        template: &Template,
        rules: &Rules,
        touched: &Touched,
    ) -> Option<Plan> {
        while let Some(Reverse(top)) = self.heap.peek().copied() {
            if top.version != touched.version(top.node) {
                self.heap.pop();
            } else if top.budgets != tables.budgets.epoch {
                self.heap.pop();
                self.push(tables, template, rules, touched, top.node);
            } else {
                return tables
                    .headroom_on(template, rules, top.node)
                    .map(|(_, plan)| plan);
            }
        }
        None
    }
}

impl Tables {
    fn has_lower(&self, priority: i32) -> bool {
        self.pods
            .priorities
            .first_key_value()
            .is_some_and(|(lowest, _)| *lowest < priority)
    }

    /// Why preemption does not help; `None` if there are no pods of lower priority.
    pub(crate) fn useless(&self, template: &Template) -> Option<PreemptionFailure> {
        if !self.has_lower(template.priority) {
            return None;
        }
        let mut useless = PreemptionFailure {
            forbidden: !template.preempts,
            ..PreemptionFailure::default()
        };
        for (node, row) in self.nodes.existing() {
            if !useless.forbidden && self.stands(template, node) {
                let lower = row
                    .pods
                    .iter()
                    .any(|pod| self.placed(*pod).1.priority < template.priority);
                *(if lower {
                    &mut useless.not_enough
                } else {
                    &mut useless.none_lower
                }) += 1;
            }
        }
        Some(useless)
    }

    /// The cheapest victims that make the pod fit on an otherwise feasible node. Restores the tables.
    fn headroom_on(&mut self, template: &Template, rules: &Rules, node: usize) -> Option<(Cost, Plan)> {
        let mut lower: Vec<u32> = self.nodes.rows[node].pods.clone();
        lower.retain(|pod| self.placed(*pod).1.priority < template.priority);
        if lower.is_empty() {
            return None;
        }
        let order = self.by_importance(&lower);
        let victims = if rules.hard.is_empty() {
            self.victims_by_resources(template, node, &lower, &order)?
        } else {
            self.victims_by_trial(template, rules, node, &lower, &order)?
        };
        let cost = self.cost(&victims);
        Some((cost, Plan { node, victims }))
    }

    /// Candidates that are not terminating already, in the order in which they are spared: first those whose eviction would
    /// violate a budget, then the others, each by priority.
    fn by_importance(&self, lower: &[u32]) -> Vec<(u32, bool)> {
        let mut order: Vec<u32> = lower
            .iter()
            .copied()
            .filter(|pod| !self.placed(*pod).0.leaving)
            .collect();
        let importance = |pod: &u32| {
            let (row, template) = self.placed(*pod);
            let namespace = self.label_sets.rows[template.label_set].namespace.as_str();
            (Reverse(template.priority), row.since, namespace, &*row.name)
        };
        order.sort_by(|a, b| importance(a).cmp(&importance(b)));
        if self.budgets.is_empty() {
            return order.into_iter().map(|pod| (pod, false)).collect();
        }
        let mut left = Left::default();
        let mut marked: Vec<(u32, bool)> = order
            .into_iter()
            .map(|pod| {
                (
                    pod,
                    self.budgets
                        .take(&self.label_sets.rows[self.placed(pod).1.label_set], &mut left),
                )
            })
            .collect();
        marked.sort_by_key(|(_, violates)| !violates);
        marked
    }

    /// Chooses victims if only resources and ports matter.
    fn victims_by_resources(
        &self,
        template: &Template,
        node: usize,
        lower: &[u32],
        order: &[(u32, bool)],
    ) -> Option<Vec<(u32, bool)>> {
        let mut left: Vec<(ResourceId, i128)> = Vec::with_capacity(template.load.amounts.len());
        for (id, wanted) in &template.load.amounts {
            let gained: i128 = lower
                .iter()
                .map(|pod| amount(&self.placed(*pod).1.load, *id))
                .sum();
            left.push((
                *id,
                i128::from(self.headroom(template, *id, node)) + gained - i128::from(*wanted),
            ));
        }
        if left.iter().any(|(_, amount)| *amount < 0) || !self.ports_without(template, node, lower) {
            return None;
        }
        let mut victims = Vec::new();
        for (pod, violates) in order {
            let load = &self.placed(*pod).1.load;
            let stays = left.iter().all(|(id, left)| amount(load, *id) <= *left)
                && !clash(&template.load.ports, &load.ports);
            if stays {
                left.iter_mut().for_each(|(id, left)| *left -= amount(load, *id));
            } else {
                victims.push((*pod, *violates));
            }
        }
        Some(victims)
    }

    /// True if only these pods use the host ports that the pod needs.
    fn ports_without(&self, template: &Template, node: usize, lower: &[u32]) -> bool {
        let wanted = &template.load.ports;
        if wanted.is_empty() {
            return true;
        }
        let row = &self.nodes.rows[node];
        let staying = row
            .pods
            .iter()
            .filter(|pod| !lower.contains(pod))
            .map(|pod| &self.placed(*pod).1.load);
        let kept = row
            .nominated
            .iter()
            .filter(|one| one.priority >= template.priority)
            .map(|one| &one.load);
        !staying.chain(kept).any(|load| clash(wanted, &load.ports))
    }

    /// Chooses victims if constraints on other pods matter too: removes all candidates, then restores each one that may
    /// stay.
    fn victims_by_trial(
        &mut self,
        template: &Template,
        rules: &Rules,
        node: usize,
        lower: &[u32],
        order: &[(u32, bool)],
    ) -> Option<Vec<(u32, bool)>> {
        let epoch = self.terms.epoch;
        lower.iter().for_each(|pod| self.weigh(*pod as usize, -1));
        let mut victims = Vec::new();
        let fits = self.fits(template, rules, node);
        for (pod, violates) in order.iter().filter(|_| fits) {
            self.weigh(*pod as usize, 1);
            if !self.fits(template, rules, node) {
                self.weigh(*pod as usize, -1);
                victims.push((*pod, *violates));
            }
        }
        let out = lower.iter().filter(|pod| {
            let is_victim = victims.iter().any(|(victim, _)| victim == *pod);
            let stayed = order.iter().any(|(one, _)| one == *pod);
            !fits || is_victim || !stayed
        });
        out.for_each(|pod| self.weigh(*pod as usize, 1));
        // The tables are restored, so caches remain valid.
        self.terms.epoch = epoch;
        if !fits {
            return None;
        }
        victims.sort_by_key(|(pod, _)| order.iter().position(|(one, _)| one == pod));
        Some(victims)
    }

    fn cost(&self, victims: &[(u32, bool)]) -> Cost {
        let priorities = victims
            .iter()
            .map(|(pod, _)| i64::from(self.placed(*pod).1.priority));
        let highest = priorities.clone().max();
        let most_important = victims
            .iter()
            .filter(|(pod, _)| Some(i64::from(self.placed(*pod).1.priority)) == highest);
        Cost {
            violations: victims.iter().filter(|(_, violates)| *violates).count(),
            highest: highest.unwrap_or(i64::MIN),
            // Counted from the lowest possible priority, so that an additional victim never reduces the cost.
            sum: priorities
                .map(|priority| priority - i64::from(i32::MIN) + 1)
                .sum(),
            pods: victims.len(),
            since: Reverse(
                most_important
                    .map(|(pod, _)| self.placed(*pod).0.since)
                    .min()
                    .unwrap_or(i64::MAX),
            ),
        }
    }
}

fn amount(load: &Load, id: ResourceId) -> i128 {
    let found = load.amounts.iter().find(|(other, _)| *other == id);
    found.map_or(0, |(_, amount)| i128::from(*amount))
}

fn clash(wanted: &[HostPort], taken: &[HostPort]) -> bool {
    wanted
        .iter()
        .any(|port| taken.iter().any(|other| other.conflicts(port)))
}
