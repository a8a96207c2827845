//! Applies the server's assignments for this node, and their changes.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use skep_agent_node::{
    PodEvent,
    clock::seconds,
    documents::{Documents, Unread, read},
    spec::container_hash,
};
use skep_api::{Object, ObjectKey, Pod, Volume};
use skep_proto::Assignments;

use super::{Assigned, Manager, Source};
use crate::pods::lifecycle::Desired;

/// The names of changed objects, of any kind but pods and nodes, by namespace.
type ChangedObjects = BTreeMap<String, BTreeSet<String>>;

impl Manager {
    pub(super) async fn assign(&mut self, update: Assignments) {
        let Documents { objects, unread } = read(update.upserts);
        for object in &objects {
            if let Object::Node(node) = object {
                self.power
                    .follow(&self.handles.config, &self.handles.events, node);
                self.handles.storage.csi.follow(node);
                self.node = Some(node.clone());
            }
        }
        let mut changed = ChangedObjects::new();
        let policy_inputs = self.handles.objects.policy_inputs();
        if update.snapshot {
            self.saved = None;
            self.unread.clear();
            self.handles.objects.keep_only(&objects, &unread);
            self.handles.checkpoint.replace(&objects, &unread);
        } else {
            objects
                .iter()
                .for_each(|object| self.handles.checkpoint.put(object));
        }
        self.report_unread(unread);
        // An object that was deleted and created again is in both lists.
        let stored: BTreeSet<_> = objects
            .iter()
            .filter(|object| !matches!(object, Object::Pod(_)))
            .map(|object| (object.kind().as_str(), object.key()))
            .collect();
        let mut pods = self.take_objects(objects, &mut changed).await;
        // A new pod has to fit beside those that were admitted, or are older.
        pods.sort_by_key(|pod| (pod.status.start_time.is_none(), pod.metadata.creation_timestamp));
        for removal in update.removals {
            let key = ObjectKey::new(&removal.namespace, &removal.name);
            if stored.contains(&(removal.kind.as_str(), key.clone())) {
                continue;
            }
            if self.handles.objects.remove(&removal.kind, &key) {
                self.handles.checkpoint.remove(&removal.kind, &key);
                changed.entry(key.namespace).or_default().insert(key.name);
            } else if removal.kind == "Pod" {
                self.remove(&removal.uid, &key);
            }
        }
        self.handles.hotplug.follow_objects().await;
        self.handles.storage.csi.wake();
        if self.handles.storage.assign(self.handles.objects.volumes())
            || stored
                .iter()
                .any(|(kind, _)| ["CSIDriver", "VolumeAttachment"].contains(kind))
            || policy_inputs != self.handles.objects.policy_inputs()
        {
            self.retry();
        }
        self.set_up_network_for(&pods).await;
        self.handles.addresses.note_ending(&pods);
        let before = self.source;
        if update.snapshot {
            self.keep_only(&pods);
            self.source = Source::Server;
        }
        let adopts = self.source != before;
        let desired: BTreeSet<String> = pods
            .iter()
            .filter(|pod| self.upsert(pod, adopts))
            .map(|pod| pod.metadata.uid.clone())
            .collect();
        self.grant_resizes();
        if update.snapshot {
            self.desire_again(&desired);
        } else if !changed.is_empty() {
            self.follow_objects(&changed);
        }
        if adopts {
            self.adopt(before);
        }
        self.record_pods();
        if update.snapshot {
            skep_agent_storage::report_strays(&self.handles.storage).await;
        }
    }

    /// Takes in what is no pod, and gives the pods.
    pub(super) async fn take_objects(
        &mut self,
        objects: Vec<Object>,
        changed: &mut ChangedObjects,
    ) -> Vec<Arc<Pod>> {
        let mut pods = Vec::new();
        for object in objects {
            match object {
                Object::Pod(pod) => pods.push(Arc::from(pod)),
                Object::Node(node) => self.take_node(&node).await,
                object => {
                    let key = object.key();
                    if self.handles.objects.put(object) {
                        changed.entry(key.namespace).or_default().insert(key.name);
                    }
                }
            }
        }
        pods
    }

    /// Computes the desired state of all pods again, except for those with these uids.
    pub(super) fn desire_again(&self, except: &BTreeSet<String>) {
        for (uid, assigned) in &self.pods {
            if !except.contains(uid)
                && let Some(inbox) = self.workers.get(uid)
            {
                inbox.desire(self.desired(&assigned.pod, None));
            }
        }
    }

    /// Pods that mount a changed object get a new desired state. The others of its namespace only retry their failed work.
    fn follow_objects(&self, changed: &ChangedObjects) {
        for (uid, assigned) in &self.pods {
            if let Some(names) = changed.get(&assigned.pod.metadata.namespace)
                && let Some(inbox) = self.workers.get(uid)
            {
                let mut mounted = assigned.pod.spec.volumes.iter().flat_map(Volume::config_sources);
                if mounted.any(|(_, name)| names.contains(name)) {
                    inbox.desire(self.desired(&assigned.pod, None));
                } else {
                    inbox.retry();
                }
            }
        }
    }

