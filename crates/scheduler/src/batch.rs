//! Schedules a batch of pending pods. Pods with the same template share one scan of the nodes.

use std::collections::BTreeMap;

use skep_api::Pod;

use crate::{
    decision::{Outcome, Victim},
    explain::Explanation,
    group::Group,
    preempt::Plan,
    tables::Tables,
    template::alike,
    touched::Touched,
};

/// The groups of a batch, and the nodes that it has changed so far.
pub(crate) struct Batch<'a> {
    groups: Vec<Group>,
    by_template: BTreeMap<usize, usize>,
    last: Option<(&'a Pod, usize)>,
    touched: Touched,
}

impl<'a> Batch<'a> {
    pub(crate) fn new(tables: &mut Tables) -> Self {
        tables.nodes.order();
        Self {
            groups: Vec::new(),
            by_template: BTreeMap::new(),
            last: None,
            touched: Touched::new(tables.nodes.rows.bound()),
        }
    }

    /// Schedules a pod and updates the tables.
    pub(crate) fn place(&mut self, pod: &'a Pod, tables: &mut Tables) -> Outcome {
        let group = self.group_of(pod, tables);
        let template = self.groups[group].template;
        if !tables.templates.rows[template].gates.is_empty() {
            let why = Explanation::gated(tables, &tables.templates.rows[template]);
            return Outcome::Wait(Box::new(why));
        }
        let hint = self.clear_nomination(pod, tables);
        self.groups[group].refresh(tables, &self.touched);
        if let Some(node) = self.node_for(group, hint, tables) {
            tables.place(pod, template, node, i64::MAX);
            self.touched.touch(node);
            self.touched.placed.push(template);
            let node = tables.nodes.rows[node].name.to_string();
            return Outcome::Bind { node };
        }
        self.try_preemption(pod, group, hint, tables)
    }

    /// Releases the templates that the groups hold.
    pub(crate) fn finish(self, tables: &mut Tables) {
        for group in self.groups {
            tables.release(group.template);
        }
    }

    fn group_of(&mut self, pod: &'a Pod, tables: &mut Tables) -> usize {
        let group = match self.last {
            Some((last, group)) if alike(last, pod) => group,
            _ => {
                let template = tables.template(pod);
                *self.by_template.entry(template).or_insert_with(|| {
                    tables.templates.hold(template);
                    self.groups.push(Group::new(template));
                    self.groups.len() - 1
                })
            }
        };
        self.last = Some((pod, group));
        group
    }

    /// Cancels the pod's nomination, as it is being decided again; returns the node that was nominated.
    fn clear_nomination(&mut self, pod: &Pod, tables: &mut Tables) -> Option<usize> {
        let node = tables.unnominate(&pod.metadata.uid);
        if let Some(node) = node {
            self.touched.touch(node);
            return Some(node);
        }
        let named = &pod.status.nominated_node_name;
        if named.is_empty() {
            None
        } else {
            tables.nodes.find(named)
        }
    }

    /// The nominated node if it is feasible, else the best one.
    fn node_for(&mut self, group: usize, hint: Option<usize>, tables: &Tables) -> Option<usize> {
        let group = &mut self.groups[group];
        let template = &tables.templates.rows[group.template];
        let fits =
            |node: &usize| tables.stands(template, *node) && tables.fits(template, &group.rules, *node);
        hint.filter(fits).or_else(|| group.best(tables, &self.touched))
    }

    fn try_preemption(
        &mut self,
        pod: &Pod,
        group: usize,
        hint: Option<usize>,
        tables: &mut Tables,
    ) -> Outcome {
        let group = &mut self.groups[group];
        let template = tables.templates.rows[group.template].clone();
        let requested = (&template, &group.rules);
        let plan = group.preemption.plan(tables, requested, &self.touched, hint);
        let preempting = plan.is_some();
        let why = Box::new(Self::explain(group, &self.touched, tables, preempting));
        let Some(plan) = plan else {
            return Outcome::Wait(why);
        };
        let victims = send_away(tables, &plan);
        tables.nominate(&pod.metadata.uid, group.template, plan.node);
        self.touched.touch(plan.node);
        Outcome::Preempt {
            node: tables.nodes.rows[plan.node].name.to_string(),
            victims,
            why,
        }
    }

    /// The group's explanation; reused while nothing has changed. Pods that preempt others share the explanation of the
    /// first one in the batch: scanning all nodes for each would dominate the cost.
    fn explain(group: &mut Group, touched: &Touched, tables: &Tables, preempting: bool) -> Explanation {
        let at = touched.log.len();
        if let Some((then, explanation)) = &group.explained[usize::from(preempting)]
            && (preempting || *then == at)
        {
            return explanation.clone();
        }
        let template = &tables.templates.rows[group.template];
        let explanation = Explanation::of(tables, template, &group.rules, preempting);
        group.explained[usize::from(preempting)] = Some((at, explanation.clone()));
        explanation
    }
}

/// Marks the victims as terminating and charges their disruption budgets.
fn send_away(tables: &mut Tables, plan: &Plan) -> Vec<Victim> {
    let mut victims = Vec::with_capacity(plan.victims.len());
    for (pod, violates_budget) in &plan.victims {
        tables.pods.rows[*pod as usize].leaving = true;
        let (row, template) = tables.placed(*pod);
        let label_set = &tables.label_sets.rows[template.label_set];
        victims.push(Victim {
            key: row.key(&label_set.namespace),
            uid: row.uid.to_string(),
            priority: template.priority,
            violates_budget: *violates_budget,
        });
        tables.budgets.spend(label_set);
    }
    victims
}
