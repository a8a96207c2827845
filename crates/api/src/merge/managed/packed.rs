//! [`PackedFieldSet`]: the form in which objects keep a set of field paths.

use std::{fmt, iter};

use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{self, DeserializeSeed, MapAccess, Visitor},
    ser::SerializeMap,
};

use super::field_set::{FieldSet, ITSELF};

/// A set of field paths in two allocations, serialized in Kubernetes' format `FieldsV1`. As a trie, it takes several times the size of that JSON.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct PackedFieldSet {
    /// The keys of the serialized form, concatenated in its order.
    keys: Box<str>,
    /// One for each key. A node's descendants follow it directly.
    nodes: Box<[Node]>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Node {
    /// An offset into `keys`. The key begins where that of the previous node ends.
    key_end: u32,
    /// The index after that of its last descendant.
    subtree_end: u32,
}

/// The range of the nodes below one key.
#[derive(Clone, Copy)]
struct Subtree<'a> {
    set: &'a PackedFieldSet,
    start: usize,
    end: usize,
}

impl PackedFieldSet {
    /// The members as Kubernetes prints them: `.spec.containers[name="web"].image`.
    pub fn paths(&self) -> Vec<String> {
        self.unpack().paths()
    }

    pub(super) fn of(set: &FieldSet) -> Self {
        let mut packer = Packer::new();
        packer.append(set);
        packer.finish()
    }

    pub(super) fn unpack(&self) -> FieldSet {
        if self.is_empty() {
            FieldSet::default()
        } else {
            self.root().unpack()
        }
    }

    /// True if the two sets have a member in common.
    pub(super) fn intersects(&self, other: &FieldSet) -> bool {
        !self.is_empty() && self.root().intersects(other)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.nodes.is_empty()
    }

    /// The approximate size as JSON.
    pub(super) fn bytes(&self) -> usize {
        let steps = (0..self.nodes.len())
            .map(|index| self.key(index))
            .filter(|key| *key != ITSELF);
        steps.map(|step| step.len() + r#""":{},"#.len()).sum()
    }

    fn key(&self, index: usize) -> &str {
        let start = index
            .checked_sub(1)
            .map_or(0, |previous| self.nodes[previous].key_end);
        &self.keys[start as usize..self.nodes[index].key_end as usize]
    }

    fn root(&self) -> Subtree<'_> {
        Subtree {
            set: self,
            start: 0,
            end: self.nodes.len(),
        }
    }
}

/// Collects keys in their order.
struct Packer {
    keys: String,
    nodes: Vec<Node>,
}

impl Packer {
    fn new() -> Self {
        Self {
            keys: String::with_capacity(512),
            nodes: Vec::with_capacity(64),
        }
    }

    fn append(&mut self, set: &FieldSet) {
        for (key, child) in set.entries() {
            let index = self.open(key);
            self.append(child);
            self.close(index);
        }
    }

    /// Adds a node and returns its index. Later nodes are its descendants, until it is closed.
    fn open(&mut self, key: &str) -> usize {
        self.keys.push_str(key);
        self.nodes.push(Node {
            key_end: offset(self.keys.len()),
            subtree_end: 0,
        });
        self.nodes.len() - 1
    }

    fn close(&mut self, index: usize) {
        self.nodes[index].subtree_end = offset(self.nodes.len());
    }

    fn finish(self) -> PackedFieldSet {
        PackedFieldSet {
            keys: self.keys.as_str().into(),
            nodes: self.nodes.as_slice().into(),
        }
    }
}

fn offset(length: usize) -> u32 {
    u32::try_from(length).expect("no request or record has 4 GiB")
}

impl<'a> Subtree<'a> {
    fn entries(self) -> impl Iterator<Item = (&'a str, Self)> {
        let Self { set, mut start, end } = self;
        iter::from_fn(move || {
            let index = (start < end).then_some(start)?;
            start = set.nodes[index].subtree_end as usize;
            Some((
                set.key(index),
                Self {
                    set,
                    start: index + 1,
                    end: start,
                },
            ))
        })
    }

    fn intersects(self, other: &FieldSet) -> bool {
        let has_common = |(key, child): (&str, Self)| match key {
            ITSELF => other.is_member(),
            step => child.intersects(other.child(step)),
        };
        !other.is_empty() && (self.start == self.end && other.is_member() || self.entries().any(has_common))
    }

