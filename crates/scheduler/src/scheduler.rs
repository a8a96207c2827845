//! [`Scheduler`], the public interface.

use std::{cmp::Reverse, collections::BTreeMap};

use skep_api::{Node, Pod, Resource, StringMap};

use crate::{
    batch::Batch,
    decision::{Decision, Outcome},
    explain::Explanation,
    filter::Rejection,
    rules::Rules,
    settings::{Budget, SchedulerSettings},
    tables::Tables,
};

/// Assigns pods to nodes, on tables that are updated incrementally.
///
/// Pass every change of a node, pod, namespace or disruption budget before calling [`Scheduler::schedule`]. Bound pods use
/// their node's resources until they terminate, and pending pods with a nominated node have resources reserved there. A
/// clone is independent and can be used for what-if questions.
#[derive(Clone, Debug, Default)]
pub struct Scheduler {
    pub(crate) tables: Tables,
}

impl Scheduler {
    /// A scheduler without nodes and pods.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the scoring strategy.
    pub fn settings(&mut self, settings: SchedulerSettings) {
        self.tables.settings = settings;
        self.tables.nodes.set_scoring(&self.tables.settings);
    }

    /// Adds or updates a node.
    pub fn node(&mut self, node: &Node) {
        self.tables.node(node);
    }

    /// Removes a node. Its pods are kept, in case it returns.
    pub fn remove_node(&mut self, name: &str) {
        self.tables.remove_node(name);
    }

    /// Adds or updates a pod. Unbound and terminated pods use no resources.
    pub fn pod(&mut self, pod: &Pod) {
        self.tables.pod(pod);
    }

    /// As [`Scheduler::pod`], with the previous version `before`. Cheap for the most frequent changes: status updates, and
    /// bindings that this scheduler decided.
    pub fn pod_changed(&mut self, before: &Pod, pod: &Pod) {
        self.tables.pod_changed(before, pod);
    }

    /// Removes a pod, or reverts a decision that was not carried out.
    pub fn remove_pod(&mut self, uid: &str) {
        self.tables.forget_nomination(uid);
        self.tables.remove_pod(uid);
    }

    /// Sets a namespace's labels, which `namespaceSelector` uses.
    pub fn namespace(&mut self, name: &str, labels: &StringMap) {
        self.tables.namespace(name, Some(labels.clone()));
    }

    /// Removes a namespace.
    pub fn remove_namespace(&mut self, name: &str) {
        self.tables.namespace(name, None);
    }

    /// Sets the allowed disruptions of a budget. Victims are charged to it until the next update.
    pub fn budget(&mut self, budget: &Budget) {
        self.tables.budgets.set(budget);
    }

    /// Removes a disruption budget.
    pub fn remove_budget(&mut self, namespace: &str, name: &str) {
        self.tables.budgets.remove(namespace, name);
    }

    /// Decides where each pending pod goes: pods of higher priority first, and equal ones in the given order. Decisions are
    /// returned in the order of `pending`.
    ///
    /// Decisions take effect on the tables at once: placed pods use resources, and preemption reserves resources and marks
    /// the victims as terminating. A decision that is not carried out has to be reverted with [`Scheduler::pod`] (for the
    /// pod, and for victims that stay) or [`Scheduler::remove_pod`].
    pub fn schedule(&mut self, pending: &[&Pod]) -> Vec<Decision> {
        self.schedule_observed(pending, &mut |_| {})
    }

    /// As [`Scheduler::schedule`]; `begin` is called before the work on each pod.
    pub fn schedule_observed(&mut self, pending: &[&Pod], begin: &mut dyn FnMut(&Pod)) -> Vec<Decision> {
        for pod in pending {
            self.tables.remove_pod(&pod.metadata.uid);
        }
        let priority = |pod: &&Pod| Reverse(pod.spec.effective_priority());
        let mut batch = Batch::new(&mut self.tables);
        let mut decide = |pod| {
            begin(pod);
            decision(pod, batch.place(pod, &mut self.tables))
        };
        let decisions = if pending.is_sorted_by_key(priority) {
            pending.iter().copied().map(decide).collect()
        } else {
            let mut order: Vec<usize> = (0..pending.len()).collect();
            order.sort_by_key(|index| priority(&pending[*index]));
            let mut placed = BTreeMap::new();
            for index in order {
                placed.insert(index, decide(pending[index]));
            }
            placed.into_values().collect()
        };
        batch.finish(&mut self.tables);
        decisions
    }

    /// True if placing a pod may make another one feasible: some pod has affinity or spread constraints on others.
    pub fn placing_may_help(&self) -> bool {
        let templates = &self.tables.templates.rows;
        templates
            .iter()
            .any(|(_, template)| !template.affinity.is_empty() || !template.even.is_empty())
    }

    /// The decisions that [`Scheduler::schedule`] would make, without changing the tables: for plans, autoscaling and
    /// rebalancing.
    pub fn what_if(&self, pending: &[&Pod]) -> Vec<Decision> {
        self.clone().schedule(pending)
    }