    /// Pods that cannot be decoded are reported, and their containers and files stay.
    fn report_unread(&mut self, unread: Vec<Unread>) {
        for Unread { kind, key, uid, why } in unread {
            if kind != "Pod" || !self.unread.insert(uid.clone()) {
                continue;
            }
            let mut pod = Pod::default();
            (pod.metadata.namespace, pod.metadata.name, pod.metadata.uid) = (key.namespace, key.name, uid);
            let message = format!(
                "this node's agent cannot read the pod: {why}; its version may be older than the server's"
            );
            let event = PodEvent {
                warning: true,
                reason: "FailedDecode",
                message,
                ..PodEvent::default()
            };
            self.handles.events.pod(&pod, event);
        }
    }

    pub(super) fn keep_only(&mut self, pods: &[Arc<Pod>]) {
        let named = pods.iter().map(|pod| &pod.metadata.uid);
        let named: BTreeSet<&str> = named.chain(&self.unread).map(String::as_str).collect();
        let lost: Vec<(String, ObjectKey)> = self
            .pods
            .iter()
            .filter(|(uid, _)| !named.contains(uid.as_str()))
            .map(|(uid, assigned)| (uid.clone(), assigned.pod.metadata.key()))
            .collect();
        for (uid, key) in lost {
            self.remove(&uid, &key);
        }
    }

    /// Records a pod; true if its task was notified. A pod without a task waits for its containers where all are `adopted`
    /// next.
    pub(super) fn upsert(&mut self, pod: &Arc<Pod>, adopted: bool) -> bool {
        let uid = pod.metadata.uid.clone();
        self.unread.remove(&uid);
        self.handles.roster.put(pod);
        if let Some(assigned) = self.pods.get_mut(&uid) {
            let before = &assigned.pod;
            if before.metadata.managed_fields != pod.metadata.managed_fields {
                // A client may have written over the status.
                self.handles.outbox.repeat(&uid);
            }
            // Otherwise the status is this agent's own word coming back.
            let is_same = before.spec == pod.spec
                && same_metadata(before, pod)
                && before.is_terminal() == pod.is_terminal();
            assigned.update(pod);
            if is_same || assigned.gone {
                return false;
            }
        } else {
            self.pods.insert(uid.clone(), self.admit(pod));
        }
        let desired = self.desired(pod, None);
        match self.workers.get(&uid) {
            Some(inbox) => inbox.desire(desired),
            None if adopted || self.source == Source::None => return false,
            None => self.spawn(desired, Vec::new(), false),
        }
        true
    }

    /// The server does not want the pod here any more.
    pub(super) fn remove(&mut self, uid: &str, key: &ObjectKey) {
        if self.unread.remove(uid) {
            self.handles.checkpoint.remove_pod(uid);
        }
        let uid = match self.pods.get(uid) {
            Some(_) => uid.to_owned(),
            None => {
                let found = self
                    .pods
                    .iter()
                    .find(|(_, a)| uid.is_empty() && a.pod.metadata.key() == *key);
                let Some((uid, _)) = found else { return };
                uid.clone()
            }
        };
        let Some(assigned) = self.pods.remove(&uid) else {
            return;
        };
        self.handles.roster.remove(&uid);
        self.handles.outbox.forget(&uid);
        self.handles.checkpoint.remove_pod(&uid);
        if let Some(inbox) = self.workers.get(&uid) {
            let desired = self.desired(&assigned.pod, None);
            let grace = desired.grace();
            inbox.desire(Desired {
                ending: Some(grace),
                ..desired
            });
        }
    }

    pub(super) fn desired(&self, pod: &Arc<Pod>, ending: Option<Duration>) -> Desired {
        let assigned = self.pods.get(&pod.metadata.uid);
        let pod = assigned.map_or(pod, Assigned::granted);
        let meta = &pod.metadata;
        let requested = meta.is_deleting().then(|| {
            seconds(
                meta.deletion_grace_period_seconds
                    .unwrap_or(pod.spec.termination_grace_period_seconds),
            )
        });
        let containers = pod.spec.init_containers.iter().chain(&pod.spec.containers);
        Desired {
            pod: Arc::clone(pod),
            rejection: assigned.and_then(|assigned| assigned.rejection.clone()),
            resize_pending: assigned.and_then(|assigned| assigned.resize_pending.clone()),
            ending: ending.or(requested),
            suspension: None,
            sources: self.handles.objects.sources_of(pod),
            host_ip: self.handles.addresses.host_ip(),
            ipv6: self.handles.network.ipv6_of(pod, &self.handles.machine.facts()),
            wants: Arc::new(self.handles.devices.wants(pod)),
            hashes: Arc::new(containers.map(|c| (c.name.clone(), container_hash(c))).collect()),
        }
    }
}

/// Whether nothing has changed that is of interest to the pod's task.
fn same_metadata(old: &Pod, new: &Pod) -> bool {
    let old = &old.metadata;
    let new = &new.metadata;
    old.generation == new.generation
        && old.labels == new.labels
        && old.annotations == new.annotations
        && old.deletion_timestamp == new.deletion_timestamp
        && old.deletion_grace_period_seconds == new.deletion_grace_period_seconds
}
