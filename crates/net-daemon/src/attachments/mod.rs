//! The second interfaces of the node's pods. They are kept here, so that leases are renewed while the agent is down.

mod conflicts;
mod dhcp;
mod error;
mod interface;
mod monitor;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use futures::future::join_all;
use skep_net_kernel::SecondInterface;
use skep_sys::Locked;
use tokio_util::task::AbortOnDropHandle;

use self::interface::{Interface, Outcome};
use crate::{AttachedPod, Report, node::Node};

/// The pods that have second interfaces.
pub(crate) struct Attachments {
    node: Arc<Node>,
    /// By uid.
    pods: Mutex<BTreeMap<String, Entry>>,
}

struct Entry {
    state: Arc<PodState>,
    task: AbortOnDropHandle<()>,
}

struct PodState {
    node: Arc<Node>,
    pod: AttachedPod,
    interfaces: Vec<Arc<SecondInterface>>,
    /// In the order of the interfaces; `None` during the first attempt.
    outcomes: Mutex<Vec<Option<Outcome>>>,
}

impl Attachments {
    pub(crate) fn new(node: Arc<Node>) -> Self {
        Self {
            node,
            pods: Mutex::default(),
        }
    }

    /// Keeps the pod's interfaces from now on, and reports their state. Idempotent.
    pub(crate) fn enter(&self, pod: AttachedPod) -> Result<(), skep_net_kernel::Error> {
        let mut pods = self.pods.locked();
        if let Some(known) = pods
            .get(&pod.uid)
            .filter(|known| known.state.pod.process == pod.process)
        {
            known.state.report();
            return Ok(());
        }
        let Some(namespace) = pod.process.open()?.map(Arc::new) else {
            return Ok(());
        };
        let interfaces = (0..u8::MAX).zip(&pod.attachments).map(|(position, attachment)| {
            Arc::new(SecondInterface {
                namespace: Arc::clone(&namespace),
                attachment: attachment.clone(),
                position,
            })
        });
        let state = Arc::new(PodState {
            node: Arc::clone(&self.node),
            interfaces: interfaces.collect(),
            outcomes: Mutex::new(vec![None; pod.attachments.len()]),
            pod,
        });
        pods.remove(&state.pod.uid).into_iter().for_each(Entry::remove);
        let task = AbortOnDropHandle::new(tokio::spawn(Arc::clone(&state).run()));
        pods.insert(state.pod.uid.clone(), Entry { state, task });
        Ok(())
    }

    pub(crate) fn leave(&self, uid: &str) {
        self.pods.locked().remove(uid).into_iter().for_each(Entry::remove);
    }

    /// Removes the interfaces of the pods whose process has ended.
    pub(crate) fn prune(&self) {
        let mut pods = self.pods.locked();
        let ended = pods.extract_if(.., |_, entry| !entry.state.pod.process.is_running());
        ended.for_each(|(_, entry)| entry.remove());
    }

    pub(crate) fn pods(&self) -> Vec<AttachedPod> {
        self.pods
            .locked()
            .values()
            .map(|entry| entry.state.pod.clone())
            .collect()
    }

    /// Leaves the interfaces as they are, to a successor.
    pub(crate) fn stop(&self) {
        self.pods.locked().clear();
    }
}

impl Entry {
    /// A lease is not released, so that the server keeps the address for the pod's successor.
    fn remove(self) {
        let Self { state, task } = self;
        drop(task);
        tokio::task::spawn_blocking(move || {
            for error in state
                .interfaces
                .iter()
                .filter_map(|interface| interface.remove().err())
            {
                tracing::debug!(%error, "cannot remove a second interface of an ended pod");
            }
        });
    }
}

impl PodState {
    async fn run(self: Arc<Self>) {
        let tasks = Vec::from_iter((0..self.interfaces.len()).map(|index| self.keep(index)));
        join_all(tasks).await;
    }

    async fn keep(&self, index: usize) {
        let publish = |outcome: Outcome| {
            let before = self.outcomes.locked()[index].replace(outcome.clone());
            if before != Some(outcome) {
                self.report();
            }
        };
        let interface = Interface {
            node: &self.node,
            uid: &self.pod.uid,
            device: &self.interfaces[index],
            publish: &publish,
        };
        interface.run().await;
    }

    fn report(&self) {
        let outcomes = self.outcomes.locked();
        if let Some(all) = outcomes.iter().cloned().collect::<Option<Vec<Outcome>>>() {
            let fault = all.iter().flatten().find_map(|(_, fault)| fault.clone());
            self.node.report(Report::Attached(
                self.pod.uid.clone(),
                self.pod.process,
                all.into_iter().map(|outcome| Ok(outcome?.0)).collect(),
                fault,
            ));
        }
    }
}