    /// Checks whether the pod may be placed on this node at present.
    ///
    /// # Errors
    /// The reasons why not; empty if the node does not exist.
    pub fn check(&mut self, pod: &Pod, node: &str) -> Result<(), Vec<Rejection>> {
        let mut rejections = Vec::new();
        let known = self.with(pod, node, |tables, template, rules, index| {
            let template = &tables.templates.rows[template];
            tables.obstacles(template, rules, index, &mut |obstacle| {
                rejections.push(tables.rejection(template, obstacle));
            });
        });
        match known {
            Some(()) if rejections.is_empty() => Ok(()),
            _ => Err(rejections),
        }
    }

    /// The node's score for the pod; higher is better. Scores of different pods are not comparable. `None` if the pod does
    /// not fit. A placed pod is treated as if it were pending.
    pub fn score_of(&mut self, pod: &Pod, node: &str) -> Option<i64> {
        self.with(pod, node, |tables, template, rules, index| {
            let template = &tables.templates.rows[template];
            let fits = tables.fits(template, rules, index);
            fits.then(|| tables.all_marks(template, rules, index))
        })?
    }

    /// Why the pod fits on no node at present; `None` if it fits on one.
    pub fn explain(&mut self, pod: &Pod) -> Option<Explanation> {
        let decision = self.what_if(&[pod]).pop()?;
        decision.outcome.explanation().cloned()
    }

    /// Runs a query about a pod and an existing node, with the pod's own usage and reservation removed meanwhile.
    fn with<T>(
        &mut self,
        pod: &Pod,
        node: &str,
        label_set: impl FnOnce(&Tables, usize, &Rules, usize) -> T,
    ) -> Option<T> {
        let tables = &mut self.tables;
        let index = tables
            .nodes
            .find(node)
            .filter(|index| tables.nodes.rows[*index].exists)?;
        let template = tables.template(pod);
        tables.templates.hold(template);
        let placed = tables.pods.find(&pod.metadata.uid);
        placed.into_iter().for_each(|placed| tables.weigh(placed, -1));
        let nominated = tables.take_nomination(&pod.metadata.uid);
        let rules = Rules::of(tables, &tables.templates.rows[template]);
        let seen = label_set(tables, template, &rules, index);
        nominated
            .into_iter()
            .for_each(|nominated| tables.put_nomination(nominated));
        placed.into_iter().for_each(|placed| tables.weigh(placed, 1));
        tables.release(template);
        Some(seen)
    }
}

fn decision(pod: &Pod, outcome: Outcome) -> Decision {
    Decision {
        key: pod.key(),
        uid: pod.metadata.uid.clone(),
        outcome,
    }
}

#[cfg(test)]
mod tests {
    use skep_test_kit::{node, pod, replica_set};

    use super::*;

    #[test]
    fn a_pod_that_is_bound_runs_changes_and_ends_counts_as_if_each_version_were_new() {
        let waits = pod("web").cpu("600m").label("app", "web");
        let bound = || pod("web").cpu("600m").label("app", "web").node("a");
        let versions = [
            waits.build(),
            bound().build(),
            bound().ready().build(),
            bound().ready().label("app", "other").build(),
            bound()
                .ready()
                .label("app", "other")
                .deleting(skep_test_kit::at(5))
                .build(),
            bound().succeeded().build(),
        ];
        let mut incremental = Scheduler::new();
        let mut changed = Scheduler::new();
        for scheduler in [&mut incremental, &mut changed] {
            scheduler.node(&node("a").cpu("1").build());
            scheduler.schedule(&[&versions[0]]);
        }
        for (before, after) in versions.iter().zip(&versions[1..]) {
            incremental.pod(after);
            changed.pod_changed(before, after);
            let rows = |scheduler: &Scheduler| {
                let rows = scheduler.tables.pods.rows.iter();
                let rows = rows.map(|(_, row)| {
                    let label_set = scheduler.tables.templates.rows[row.template as usize].label_set;
                    let labels = scheduler.tables.label_sets.rows[label_set].labels.clone();
                    format!("{} {} {} {labels:?}", row.node, row.since, row.leaving)
                });
                rows.collect::<Vec<_>>()
            };
            assert_eq!(rows(&incremental), rows(&changed));
            let next = pod("next").cpu("600m").build();
            assert_eq!(
                incremental.what_if(&[&next])[0].outcome,
                changed.what_if(&[&next])[0].outcome
            );
        }
        assert!(changed.tables.pods.rows.iter().next().is_none());
    }

    #[test]
    fn nothing_is_kept_of_what_is_gone() {
        let mut scheduler = Scheduler::new();
        scheduler.node(&node("a").cpu("1").build());
        for index in 0..300 {
            let set = replica_set(&format!("set-{index}"), 1).build();
            let web = pod(&format!("web-{index}"))
                .label("n", &index.to_string())
                .cpu("200m")
                .owned_by(&set)
                .build();
            scheduler.schedule(&[&web]);
            scheduler.check(&pod("probe").cpu("50m").build(), "a").ok();
        }
        assert_eq!(scheduler.tables.pods.rows.len(), 5);
        for index in 0..300 {
            scheduler.remove_pod(&format!("pod-default-web-{index}"));
        }
        scheduler.remove_node("a");
        let tables = &scheduler.tables;
        assert_eq!((tables.pods.rows.len(), tables.nodes.rows.len()), (0, 0));
        assert!(
            tables.templates.rows.len() <= 65,
            "{}",
            tables.templates.rows.len()
        );
        assert!(tables.label_sets.rows.len() <= 65 && tables.loads.len() <= 2);
    }
}
