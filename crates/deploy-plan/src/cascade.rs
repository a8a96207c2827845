//! Cascading deletion: the data that a deletion takes along through owner references, a namespace or a definition.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use serde_json::Value;
use skep_api::Kind;
use skep_proto::{Header, ResourceId};

use crate::{
    marks,
    untyped::{items, text},
};

/// The kinds whose objects stand for data.
pub const DATA: [Kind; 4] = [
    Kind::PersistentVolumeClaim,
    Kind::VolumeSnapshot,
    Kind::PersistentVolume,
    Kind::Namespace,
];

/// The most objects that a sentence names.
const NAMED_MAX: usize = 10;

/// The objects with data, and their owners up to the top.
#[derive(Clone, Debug, Default)]
pub struct Cascade {
    /// By uid.
    objects: BTreeMap<String, Owned>,
    /// True if the user may not see all claims, or all their owners.
    pub is_partial: bool,
}

#[derive(Clone, Debug)]
struct Owned {
    id: ResourceId,
    /// Their uids.
    owners: Vec<String>,
    /// True if a mark protects it from pruning.
    is_kept: bool,
}

/// The data that goes with each of the objects that are deleted together.
pub struct Losses<'a> {
    /// The deleted object, and the object with data.
    pairs: Vec<(&'a ResourceId, &'a Owned)>,
    is_partial: bool,
}

impl Cascade {
    /// As the garbage collector decides: an object goes with the last of its owners.
    pub fn losses<'a>(&'a self, deleted: &'a [ResourceId]) -> Losses<'a> {
        let deleted = HashSet::from_iter(deleted);
        let mut pairs = Vec::new();
        for (uid, object) in self
            .objects
            .iter()
            .filter(|(_, object)| DATA.contains(&object.id.kind))
        {
            let causes = self.causes(uid, &deleted).into_iter();
            pairs.extend(
                causes
                    .filter(|cause| **cause != object.id)
                    .map(|cause| (cause, object)),
            );
        }
        pairs.sort_by_key(|(_, data)| (data.id.kind, &data.id.namespace, &data.id.name));
        Losses {
            pairs,
            is_partial: self.is_partial,
        }
    }

    /// Adds an object, and returns the owners that count. The claim of an ephemeral volume is meant to end with its pod.
    pub fn insert<'a>(&mut self, kind: Kind, object: &'a Value) -> Vec<&'a Value> {
        let header = Header::of(object);
        let mut owners = Vec::from_iter(items(&object["metadata"]["ownerReferences"]));
        owners.retain(|owner| owner["kind"] != "Pod" || owner["apiVersion"] != "v1");
        let owned = Owned {
            id: ResourceId::new(kind, header.namespace(), header.name()),
            owners: owners
                .iter()
                .map(|owner| text(&owner["uid"]).to_owned())
                .collect(),
            is_kept: marks::against_deletion(object).is_some(),
        };
        self.objects.insert(header.uid().to_owned(), owned);
        owners
    }

    /// The deleted objects that take this one along. Any of them may be spared in the end, so the search goes on above each.
    fn causes<'a>(&self, uid: &str, deleted: &HashSet<&'a ResourceId>) -> HashSet<&'a ResourceId> {
        let mut causes = HashSet::new();
        let mut visited = BTreeSet::new();
        let mut pending = vec![(uid, false)];
        while let Some(step @ (uid, is_deleted)) = pending.pop() {
            let Some(Owned { id, owners, .. }) = self.objects.get(uid).filter(|_| visited.insert(step))
            else {
                continue;
            };
            let containers = [
                ResourceId::new(Kind::Namespace, "", &id.namespace),
                ResourceId::new(
                    Kind::CustomResourceDefinition,
                    "",
                    format!("{}.{}", id.kind.plural(), id.kind.group()),
                ),
            ];
            let direct = Vec::from_iter(
                containers
                    .iter()
                    .chain([id])
                    .filter_map(|id| deleted.get(id).copied()),
            );
            let is_deleted = is_deleted || !direct.is_empty();
            if owners.is_empty() && !is_deleted {
                return HashSet::new();
            }
            causes.extend(direct);
            pending.extend(owners.iter().map(|owner| (owner.as_str(), is_deleted)));
        }
        causes
    }
}

