//! Comparison, hashing, printing and serialization of a [`CompactMap`], each with the result that a `BTreeMap` gives.
//! The hashes of pod templates and the stored formats depend on that.

use std::{
    cmp::Ordering,
    fmt,
    hash::{Hash, Hasher},
    marker::PhantomData,
    ops::Index,
    sync::Arc,
};

use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{MapAccess, Visitor},
};

use super::{CompactMap, LIST_ENTRIES_MAX};

impl<V> Default for CompactMap<V> {
    fn default() -> Self {
        Self::new()
    }
}

impl<V: Eq> PartialEq for CompactMap<V> {
    fn eq(&self, other: &Self) -> bool {
        match (&self.0, &other.0) {
            (None, None) => true,
            (Some(one), Some(another)) if Arc::ptr_eq(one, another) => true,
            _ => self.len() == other.len() && self.iter().eq(other),
        }
    }
}

impl<V: Eq> Eq for CompactMap<V> {}

impl<V: Ord> PartialOrd for CompactMap<V> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<V: Ord> Ord for CompactMap<V> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.iter().cmp(other)
    }
}

impl<V: Hash> Hash for CompactMap<V> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.len().hash(hasher);
        self.iter().for_each(|entry| entry.hash(hasher));
    }
}

impl<V: fmt::Debug> fmt::Debug for CompactMap<V> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_map().entries(self).finish()
    }
}

impl<V, K: AsRef<str> + ?Sized> Index<&K> for CompactMap<V> {
    type Output = V;

    #[track_caller]
    fn index(&self, key: &K) -> &V {
        self.get(key.as_ref()).expect("the map has the key")
    }
}

impl<V: Serialize> Serialize for CompactMap<V> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self)
    }
}

impl<'de, V: Deserialize<'de>> Deserialize<'de> for CompactMap<V> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(MapVisitor(PhantomData))
    }
}

struct MapVisitor<V>(PhantomData<V>);

impl<'de, V: Deserialize<'de>> Visitor<'de> for MapVisitor<V> {
    type Value = CompactMap<V>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a map")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut access: A) -> Result<Self::Value, A::Error> {
        // The announced size comes from outside.
        let mut list = Vec::with_capacity(access.size_hint().unwrap_or_default().min(LIST_ENTRIES_MAX));
        while let Some(entry) = access.next_entry()? {
            list.push(entry);
        }
        Ok(list.into())
    }
}
