//! Placed pods.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

use skep_api::{ObjectKey, Pod};

use crate::slab::Slab;

/// A placed pod.
#[derive(Clone, Debug)]
pub(crate) struct PodRow {
    pub(crate) uid: Arc<str>,
    pub(crate) name: Box<str>,
    pub(crate) template: u32,
    pub(crate) node: u32,
    /// Its position in the lists of its node and its label set.
    in_node: u32,
    in_label_set: u32,
    /// Start time in milliseconds; the maximum for a pod placed just now.
    pub(crate) since: i64,
    /// True if the pod is terminating, or was chosen as a victim.
    pub(crate) leaving: bool,
}

/// All placed pods.
#[derive(Clone, Debug, Default)]
pub(crate) struct Pods {
    pub(crate) rows: Slab<PodRow>,
    /// For lookups only: iteration order would not be deterministic.
    by_uid: HashMap<Arc<str>, u32>,
    /// Number of pods by priority.
    pub(crate) priorities: BTreeMap<i32, u32>,
}

impl Pods {
    pub(crate) fn find(&self, uid: &str) -> Option<usize> {
        self.by_uid.get(uid).map(|index| *index as usize)
    }

    /// Adds a pod to the table and to the lists of its node and its label set.
    pub(crate) fn insert(
        &mut self,
        pod: &Pod,
        positions: (u32, u32),
        since: i64,
        lists: (&mut Vec<u32>, &mut Vec<u32>),
    ) -> usize {
        let uid: Arc<str> = pod.metadata.uid.as_str().into();
        let (of_node, of_label_set) = lists;
        let row = PodRow {
            uid: Arc::clone(&uid),
            name: pod.metadata.name.as_str().into(),
            template: positions.0,
            node: positions.1,
            in_node: small(of_node.len()),
            in_label_set: small(of_label_set.len()),
            since,
            leaving: pod.metadata.is_deleting(),
        };
        let index = small(self.rows.insert(row));
        of_node.push(index);
        of_label_set.push(index);
        self.by_uid.insert(uid, index);
        index as usize
    }

    /// Takes a pod out of the table and of both lists.
    pub(crate) fn remove(&mut self, index: usize, lists: (&mut Vec<u32>, &mut Vec<u32>)) -> PodRow {
        let row = self.rows.remove(index);
        self.by_uid.remove(&row.uid);
        let (of_node, of_label_set) = lists;
        of_node.swap_remove(row.in_node as usize);
        if let Some(moved) = of_node.get(row.in_node as usize) {
            self.rows[*moved as usize].in_node = row.in_node;
        }
        of_label_set.swap_remove(row.in_label_set as usize);
        if let Some(moved) = of_label_set.get(row.in_label_set as usize) {
            self.rows[*moved as usize].in_label_set = row.in_label_set;
        }
        row
    }

    pub(crate) fn count_priority(&mut self, priority: i32, sign: i32) {
        let count = self.priorities.entry(priority).or_default();
        *count = count.saturating_add_signed(sign);
        if *count == 0 {
            self.priorities.remove(&priority);
        }
    }
}

impl PodRow {
    pub(crate) fn key(&self, namespace: &str) -> ObjectKey {
        ObjectKey::new(namespace, &*self.name)
    }
}

/// Row numbers are stored in four bytes.
pub(crate) fn small(index: usize) -> u32 {
    u32::try_from(index).expect("rows are fewer than 2^32")
}

/// Start time of the pod, in milliseconds.
pub(crate) fn since(pod: &Pod) -> i64 {
    let time = pod.status.start_time.or(pod.metadata.creation_timestamp);
    time.map_or(i64::MAX, skep_api::Time::as_millis)
}
