//! Tells the workers which pods a shutdown has suspended, including those that arrive or are removed meanwhile.

use std::{collections::BTreeSet, sync::Mutex};

use skep_sys::Locked;
use tokio::sync::watch;

use crate::pods::lifecycle::{Observed, Suspension, Work};

/// The suspension of the node's pods. Pods are named by their uids.
#[derive(Default)]
pub(crate) struct Suspender {
    order: watch::Sender<Order>,
    /// Suspended pods with an action in progress.
    busy: Mutex<BTreeSet<String>>,
}

#[derive(Default)]
pub(super) struct Order {
    suspension: Option<Suspension>,
    spared: BTreeSet<String>,
}

impl Suspender {
    /// Suspends all pods but the `spared` ones.
    pub(crate) fn suspend(&self, suspension: Suspension, spared: BTreeSet<String>) {
        self.order.send_replace(Order {
            suspension: Some(suspension),
            spared,
        });
    }

    /// Lets all pods run again.
    pub(crate) fn resume(&self) {
        self.order.send_replace(Order::default());
    }

    /// The suspended pods that may still start a container or mount a volume, or have not reported their stop.
    pub(crate) fn busy(&self) -> BTreeSet<String> {
        self.busy.locked().clone()
    }

    pub(super) fn subscribe(&self) -> watch::Receiver<Order> {
        self.order.subscribe()
    }

    pub(super) fn suspension(&self, uid: &str) -> Option<Suspension> {
        let order = self.order.borrow();
        order.suspension.filter(|_| !order.spared.contains(uid))
    }

    /// Records the state of a pod after a step.
    pub(super) fn report(&self, uid: &str, observed: &Observed) {
        let matters = |work: &Work| !matches!(work, Work::Image(_) | Work::Hook(_));
        if self.suspension(uid).is_some() && observed.working.iter().any(matters) {
            self.busy.locked().insert(uid.to_owned());
        } else {
            self.busy.locked().remove(uid);
        }
    }
}
