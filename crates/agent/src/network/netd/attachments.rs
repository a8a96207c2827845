//! The pods whose second interfaces netd keeps, and its reports about them.

use std::{collections::BTreeMap, time::Duration};

use skep_net_daemon::{AttachedPod, AttachmentState, Process};
use tokio::{sync::watch, time::timeout};

/// Covers an exchange with a slow DHCP server.
const FIRST_REPORT_TIMEOUT: Duration = Duration::from_secs(40);

/// A pod's interfaces, and why one that is set up does not work.
type Reported = (AttachmentState, Option<String>);

/// By uid; without a report until netd's first attempt has ended.
type Pods = BTreeMap<String, (AttachedPod, Option<Reported>)>;

#[derive(Default)]
pub(crate) struct Attachments(watch::Sender<Pods>);

impl Attachments {
    /// The last report about a pod; an error also for an interface that is set up but does not work.
    pub(crate) fn state(&self, uid: &str) -> Option<AttachmentState> {
        let (state, fault) = self.reported(uid)?;
        Some(state.and_then(|interfaces| fault.map_or(Ok(interfaces), Err)))
    }

    fn reported(&self, uid: &str) -> Option<Reported> {
        self.0.borrow().get(uid)?.1.clone()
    }

    /// Signals each report.
    pub(crate) fn changes(&self) -> watch::Receiver<Pods> {
        self.0.subscribe()
    }

    /// Waits for the first report about a pod. A pulled cable or a later conflict keeps no container from starting.
    ///
    /// # Errors
    /// Why the pod lacks an interface, in words.
    pub(crate) async fn wait(&self, uid: &str) -> Result<(), String> {
        let mut changes = self.changes();
        let reported = changes.wait_for(|pods| pods.get(uid).is_none_or(|(_, state)| state.is_some()));
        drop(timeout(FIRST_REPORT_TIMEOUT, reported).await);
        self.reported(uid)
            .ok_or("its second interfaces are not set up yet")?
            .0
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

    pub(super) fn record(&self, uid: &str, process: Process, new: Reported) {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_interface_without_a_carrier_is_reported_and_lets_containers_start() {
        let attachments = Attachments::default();
        let process = Process::of(std::process::id()).unwrap();
        attachments.enter(&AttachedPod {
            uid: "1".to_owned(),
            process,
            attachments: Vec::new(),
        });
        attachments.record("1", process, (Ok(Vec::new()), Some("no carrier".to_owned())));
        assert_eq!(attachments.state("1"), Some(Err("no carrier".to_owned())));
        assert_eq!(attachments.wait("1").await, Ok(()));
    }
}
