//! [`Parts`]: interns the parts of objects, so that equal ones are in memory once. No value changes.
//!
//! docs/develop/tuning.md#shared-parts

use std::{
    any::Any,
    collections::HashMap,
    hash::{DefaultHasher, Hash, Hasher},
    sync::{Arc, Weak},
};

use crate::{Object, ObjectMeta, PodSpec, Shared, StringMap};

/// A smaller table is not swept.
const SWEEP_MIN: usize = 256;

/// The parts that objects have, by the hashes of their contents. It keeps none of them alive.
#[derive(Debug, Default)]
pub struct Parts {
    /// Only this table has weak references to parts, so a part that has one is interned. Of two with one hash, the later stays.
    by_hash: HashMap<u64, Weak<dyn Any + Send + Sync>>,
    /// The number of entries after the last sweep.
    swept_len: usize,
}

impl Parts {
    /// Replaces the object's parts by equal ones of other objects, and offers the others to later objects.
    pub fn share(&mut self, object: &mut Object) {
        self.metadata(object.meta_mut());
        match object {
            Object::Pod(pod) => self.spec(&mut pod.spec),
            Object::ConfigMap(map) => {
                self.map(&mut map.data);
                self.map(&mut map.binary_data);
            }
            Object::Secret(secret) => self.map(&mut secret.data),
            other => {
                if let Some(template) = other.pod_template_mut() {
                    self.metadata(&mut template.metadata);
                    self.spec(&mut template.spec);
                }
            }
        }
        if self.by_hash.len() > 2 * self.swept_len.max(SWEEP_MIN) {
            self.sweep();
        }
    }

    /// Forgets the parts that no object has any more. Until then, each takes the size of its outermost struct.
    pub fn sweep(&mut self) {
        self.by_hash.retain(|_, part| part.strong_count() > 0);
        self.swept_len = self.by_hash.len();
        self.by_hash.shrink_to(2 * self.swept_len);
    }

    fn metadata(&mut self, meta: &mut ObjectMeta) {
        self.map(&mut meta.labels);
        self.map(&mut meta.annotations);
        for entry in &mut meta.managed_fields {
            self.intern(entry.fields_v1.allocation(), hash, |_, _| {});
        }
    }

    fn map(&mut self, map: &mut StringMap) {
        if let Some(entries) = map.allocation() {
            self.intern(entries, hash, |_, _| {});
        }
    }

    /// The specs of bound pods differ in their nodes, so only their lists are shared.
    fn spec(&mut self, spec: &mut Shared<PodSpec>) {
        if spec.node_name.is_empty() {
            let prepare = |parts: &mut Self, spec: &mut Arc<PodSpec>| *spec = parts.with_shared_lists(spec);
            self.intern(spec.allocation(), |spec| json_hash(spec), prepare);
        } else if !(spec.init_containers.is_interned()
            && spec.containers.is_interned()
            && spec.volumes.is_interned()
            && spec.tolerations.is_interned())
        {
            *spec.allocation() = self.with_shared_lists(spec);
        }
    }

    fn with_shared_lists(&mut self, spec: &PodSpec) -> Arc<PodSpec> {
        let mut spec = spec.clone();
        self.list(&mut spec.init_containers);
        self.list(&mut spec.containers);
        self.list(&mut spec.volumes);
        self.list(&mut spec.tolerations);
        Arc::new(spec)
    }

    /// A decoded list of one item has room for four, while a clone allocates exactly.
    fn list<T: Any + Clone + Eq + Send + Sync + serde::Serialize>(&mut self, list: &mut Shared<Vec<T>>) {
        let trim = |_: &mut Self, list: &mut Arc<Vec<T>>| *list = Arc::new(list.to_vec());
        self.intern(list.allocation(), |list| json_hash(list), trim);
    }

    /// `prepare` is called for a part that is new.
    fn intern<T: Any + PartialEq + Send + Sync>(
        &mut self,
        part: &mut Arc<T>,
        hash_of: impl FnOnce(&T) -> u64,
        prepare: impl FnOnce(&mut Self, &mut Arc<T>),
    ) {
        if Arc::weak_count(part) > 0 {
            return;
        }
        let key = hash(&(std::any::TypeId::of::<T>(), hash_of(part)));
        let known = self.by_hash.get(&key).and_then(Weak::upgrade);
        if let Some(known) = known
            .and_then(|known| known.downcast::<T>().ok())
            .filter(|known| known == part)
        {
            *part = known;
        } else {
            prepare(self, part);
            self.by_hash.insert(key, Arc::downgrade(part) as Weak<T>);
        }
    }
}

fn hash<T: Hash>(value: &T) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// For parts with quantities: `1Gi` equals `1073741824`, but each object keeps its own spelling.
fn json_hash(value: &dyn erased_serde::Serialize) -> u64 {
    let mut json = Vec::with_capacity(2048);
    serde_json::to_writer(&mut json, value).expect("objects hold nothing that JSON cannot hold");
    hash(&json)
}