impl Losses<'_> {
    /// The first object with data that goes with one of the deleted objects, although a mark protects it.
    pub fn kept(&self, deleted: &ResourceId) -> Option<&ResourceId> {
        self.pairs
            .iter()
            .find(|(cause, data)| *cause == deleted && data.is_kept)
            .map(|(_, data)| &data.id)
    }

    /// Names the data that goes with one of the deleted objects.
    pub fn of(&self, deleted: &ResourceId) -> Option<String> {
        let mut lost = self
            .pairs
            .iter()
            .filter(|(cause, _)| *cause == deleted)
            .map(|(_, data)| &data.id);
        let names = Vec::from_iter(lost.by_ref().take(NAMED_MAX).map(ToString::to_string)).join(", ");
        let may_own = deleted.kind.is_custom() || deleted.kind == Kind::CustomResourceDefinition;
        match lost.count() {
            0 if names.is_empty() => (self.is_partial && may_own)
                .then(|| "any claims that it owns (you may not see all claims and their owners)".to_owned()),
            0 => Some(names),
            more => Some(format!("{names} and {more} more")),
        }
    }
}

/// The object of a manifest or an owner reference; `None` if its kind is not served.
pub fn resolve(kinds: &[Kind], typed: &Value, namespace: &str, name: &str) -> Option<ResourceId> {
    let header = Header::of(typed);
    let kind = kinds
        .iter()
        .find(|kind| kind.as_str() == header.kind() && kind.group() == header.group())?;
    Some(ResourceId::new(*kind, namespace, name))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// A word is a name and a uid, and its start gives the kind.
    fn id(word: &str) -> ResourceId {
        let kind = match word.trim_end_matches(char::is_numeric) {
            "data" => Kind::PersistentVolumeClaim,
            "db" => Kind::provisional("example.com/v1", "Database", true).unwrap(),
            "databases.example.com" => Kind::CustomResourceDefinition,
            "pod" => Kind::Pod,
            "shop" => Kind::Namespace,
            _ => Kind::StatefulSet,
        };
        ResourceId::new(kind, "shop", word)
    }

    /// Each object is followed by its owners. Returns the deleted objects that take data along.
    fn deleting_data(objects: &str, deleted: &str) -> String {
        let mut cascade = Cascade::default();
        for mut words in objects.split(", ").map(str::split_whitespace) {
            let name = words.next().unwrap();
            let owners = Vec::from_iter(
                words.map(|word| json!({"uid": word, "kind": id(word).kind.as_str(), "apiVersion": "v1"})),
            );
            cascade.insert(id(name).kind, &json!({"metadata": {"name": name, "uid": name, "namespace": "shop", "ownerReferences": owners}}));
        }
        let deleted = Vec::from_iter(deleted.split(' ').map(id));
        let losses = cascade.losses(&deleted);
        Vec::from_iter(
            deleted
                .iter()
                .filter(|id| losses.of(id).is_some())
                .map(|id| &*id.name),
        )
        .join(" ")
    }

    #[test]
    fn data_goes_with_its_last_owner_its_namespace_or_the_definition_of_an_owner() {
        for (objects, deleted, expected) in [
            ("data set, set db, db", "db db2", "db"),
            ("data set, set db, db", "data set db", "set db"),
            ("data db1 db2, db1, db2", "db1", ""),
            ("data db1 db2, db1, db2", "db1 db2", "db1 db2"),
            ("data db, db", "databases.example.com", "databases.example.com"),
            ("data", "shop db", "shop"),
            ("data pod, pod set, set", "set", ""),
            ("data db1, db1 db2, db2 db1", "db2", "db2"),
        ] {
            assert_eq!(
                deleting_data(objects, deleted),
                expected,
                "{objects} without {deleted}"
            );
        }
    }
}
