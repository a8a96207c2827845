//! Conversions between a [`CompactMap`] and iterators.

use std::{
    collections::{BTreeMap, btree_map},
    slice,
    sync::Arc,
    vec,
};

use super::{CompactMap, Entries, LIST_ENTRIES_MAX};

/// The entries of a [`CompactMap`], ordered by key.
#[derive(Debug)]
pub enum Iter<'a, V> {
    /// Those of a small map.
    List(slice::Iter<'a, (String, V)>),
    /// Those of a large map.
    Tree(btree_map::Iter<'a, String, V>),
}

impl<'a, V> Iter<'a, V> {
    pub(super) fn new(entries: Option<&'a Entries<V>>) -> Self {
        match entries {
            None => Self::List([].iter()),
            Some(Entries::List(list)) => Self::List(list.iter()),
            Some(Entries::Tree(tree)) => Self::Tree(tree.iter()),
        }
    }
}

impl<V> Clone for Iter<'_, V> {
    fn clone(&self) -> Self {
        match self {
            Self::List(list) => Self::List(list.clone()),
            Self::Tree(tree) => Self::Tree(tree.clone()),
        }
    }
}

impl<'a, V> Iterator for Iter<'a, V> {
    type Item = (&'a String, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        match self {
            Self::List(list) => list.next().map(split),
            Self::Tree(tree) => tree.next(),
        }
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        match self {
            Self::List(list) => list.size_hint(),
            Self::Tree(tree) => tree.size_hint(),
        }
    }
}

impl<V> DoubleEndedIterator for Iter<'_, V> {
    fn next_back(&mut self) -> Option<Self::Item> {
        match self {
            Self::List(list) => list.next_back().map(split),
            Self::Tree(tree) => tree.next_back(),
        }
    }
}

impl<V> ExactSizeIterator for Iter<'_, V> {}

impl<'a, V> IntoIterator for &'a CompactMap<V> {
    type Item = (&'a String, &'a V);
    type IntoIter = Iter<'a, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl<V: Clone> IntoIterator for CompactMap<V> {
    type Item = (String, V);
    type IntoIter = vec::IntoIter<(String, V)>;

    fn into_iter(self) -> Self::IntoIter {
        match self.0.map(Arc::unwrap_or_clone) {
            None => vec::IntoIter::default(),
            Some(Entries::List(list)) => list.into_iter(),
            Some(Entries::Tree(tree)) => Vec::from_iter(tree).into_iter(),
        }
    }
}

impl<V: Clone> Extend<(String, V)> for CompactMap<V> {
    fn extend<I: IntoIterator<Item = (String, V)>>(&mut self, entries: I) {
        for (key, value) in entries {
            self.insert(key, value);
        }
    }
}

impl<V> FromIterator<(String, V)> for CompactMap<V> {
    fn from_iter<I: IntoIterator<Item = (String, V)>>(entries: I) -> Self {
        Vec::from_iter(entries).into()
    }
}

impl<V, const N: usize> From<[(String, V); N]> for CompactMap<V> {
    fn from(entries: [(String, V); N]) -> Self {
        Vec::from(entries).into()
    }
}

/// Of entries with the same key, the last one stays.
impl<V> From<Vec<(String, V)>> for CompactMap<V> {
    fn from(mut list: Vec<(String, V)>) -> Self {
        if list.len() > LIST_ENTRIES_MAX || !list.is_sorted_by(|one, next| one.0 < next.0) {
            return BTreeMap::from_iter(list).into();
        }
        list.shrink_to_fit();
        Self((!list.is_empty()).then(|| Arc::new(Entries::List(list))))
    }
}

impl<V> From<BTreeMap<String, V>> for CompactMap<V> {
    fn from(tree: BTreeMap<String, V>) -> Self {
        if tree.len() <= LIST_ENTRIES_MAX {
            return Vec::from_iter(tree).into();
        }
        Self(Some(Arc::new(Entries::Tree(tree))))
    }
}

pub(super) fn split<V>((key, value): &(String, V)) -> (&String, &V) {
    (key, value)
}
