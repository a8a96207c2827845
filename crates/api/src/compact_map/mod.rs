//! [`CompactMap`]: the ordered map of labels, annotations, selectors and resource lists.
//!
//! Most of these have a few entries, while the smallest `BTreeMap` has room for eleven: docs/develop/tuning.md#compact-maps

mod iter;
#[cfg(test)]
mod tests;
mod traits;

use std::{collections::BTreeMap, mem, sync::Arc};

pub use iter::Iter;

/// A map with more entries is a tree, so that an insertion never moves many.
const LIST_ENTRIES_MAX: usize = 32;

/// Labels, annotations, or a selector of labels.
pub type StringMap = CompactMap<String>;

/// A copy-on-write map, ordered by key. Its methods behave as those of a `BTreeMap<String, V>`, and it is serialized like one.
#[derive(Clone)]
pub struct CompactMap<V>(Option<Arc<Entries<V>>>);

/// A key of a map, with or without a value.
#[derive(Debug)]
pub struct Entry<'a, V> {
    map: &'a mut CompactMap<V>,
    key: String,
}

#[derive(Clone, Hash, PartialEq)]
pub(crate) enum Entries<V> {
    /// Sorted by key, without duplicates.
    List(Vec<(String, V)>),
    Tree(BTreeMap<String, V>),
}

impl<V> CompactMap<V> {
    /// An empty map, which allocates nothing.
    pub const fn new() -> Self {
        Self(None)
    }

    /// The number of entries.
    pub fn len(&self) -> usize {
        self.iter().len()
    }

    /// Whether there is no entry.
    pub fn is_empty(&self) -> bool {
        self.0.is_none() || self.len() == 0
    }

    /// The entry with this key.
    pub fn get_key_value(&self, key: &str) -> Option<(&String, &V)> {
        match self.0.as_deref()? {
            // Faster than a binary search: most keys differ in length.
            Entries::List(list) => list.iter().find(|entry| entry.0 == key).map(iter::split),
            Entries::Tree(tree) => tree.get_key_value(key),
        }
    }

    /// The value of this key.
    pub fn get(&self, key: &str) -> Option<&V> {
        Some(self.get_key_value(key)?.1)
    }

    /// Whether an entry has this key.
    pub fn contains_key(&self, key: &str) -> bool {
        self.get_key_value(key).is_some()
    }

    /// The entries, ordered by key.
    pub fn iter(&self) -> Iter<'_, V> {
        Iter::new(self.0.as_deref())
    }

    /// The keys, in order.
    pub fn keys(&self) -> impl DoubleEndedIterator<Item = &String> + Clone {
        self.iter().map(|(key, _)| key)
    }

    /// The values, ordered by key.
    pub fn values(&self) -> impl DoubleEndedIterator<Item = &V> + Clone {
        self.iter().map(|(_, value)| value)
    }

    pub(crate) fn allocation(&mut self) -> Option<&mut Arc<Entries<V>>> {
        self.0.as_mut()
    }

    /// Removes all entries.
    pub fn clear(&mut self) {
        self.0 = None;
    }
}

impl<V: Clone> CompactMap<V> {
    /// Returns the value that the key had.
    pub fn insert(&mut self, key: String, value: V) -> Option<V> {
        if let Some(present) = self.get_mut(&key) {
            return Some(mem::replace(present, value));
        }
        self.get_or_insert_with(key, || value);
        None
    }

    /// The place of this key, to insert a value unless it has one.
    pub fn entry(&mut self, key: String) -> Entry<'_, V> {
        Entry { map: self, key }
    }

    fn get_or_insert_with(&mut self, key: String, absent: impl FnOnce() -> V) -> &mut V {
        let entries = Arc::make_mut(self.0.get_or_insert_with(|| Arc::new(Entries::List(Vec::new()))));
        if let Entries::List(list) = entries
            && list.len() >= LIST_ENTRIES_MAX
        {
            *entries = Entries::Tree(mem::take(list).into_iter().collect());
        }
        match entries {
            Entries::Tree(tree) => tree.entry(key).or_insert_with(absent),
            Entries::List(list) => {
                let index = position(list, &key).unwrap_or_else(|index| {
                    list.reserve_exact(1);
                    list.insert(index, (key, absent()));
                    index
                });
                &mut list[index].1
            }
        }
    }

    /// The value of this key, to change it.
    pub fn get_mut(&mut self, key: &str) -> Option<&mut V> {
        match self.unshare_if_present(key)? {
            Entries::List(list) => position(list, key).ok().map(|index| &mut list[index].1),
            Entries::Tree(tree) => tree.get_mut(key),
        }
    }

    /// Returns the value that the key had.
    pub fn remove(&mut self, key: &str) -> Option<V> {
        match self.unshare_if_present(key)? {
            Entries::List(list) => position(list, key).ok().map(|index| list.remove(index).1),
            Entries::Tree(tree) => tree.remove(key),
        }
    }

    /// Keeps the entries for which `keep` is true. It is called once for each, in order, and may change the value.
    pub fn retain(&mut self, mut keep: impl FnMut(&String, &mut V) -> bool) {
        match self.0.as_mut().map(Arc::make_mut) {
            Some(Entries::List(list)) => list.retain_mut(|(key, value)| keep(key, value)),
            Some(Entries::Tree(tree)) => tree.retain(keep),
            None => {}
        }
    }

    fn unshare_if_present(&mut self, key: &str) -> Option<&mut Entries<V>> {
        self.get(key)?;
        self.0.as_mut().map(Arc::make_mut)
    }
}

impl<'a, V: Clone + Default> Entry<'a, V> {
    /// The key's value, which is `absent()` if it had none.
    pub fn or_insert_with(self, absent: impl FnOnce() -> V) -> &'a mut V {
        self.map.get_or_insert_with(self.key, absent)
    }

    /// The key's value, which is `absent` if it had none.
    pub fn or_insert(self, absent: V) -> &'a mut V {
        self.or_insert_with(|| absent)
    }

    /// The key's value, which is the default if it had none.
    pub fn or_default(self) -> &'a mut V {
        self.or_insert_with(V::default)
    }
}

fn position<V>(list: &[(String, V)], key: &str) -> Result<usize, usize> {
    list.binary_search_by(|entry| entry.0.as_str().cmp(key))
}
