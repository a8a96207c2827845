//! The pods whose second interfaces netd keeps, and its reports about them.

use std::{collections::BTreeMap, time::Duration};

use skep_net_daemon::{AttachedPod, AttachmentState, Process};
use tokio::{sync::watch, time::timeout};

/// Covers an exchange with a slow DHCP server.
const FIRST_REPORT_TIMEOUT: Duration = Duration::from_secs(40);

/// By uid; without a state until netd's first attempt has ended.
type Pods = BTreeMap<String, (AttachedPod, Option<AttachmentState>)>;

#[derive(Default)]
pub(crate) struct Attachments(watch::Sender<Pods>);

impl Attachments {
    /// The last report about a pod.
    pub(crate) fn state(&self, uid: &str) -> Option<AttachmentState> {
        self.0.borrow().get(uid)?.1.clone()
    }

    /// Signals each report.
    pub(crate) fn changes(&self) -> watch::Receiver<Pods> {
        self.0.subscribe()
    }

    /// Waits for the first report about a pod.
    ///
    /// # Errors
    /// Why the pod lacks an interface, in words.
    pub(crate) async fn wait(&self, uid: &str) -> Result<(), String> {
        let mut changes = self.changes();
        let reported = changes.wait_for(|pods| pods.get(uid).is_none_or(|(_, state)| state.is_some()));
        drop(timeout(FIRST_REPORT_TIMEOUT, reported).await);
        self.state(uid)
            .ok_or("its second interfaces are not set up yet")?
            .map(drop)
    }

    pub(super) fn enter(&self, pod: &AttachedPod) {
        self.0.send_if_modified(|pods| {
            let is_new = pods
                .get(&pod.uid)
                .is_none_or(|(known, _)| known.process != pod.process);
            if is_new {
                pods.insert(pod.uid.clone(), (pod.clone(), None));
            }
            is_new
        });
    }

    pub(super) fn record(&self, uid: &str, process: Process, new: AttachmentState) {
        self.0.send_if_modified(|pods| {
            let entry = pods
                .get_mut(uid)
                .filter(|(pod, state)| pod.process == process && state.as_ref() != Some(&new));
            entry.map(|(_, state)| *state = Some(new)).is_some()
        });
    }

    pub(super) fn leave(&self, uid: &str) {
        self.0.send_if_modified(|pods| pods.remove(uid).is_some());
    }

    pub(super) fn pods(&self) -> Vec<AttachedPod> {
        self.0.borrow().values().map(|(pod, _)| pod.clone()).collect()
    }
}
