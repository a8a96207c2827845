//! Passes the address of a stack's pod on to the pod that replaces it. A container of Compose keeps its address through a restart,
//! and nginx resolves the replicas of a service only once.

use std::{
    collections::{BTreeMap, VecDeque},
    net::Ipv4Addr,
    time::Duration,
};

use skep_api::{
    ObjectKey, Pod, Time,
    stack::{SERVICE, STACK},
};

/// How long an ending pod holds up its successor. The default grace period of Compose is 10 s.
const WAIT_MAX: Duration = Duration::from_secs(30);

/// The most addresses that are remembered.
const RELEASED_MAX: usize = 256;

#[derive(Debug, Default)]
pub(crate) struct Succession {
    /// The pods that are ending and still have an address, by uid: their service, and since when.
    ending: BTreeMap<String, (ObjectKey, Time)>,
    /// Oldest first.
    released: VecDeque<(ObjectKey, Ipv4Addr)>,
}

impl Succession {
    pub(crate) fn note_ending(&mut self, pod: &Pod, now: Time) {
        if let Some(service) = service(pod) {
            self.ending
                .entry(pod.metadata.uid.clone())
                .or_insert((service, now));
        }
    }

    pub(crate) fn note_released(&mut self, pod: &Pod, address: Ipv4Addr) {
        self.ending.remove(&pod.metadata.uid);
        self.released
            .extend(service(pod).map(|service| (service, address)));
        if self.released.len() > RELEASED_MAX {
            self.released.pop_front();
        }
    }

    pub(crate) fn note_taken(&mut self, address: Ipv4Addr) {
        self.released.retain(|(_, released)| *released != address);
    }

    /// The address that a pod of the same service has released last.
    pub(crate) fn inherited(&self, pod: &Pod) -> Option<Ipv4Addr> {
        let own = service(pod)?;
        self.released
            .iter()
            .rfind(|(service, _)| *service == own)
            .map(|(_, address)| *address)
    }

    /// True if a pod of the same service is about to release its address.
    pub(crate) fn has_predecessor(&self, pod: &Pod, now: Time) -> bool {
        service(pod).is_some_and(|own| {
            self.ending
                .values()
                .any(|(service, since)| *service == own && now.since(*since) < WAIT_MAX)
        })
    }
}

/// `None` for pods outside stacks, and for one-off commands.
fn service(pod: &Pod) -> Option<ObjectKey> {
    let meta = &pod.metadata;
    let name = meta.labels.get(SERVICE)?;
    (meta.labels.contains_key(STACK) && meta.controller()?.kind != "Job")
        .then(|| ObjectKey::new(&meta.namespace, name))
}

#[cfg(test)]
mod tests {
    use skep_api::{Kind, ObjectMeta, OwnerReference};

    use super::*;

    fn pod(uid: &str, service: &str) -> Pod {
        let mut pod = Pod::default();
        pod.metadata.uid = uid.to_owned();
        pod.metadata.labels = [
            (STACK.to_owned(), "shop".to_owned()),
            (SERVICE.to_owned(), service.to_owned()),
        ]
        .into();
        pod.metadata.owner_references.push(OwnerReference::controller_of(
            Kind::ReplicaSet,
            &ObjectMeta::default(),
        ));
        pod
    }

    #[test]
    fn a_successor_waits_a_while_for_an_address_of_its_own_service() {
        let [old, new, other] = [pod("1", "web"), pod("2", "web"), pod("3", "db")];
        let address = Ipv4Addr::new(10, 64, 0, 7);
        let now = Time::from_secs(0);
        let mut succession = Succession::default();
        succession.note_ending(&old, now);
        assert!(succession.has_predecessor(&new, now));
        assert!(!succession.has_predecessor(&new, now.plus(WAIT_MAX)));
        assert!(!succession.has_predecessor(&other, now));
        succession.note_released(&old, address);
        assert!(!succession.has_predecessor(&new, now));
        assert_eq!(
            [&new, &other].map(|pod| succession.inherited(pod)),
            [Some(address), None]
        );
        succession.note_taken(address);
        assert_eq!(succession.inherited(&new), None);
    }
}
