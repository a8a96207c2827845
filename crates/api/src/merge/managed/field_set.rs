//! [`FieldSet`]: a set of field paths and its operations, read from Kubernetes' format `FieldsV1`.

use std::{cmp::Ordering, collections::BTreeMap, mem};

use serde::{Deserialize, Deserializer};
use serde_json::{Map, Value};

/// The key that marks a path as a member although it has members below it.
pub(super) const ITSELF: &str = ".";

/// A set of field paths, as a trie. A step is `f:NAME` for a field, `k:JSON` for the item of a list with these keys, or
/// `v:JSON` for the item of a set.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct FieldSet {
    is_member: bool,
    /// Sorted by step; none is empty.
    children: Vec<(Box<str>, FieldSet)>,
}

static EMPTY: FieldSet = FieldSet {
    is_member: false,
    children: Vec::new(),
};

impl FieldSet {
    /// The steps of `children` must be unique.
    pub(super) fn new(is_member: bool, children: impl IntoIterator<Item = (Box<str>, Self)>) -> Self {
        let mut children: Vec<_> = children
            .into_iter()
            .filter(|(_, child)| !child.is_empty())
            .collect();
        children.sort_by(by_step);
        Self { is_member, children }
    }

    pub(super) fn is_empty(&self) -> bool {
        !self.is_member && self.children.is_empty()
    }

    pub(super) fn is_member(&self) -> bool {
        self.is_member
    }

    /// The paths that begin with `step`, without it.
    pub(super) fn child(&self, step: &str) -> &Self {
        self.position(step)
            .map_or(&EMPTY, |index| &self.children[index].1)
    }

    fn position(&self, step: &str) -> Option<usize> {
        self.children
            .binary_search_by(|(other, _)| (**other).cmp(step))
            .ok()
    }

    pub(super) fn union(mut self, other: Self) -> Self {
        self.is_member |= other.is_member;
        if self.children.is_empty() {
            self.children = other.children;
            return self;
        }
        let mut added = Vec::new();
        for (step, child) in other.children {
            match self.position(&step) {
                Some(index) => {
                    let own = &mut self.children[index].1;
                    *own = mem::take(own).union(child);
                }
                None => added.push((step, child)),
            }
        }
        if !added.is_empty() {
            self.children.append(&mut added);
            self.children.sort_by(by_step);
        }
        self
    }

    pub(super) fn intersection(&self, other: &Self) -> Self {
        if other.is_empty() {
            return Self::default();
        }
        Self::new(
            self.is_member && other.is_member,
            self.zip(other, Self::intersection),
        )
    }

    pub(super) fn difference(&self, other: &Self) -> Self {
        Self::new(
            self.is_member && !other.is_member,
            self.zip(other, Self::difference),
        )
    }

    /// Combines each child with its counterpart.
    fn zip<'a>(
        &'a self,
        other: &'a Self,
        combine: fn(&Self, &Self) -> Self,
    ) -> impl Iterator<Item = (Box<str>, Self)> + 'a {
        self.children.iter().filter_map(move |(step, child)| {
            let combined = combine(child, other.child(step));
            (!combined.is_empty()).then(|| (step.clone(), combined))
        })
    }

    /// The number of steps in the longest path.
    pub(super) fn depth(&self) -> usize {
        self.children
            .iter()
            .map(|(_, child)| child.depth() + 1)
            .max()
            .unwrap_or(0)
    }

    /// The keys and values of its serialized form.
    pub(super) fn entries(&self) -> impl Iterator<Item = (&str, &Self)> {
        let itself = (self.is_member && !self.children.is_empty()).then_some((ITSELF, &EMPTY));
        let children = self.children.iter().map(|(step, child)| (&**step, child));
        itself.into_iter().chain(children)
    }

    /// The members as Kubernetes prints them: `.spec.containers[name="web"].image`.
    pub(super) fn paths(&self) -> Vec<String> {
        let mut paths = Vec::from_iter(self.is_member.then(String::new));
        for (step, child) in &self.children {
            let head = printed(step);
            paths.extend(child.paths().iter().map(|tail| format!("{head}{tail}")));
        }
        paths
    }
}

fn by_step(one: &(Box<str>, FieldSet), other: &(Box<str>, FieldSet)) -> Ordering {
    one.0.cmp(&other.0)
}

fn printed(step: &str) -> String {
    match step.split_once(':') {
        Some(("f", name)) => format!(".{name}"),
        Some(("k", keys)) => {
            let keys: Map<String, Value> = serde_json::from_str(keys).unwrap_or_default();
            let keys: Vec<_> = keys
                .iter()
                .map(|(name, value)| format!("{name}={value}"))
                .collect();
            format!("[{}]", keys.join(","))
        }
        Some(("v", value)) => format!("[={value}]"),
        _ => format!("[{step}]"),
    }
}

impl<'de> Deserialize<'de> for FieldSet {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut children = BTreeMap::<Box<str>, Self>::deserialize(deserializer)?;
        let is_member = children.remove(ITSELF).is_some() && !children.is_empty();
        for child in children.values_mut() {
            child.is_member |= child.children.is_empty();
        }
        Ok(Self::new(is_member, children))
    }
}
