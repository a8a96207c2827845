//! Takes the pod's address.

use skep_agent_node::{Bridge, PodEvent, clock};
use skep_net_plan::attachment::Assignment;

use super::Worker;
use crate::pods::lifecycle::{Address, Failure, Work};

const FAILED: &str = "FailedCreatePodSandBox";

impl Worker {
    /// True if the pod has an address now.
    pub(super) fn take_address(&mut self) -> bool {
        let pod = &self.desired.pod;
        if let Some(Assignment::Waiting(why)) = Assignment::of(pod) {
            self.await_address("WaitingForNetwork", why, 0);
            return false;
        }
        let addresses = &self.handles.addresses;
        let wanted = self.observed.status.address_number();
        if wanted.is_none() && addresses.has_predecessor(pod) {
            self.await_address(
                "ContainerCreating",
                "waiting for the address of the pod that it replaces".to_owned(),
                0,
            );
            return false;
        }
        match addresses.take_address(pod, wanted) {
            Ok(address) => {
                self.observed.address = Address::Held(address);
                self.observed.failed.remove(&Work::Address);
                true
            }
            Err(message) => {
                let count = self
                    .observed
                    .failed
                    .get(&Work::Address)
                    .map_or(0, |failure| failure.count)
                    + 1;
                if count == 1 && matches!(addresses.bridge(), Bridge::Ready | Bridge::Replaced) {
                    let event = PodEvent {
                        warning: true,
                        reason: FAILED,
                        message: message.clone(),
                        ..PodEvent::default()
                    };
                    self.handles.events.pod(pod, event);
                }
                self.await_address(FAILED, message, count);
                false
            }
        }
    }

    fn await_address(&mut self, reason: &'static str, message: String, count: u32) {
        let failure = Failure {
            reason,
            message,
            at: clock::now(),
            count,
            engine: false,
        };
        self.observed.failed.insert(Work::Address, failure);
    }
}