    /// True for the form that [`PackedFieldSet::of`] gives.
    fn is_canonical(self) -> bool {
        let mut entries = self.entries().peekable();
        if let Some((_, itself)) = entries.next_if(|(key, _)| *key == ITSELF)
            && (itself.start < itself.end || entries.peek().is_none())
        {
            return false;
        }
        let mut previous = None;
        entries.all(|(key, child)| key != ITSELF && previous.replace(key) < Some(key) && child.is_canonical())
    }

    fn unpack(self) -> FieldSet {
        let mut entries = self.entries().peekable();
        let is_member = self.start == self.end || entries.next_if(|(key, _)| *key == ITSELF).is_some();
        FieldSet::new(
            is_member,
            entries.map(|(step, child)| (step.into(), child.unpack())),
        )
    }
}

impl Serialize for Subtree<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(self.entries().count()))?;
        for (key, child) in self.entries() {
            map.serialize_entry(key, &child)?;
        }
        map.end()
    }
}

impl Serialize for PackedFieldSet {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.root().serialize(serializer)
    }
}

/// What servers have written is in the canonical form, and is decoded without a trie.
impl<'de> Deserialize<'de> for PackedFieldSet {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut packer = Packer::new();
        Children(&mut packer).deserialize(deserializer)?;
        let as_stated = packer.finish();
        if as_stated.root().is_canonical() {
            return Ok(as_stated);
        }
        as_stated.canonical().map_err(de::Error::custom)
    }
}

impl PackedFieldSet {
    fn canonical(&self) -> serde_json::Result<Self> {
        Ok(Self::of(&FieldSet::deserialize(serde_json::to_value(self)?)?))
    }
}

/// Decodes a mapping into the descendants of the open node.
struct Children<'a>(&'a mut Packer);

/// Decodes a key into a new node, and returns its index.
struct Key<'a>(&'a mut Packer);

impl<'de> DeserializeSeed<'de> for Children<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_map(self)
    }
}

impl<'de> Visitor<'de> for Children<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a map")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        while let Some(index) = map.next_key_seed(Key(self.0))? {
            map.next_value_seed(Children(self.0))?;
            self.0.close(index);
        }
        Ok(())
    }
}

impl<'de> DeserializeSeed<'de> for Key<'_> {
    type Value = usize;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<usize, D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl Visitor<'_> for Key<'_> {
    type Value = usize;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string")
    }

    fn visit_str<E: de::Error>(self, key: &str) -> Result<usize, E> {
        Ok(self.0.open(key))
    }
}

#[cfg(test)]
mod tests {
    use proptest::{collection::btree_map, prelude::*};
    use serde_json::{Value, json};

    use super::*;

    fn documents() -> impl Strategy<Value = Value> {
        Just(json!({})).prop_recursive(5, 60, 5, |inner| {
            btree_map("[.!fä]{0,2}", inner, 0..5).prop_map(Value::from_iter)
        })
    }

    #[test]
    fn it_is_written_as_it_was_read() {
        let text = r#"{"f:data":{".":{},"f:a":{},"f:ä":{}},"f:spec":{"f:ports":{"k:{\"port\":80}":{".":{},"f:port":{}}}}}"#;
        let packed: PackedFieldSet = serde_json::from_str(text).unwrap();
        assert_eq!(serde_json::to_string(&packed).unwrap(), text);
        assert_eq!(
            packed.paths(),
            [
                ".data",
                ".data.a",
                ".data.ä",
                ".spec.ports[port=80]",
                ".spec.ports[port=80].port"
            ]
        );
    }

    #[test]
    fn keys_are_sorted_and_the_last_of_two_counts() {
        let packed: PackedFieldSet =
            serde_json::from_str(r#"{"f:b":{"f:x":{}},"f:a":{".":{}},"f:b":{}}"#).unwrap();
        assert_eq!(serde_json::to_string(&packed).unwrap(), r#"{"f:a":{},"f:b":{}}"#);
    }

    proptest! {
        #[test]
        fn packing_loses_nothing(document in documents()) {
            let set = FieldSet::deserialize(&document).unwrap();
            let packed = PackedFieldSet::of(&set);
            prop_assert_eq!(&packed.unpack(), &set);
            prop_assert_eq!(FieldSet::deserialize(json!(packed)).unwrap(), set);
            prop_assert!(packed.root().is_canonical());
            prop_assert_eq!(PackedFieldSet::deserialize(&document).unwrap(), packed);
        }

        #[test]
        fn it_intersects_as_its_trie_does(one in documents(), other in documents()) {
            let [one, other] = [one, other].map(|document| FieldSet::deserialize(document).unwrap());
            prop_assert_eq!(PackedFieldSet::of(&one).intersects(&other), !one.intersection(&other).is_empty());
        }
    }
}
