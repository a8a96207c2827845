//! Divides slots and bounded lists among namespaces and users, so that none of them can take all.

use std::{
    collections::BTreeMap,
    net::IpAddr,
    sync::{Arc, Mutex, Weak},
};

use skep_access::User;
use skep_sys::Locked;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The owner of a share. All ServiceAccounts of a namespace are one, since the role `edit` creates any number of them.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Tenant {
    Namespace(String),
    User(String),
}

/// A value for each key, which exists while somebody holds it.
pub(crate) struct PerKey<K, T>(Mutex<BTreeMap<K, Weak<T>>>);

/// The numbers of slots of [`Shares`].
#[derive(Clone, Copy)]
pub(crate) struct Quota {
    /// Open to all keys.
    pub common: usize,
    /// The most that one key holds.
    pub of_each: usize,
    /// Further slots, of which a key gets one while the common ones are taken.
    pub spare: usize,
}

/// Slots for which keys wait, each in a queue of its own.
pub(crate) struct Shares<K> {
    of_each: usize,
    common: Arc<Semaphore>,
    spare: Arc<Semaphore>,
    queues: PerKey<K, Queue>,
}

/// Dropping it frees the slot.
pub(crate) struct Share {
    _permits: Vec<OwnedSemaphorePermit>,
    _queue: Arc<Queue>,
}

struct Queue {
    own: Arc<Semaphore>,
    spare: Arc<Semaphore>,
}

impl Tenant {
    pub(crate) fn of(user: &User) -> Self {
        match user.service_account() {
            Some((namespace, _)) => Self::Namespace(namespace.to_owned()),
            None => Self::User(user.name.clone()),
        }
    }
}

impl<K, T> Default for PerKey<K, T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<K: Ord, T> PerKey<K, T> {
    pub(crate) fn get(&self, key: K, new: impl FnOnce() -> T) -> Arc<T> {
        let mut values = self.0.locked();
        values.get(&key).and_then(Weak::upgrade).unwrap_or_else(|| {
            values.retain(|_, value| value.strong_count() > 0);
            let value = Arc::new(new());
            values.insert(key, Arc::downgrade(&value));
            value
        })
    }
}

impl<K: Ord> Shares<K> {
    pub(crate) fn new(quota: Quota) -> Self {
        Self {
            of_each: quota.of_each,
            common: Arc::new(Semaphore::new(quota.common)),
            spare: Arc::new(Semaphore::new(quota.spare)),
            queues: PerKey::default(),
        }
    }

    /// Waits for a slot. Cancel safe.
    pub(crate) async fn take(&self, key: K) -> Share {
        let queue = self.queues.get(key, || Queue {
            own: Arc::new(Semaphore::new(self.of_each)),
            spare: Arc::new(Semaphore::new(1)),
        });
        let own = acquire(&queue.own, 1).await;
        let spare = async { [acquire(&queue.spare, 1).await, acquire(&self.spare, 1).await] };
        let permits = tokio::select! {
            biased;
            common = acquire(&self.common, 1) => vec![common, own],
            [of_key, spare] = spare => vec![spare, of_key, own],
        };
        Share {
            _permits: permits,
            _queue: queue,
        }
    }
}

/// Waits for permits of a semaphore that is never closed.
pub(crate) async fn acquire(semaphore: &Arc<Semaphore>, permits: u32) -> OwnedSemaphorePermit {
    let acquired = semaphore.clone().acquire_many_owned(permits).await;
    acquired.expect("nobody closes the semaphore")
}

/// The index of the entry that leaves a full list: the first one of the tenant that has the most.
pub(crate) fn displaced(owners: impl IntoIterator<Item = Tenant>) -> Option<usize> {
    let mut entries = BTreeMap::new();
    for (index, owner) in owners.into_iter().enumerate() {
        entries.entry(owner).or_insert((index, 0_usize)).1 += 1;
    }
    let largest = entries
        .into_values()
        .max_by_key(|(first, count)| (*count, std::cmp::Reverse(*first)));
    largest.map(|(first, _)| first)
}

/// An IPv6 client controls a /64, so addresses are grouped by it.
pub(crate) fn network(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => IpAddr::V6((address.to_bits() >> 64 << 64).into()),
        address => address,
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use skep_api::ObjectKey;

    use super::*;

    #[test]
    fn a_key_gets_a_spare_slot_while_others_hold_the_common_ones() {
        let shares = Shares::new(Quota {
            common: 4,
            of_each: 2,
            spare: 2,
        });
        let take = |key| Vec::from_iter((0..9).filter_map(|_| shares.take(key).now_or_never()));
        let taken = ["a", "b", "c", "d", "e"].map(take);
        assert_eq!(taken.each_ref().map(Vec::len), [2, 2, 1, 1, 0]);
        drop(taken);
        assert_eq!(take("e").len(), 2);
        assert_eq!(shares.queues.0.locked().len(), 1);
    }

    #[test]
    fn a_full_list_loses_the_oldest_entry_of_the_namespace_with_the_most() {
        let account = |name| Tenant::of(&User::of_service_account(&ObjectKey::new("team", name)));
        let user = |name| Tenant::of(&User::new(name, []));
        assert_eq!(displaced([user("boss"), account("a"), account("b")]), Some(1));
        assert_eq!(displaced([user("boss"), user("team"), account("a")]), Some(0));
        assert_eq!(displaced([]), None);
    }

    #[test]
    fn addresses_of_one_network_count_as_one() {
        let of = |text: &str| network(text.parse().unwrap());
        assert_eq!(of("2001:db8::1"), of("2001:db8::ffff:1"));
        assert_ne!(of("2001:db8::1"), of("2001:db8:0:1::1"));
        assert_eq!(of("::ffff:10.0.0.1"), of("10.0.0.1"));
        assert_ne!(of("10.0.0.1"), of("10.0.0.2"));
    }
}
