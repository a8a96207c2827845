//! The objects, in one table for each kind, ordered by key.

use std::ops::Bound;
use std::sync::Arc;

use imbl::OrdMap;
use skep_api::{Kind, Object, ObjectKey};

/// The number of key bytes that are held inline.
const HEAD_BYTES: usize = 32;

/// The tables of all kinds.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Tables {
    built_in: [Table; Kind::ALL.len()],
    /// None of these is empty, so that equal contents compare equal.
    custom: OrdMap<Kind, Table>,
}

/// A persistent map: a clone shares everything and is cheap.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Table(OrdMap<SortKey, Row>);

#[derive(Clone, Debug)]
struct Row {
    key: Arc<ObjectKey>,
    object: Arc<Object>,
}

impl Tables {
    pub(crate) fn get(&self, kind: Kind) -> Option<&Table> {
        match kind.index() {
            Some(index) => Some(&self.built_in[index]),
            None => self.custom.get(&kind),
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Table> {
        self.built_in.iter().chain(self.custom.values())
    }

    pub(crate) fn kinds(&self) -> impl DoubleEndedIterator<Item = Kind> {
        Kind::ALL.into_iter().chain(self.custom.keys().copied())
    }

    /// See [`Table::put`].
    pub(crate) fn put(&mut self, object: Arc<Object>) -> (Arc<ObjectKey>, Option<Arc<Object>>) {
        match object.kind().index() {
            Some(index) => self.built_in[index].put(object),
            None => self.custom.entry(object.kind()).or_default().put(object),
        }
    }

    pub(crate) fn remove(&mut self, kind: Kind, key: &ObjectKey) -> Option<(Arc<ObjectKey>, Arc<Object>)> {
        if let Some(index) = kind.index() {
            return self.built_in[index].remove(key);
        }
        let table = self.custom.get_mut(&kind)?;
        let removed = table.remove(key);
        if table.0.is_empty() {
            self.custom.remove(&kind);
        }
        removed
    }
}

impl Default for Tables {
    fn default() -> Self {
        Self {
            built_in: Kind::ALL.map(|_| Table::default()),
            custom: OrdMap::new(),
        }
    }
}

impl Table {
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn get(&self, key: &ObjectKey) -> Option<&Arc<Object>> {
        self.0.get(&SortKey::of(key)).map(|row| &row.object)
    }

    /// Inserts or replaces an object; returns the shared key and the previous object.
    pub(crate) fn put(&mut self, object: Arc<Object>) -> (Arc<ObjectKey>, Option<Arc<Object>>) {
        let key = object.key();
        let sort_key = SortKey::of(&key);
        if let Some(row) = self.0.get_mut(&sort_key) {
            let before = std::mem::replace(&mut row.object, object);
            return (row.key.clone(), Some(before));
        }
        let key = Arc::new(key);
        let row = Row {
            key: key.clone(),
            object,
        };
        self.0.insert(sort_key, row);
        (key, None)
    }

    pub(crate) fn remove(&mut self, key: &ObjectKey) -> Option<(Arc<ObjectKey>, Arc<Object>)> {
        self.0.remove(&SortKey::of(key)).map(|row| (row.key, row.object))
    }

    /// All objects, or those of one namespace, from the first key after `after`.
    pub(crate) fn range<'a>(
        &'a self,
        namespace: Option<&str>,
        after: Option<&ObjectKey>,
    ) -> impl Iterator<Item = &'a Arc<Object>> + use<'a> {
        let after = after.map(SortKey::of);
        let first = namespace.map(SortKey::before_all_of);
        let end = namespace.map(SortKey::after_all_of);
        let from = match (after, first) {
            (Some(after), Some(first)) if after < first => Bound::Included(first),
            (Some(after), _) => Bound::Excluded(after),
            (None, Some(first)) => Bound::Included(first),
            (None, None) => Bound::Unbounded,
        };
        // `OrdMap` panics on a range whose end precedes its start; it should be empty.
        let nothing = matches!((&from, &end), (Bound::Excluded(from), Some(end)) if from >= end);
        let to = end.map_or(Bound::Unbounded, Bound::Excluded);
        let rows = (!nothing).then(|| self.0.range((from, to)));
        rows.into_iter().flatten().map(|(_, row)| &row.object)
    }
}

impl PartialEq for Row {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.object, &other.object) || self.object == other.object
    }
}

/// A key as the tables order it: namespace, a zero byte, name. The first bytes are held inline as integers with the same
/// order, so that most comparisons take a few instructions without following a pointer. Most keys fit completely.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct SortKey {
    head: [u64; HEAD_BYTES / 8],
    tail: Option<Arc<[u8]>>,
}

impl SortKey {
    fn of(key: &ObjectKey) -> Self {
        Self::new([key.namespace.as_bytes(), &[0], key.name.as_bytes()])
    }

    fn before_all_of(namespace: &str) -> Self {
        Self::new([namespace.as_bytes(), &[0], &[]])
    }

    fn after_all_of(namespace: &str) -> Self {
        Self::new([namespace.as_bytes(), &[1], &[]])
    }

    fn new(parts: [&[u8]; 3]) -> Self {
        let mut head = [0; HEAD_BYTES];
        let mut at = 0;
        let mut tail = Vec::new();
        for part in parts {
            let inline = part.len().min(head.len() - at);
            head[at..at + inline].copy_from_slice(&part[..inline]);
            at += inline;
            tail.extend_from_slice(&part[inline..]);
        }
        let (words, _) = head.as_chunks();
        let mut head = [0; HEAD_BYTES / 8];
        for (word, bytes) in head.iter_mut().zip(words) {
            *word = u64::from_be_bytes(*bytes);
        }
        Self {
            head,
            tail: (!tail.is_empty()).then(|| tail.into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn sort_keys_sort_as_their_keys_do(
            a in ("[a-c.-]{0,40}", "[a-c.-]{1,40}"),
            b in ("[a-c.-]{0,40}", "[a-c.-]{1,40}"),
        ) {
            let a = ObjectKey::new(a.0, a.1);
            let b = ObjectKey::new(b.0, b.1);
            prop_assert_eq!(SortKey::of(&a).cmp(&SortKey::of(&b)), a.cmp(&b));
            let inside = SortKey::before_all_of(&a.namespace) <= SortKey::of(&b)
                && SortKey::of(&b) < SortKey::after_all_of(&a.namespace);
            prop_assert_eq!(inside, a.namespace == b.namespace);
        }
    }
}
