//! Disruption budgets, as far as preemption charges them.

use std::collections::BTreeMap;

use crate::{label_set::LabelSet, settings::Budget};

/// All disruption budgets.
#[derive(Clone, Debug, Default)]
pub(crate) struct Budgets {
    /// By namespace and name.
    rows: BTreeMap<(String, String), Budget>,
    /// Incremented with every change of a budget.
    pub(crate) epoch: u64,
}

/// The remaining disruptions while victims are being chosen.
#[derive(Default)]
pub(crate) struct Left<'a> {
    taken: BTreeMap<(&'a str, &'a str), i32>,
}

impl Budgets {
    pub(crate) fn set(&mut self, budget: &Budget) {
        self.epoch += 1;
        let key = (budget.namespace.clone(), budget.name.clone());
        self.rows.insert(key, budget.clone());
    }

    pub(crate) fn remove(&mut self, namespace: &str, name: &str) {
        self.epoch += 1;
        self.rows.remove(&(namespace.to_owned(), name.to_owned()));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// Charges one pod to all budgets that select it; true if one of them is violated.
    pub(crate) fn take<'a>(&'a self, label_set: &LabelSet, left: &mut Left<'a>) -> bool {
        let mut violated = false;
        for budget in self.about(label_set) {
            let taken = left.taken.entry((&budget.namespace, &budget.name)).or_default();
            *taken += 1;
            violated |= *taken > budget.disruptions_allowed.max(0);
        }
        violated
    }

    /// Charges a victim to the budgets that select it.
    pub(crate) fn spend(&mut self, label_set: &LabelSet) {
        let keys: Vec<_> = self
            .about(label_set)
            .map(|budget| (budget.namespace.clone(), budget.name.clone()))
            .collect();
        for key in keys {
            if let Some(budget) = self.rows.get_mut(&key) {
                budget.disruptions_allowed = budget.disruptions_allowed.saturating_sub(1);
                self.epoch += 1;
            }
        }
    }

    fn about(&self, label_set: &LabelSet) -> impl Iterator<Item = &Budget> {
        let first = (label_set.namespace.clone(), String::new());
        let namespace = label_set.namespace.clone();
        let labels = &label_set.labels;
        let budgets = self
            .rows
            .range(first..)
            .take_while(move |((name, _), _)| *name == namespace);
        budgets.map(|(_, budget)| budget).filter(move |budget| {
            budget
                .selector
                .as_ref()
                .is_some_and(|selector| selector.matches(labels))
        })
    }
}
