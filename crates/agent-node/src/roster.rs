//! The pods assigned to this node, for local queries.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard},
};

use skep_api::{ObjectKey, Pod};
use skep_sys::Locked;
use tokio::sync::SetOnce;

/// The pods assigned to this node.
#[derive(Debug, Default)]
pub struct Roster(Mutex<List>, SetOnce<()>);

#[derive(Clone, Debug, Default)]
struct List {
    pods: BTreeMap<ObjectKey, Arc<Pod>>,
    by_uid: BTreeMap<String, Arc<Pod>>,
    /// The number of uses of each image; never 0.
    images: BTreeMap<String, usize>,
    from_checkpoint: bool,
}

impl Roster {
    /// Adds or updates a pod.
    pub fn put(&self, pod: &Arc<Pod>) {
        let mut list = self.lock();
        list.remove(&pod.metadata.uid);
        list.pods.insert(pod.metadata.key(), Arc::clone(pod));
        list.by_uid.insert(pod.metadata.uid.clone(), Arc::clone(pod));
        for image in images_of(pod) {
            *list.images.entry(image).or_default() += 1;
        }
    }

    /// Removes a pod, if the node has it.
    pub fn remove(&self, uid: &str) {
        self.lock().remove(uid);
    }

    /// Declares the pods complete; `from_checkpoint` if they do not come from a server.
    pub fn complete(&self, from_checkpoint: bool) {
        self.lock().from_checkpoint = from_checkpoint;
        self.1.set(()).ok();
    }

    /// Makes `known` the images of the pods' containers and volumes; true if it has changed.
    pub fn update_images(&self, known: &mut BTreeSet<String>) -> bool {
        let list = self.lock();
        let has_changed = !list.images.keys().eq(known.iter());
        if has_changed {
            *known = list.images.keys().cloned().collect();
        }
        has_changed
    }

    /// Waits until the pods are known, from a server or from the checkpoint.
    pub async fn assigned(&self) {
        self.1.wait().await;
    }

    /// The pods by namespace and name, with their status at the time of assignment.
    pub fn all(&self) -> Vec<Arc<Pod>> {
        self.lock().pods.values().cloned().collect()
    }

    /// The uid of a pod; `None` if it is not assigned to this node.
    pub fn uid(&self, key: &ObjectKey) -> Option<String> {
        let list = self.lock();
        list.pods.get(key).map(|pod| pod.metadata.uid.clone())
    }

    /// `None` if the node has no such pod.
    pub fn by_uid(&self, uid: &str) -> Option<Arc<Pod>> {
        self.lock().by_uid.get(uid).cloned()
    }

    /// True until a server has sent the assignments for the first time since the agent's start.
    pub fn is_from_checkpoint(&self) -> bool {
        self.lock().from_checkpoint
    }

    fn lock(&self) -> MutexGuard<'_, List> {
        self.0.locked()
    }
}

impl List {
    fn remove(&mut self, uid: &str) {
        let Some(pod) = self.by_uid.remove(uid) else {
            return;
        };
        let key = pod.metadata.key();
        // A successor may have taken the name.
        if self.pods.get(&key).is_some_and(|named| named.metadata.uid == uid) {
            self.pods.remove(&key);
        }
        for image in images_of(&pod) {
            if let Some(uses @ 2..) = self.images.remove(&image) {
                self.images.insert(image, uses - 1);
            }
        }
    }
}

fn images_of(pod: &Pod) -> Vec<String> {
    let containers = pod
        .spec
        .containers_with_ephemeral()
        .map(|container| container.image.clone());
    let volumes = pod.spec.volumes.iter();
    containers
        .chain(volumes.filter_map(|volume| Some(volume.image.as_ref()?.reference.clone())))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_removed_pod_leaves_its_name_and_image_to_its_successor() {
        let pod = |uid: &str, image: &str| Arc::new(skep_test_kit::pod("web").uid(uid).image(image).build());
        let roster = Roster::default();
        let mut images = BTreeSet::new();
        roster.put(&pod("old", "web:v1"));
        roster.put(&pod("old", "web:v2"));
        roster.put(&pod("new", "web:v2"));
        assert!(roster.update_images(&mut images));
        assert_eq!(images, BTreeSet::from(["web:v2".to_owned()]));

        roster.remove("old");
        assert!(!roster.update_images(&mut images));
        assert_eq!(roster.all()[0].metadata.uid, "new");
        roster.remove("new");
        assert!(roster.update_images(&mut images) && images.is_empty());
    }
}
