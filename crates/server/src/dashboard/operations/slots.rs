//! Limits the processes and the uploads, in total and for each namespace and tenant. One further slot is for administrators.

use std::sync::{Arc, Mutex, Weak};

use skep_sys::Locked;

use crate::shares::Tenant;

/// The slots for which all users compete.
pub(super) const COMMON_SLOTS: usize = 4;

const SLOTS: usize = COMMON_SLOTS + 1;

/// In a range that neither `useradd` nor systemd assigns.
const FIRST_UID: u32 = 61_000;

/// A pool of slots.
pub(super) struct Slots {
    first_uid: u32,
    /// The most slots of one tenant, and of one namespace.
    share: usize,
    holders: Mutex<[Weak<Holder>; SLOTS]>,
}

/// Dropping it frees the slot.
pub(super) struct Slot {
    /// No other slot has this user id.
    pub uid: u32,
    _holder: Arc<Holder>,
}

/// The author of an authorized request.
pub(super) struct Holder {
    pub tenant: Tenant,
    /// The namespace in which the request was authorized, so that its users and ServiceAccounts have one share. May be empty.
    pub namespace: String,
    pub is_administrator: bool,
}

impl Slots {
    /// Pools with different numbers have different user ids.
    pub(super) fn new(number: u32, share: usize) -> Self {
        Self {
            first_uid: FIRST_UID + number * SLOTS as u32,
            share,
            holders: Mutex::default(),
        }
    }

    pub(super) fn take(&self, holder: Holder) -> Option<Slot> {
        let mut holders = self.holders.locked();
        let present = Vec::from_iter(holders.iter().filter_map(Weak::upgrade));
        if !holder.fits(&present, self.share) {
            return None;
        }
        let (uid, free) = (self.first_uid..)
            .zip(holders.iter_mut())
            .find(|(_, holder)| holder.strong_count() == 0)?;
        let holder = Arc::new(holder);
        *free = Arc::downgrade(&holder);
        Some(Slot { uid, _holder: holder })
    }
}

impl Holder {
    fn fits(&self, present: &[Arc<Self>], share: usize) -> bool {
        let of_tenant = present.iter().filter(|other| other.tenant == self.tenant);
        let common = present.iter().filter(|other| !other.is_administrator);
        let of_namespace = common.clone().filter(|other| other.namespace == self.namespace);
        of_tenant.count() < share
            && (self.is_administrator || common.count() < COMMON_SLOTS && of_namespace.count() < share)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use skep_access::User;

    use super::*;

    fn take_all(slots: &Slots, user: &str, namespace: &str) -> Vec<Slot> {
        let holder = || Holder {
            tenant: Tenant::of(&User::new(user, [])),
            namespace: namespace.to_owned(),
            is_administrator: user == "boss",
        };
        std::iter::from_fn(|| slots.take(holder())).collect()
    }

    #[test]
    fn a_namespace_has_one_share_and_the_administrator_always_a_slot() {
        let slots = Slots::new(0, 3);
        let taken = [
            ("system:serviceaccount:team:a", "team"),
            ("ann", "team"),
            ("system:serviceaccount:team:b", "other"),
            ("bob", "bank"),
            ("eve", "shop"),
            ("boss", "team"),
        ]
        .map(|(user, namespace)| take_all(&slots, user, namespace));
        assert_eq!(taken.each_ref().map(Vec::len), [3, 0, 0, 1, 0, 1]);
        let uids = BTreeSet::from_iter(taken.iter().flatten().map(|slot| slot.uid));
        assert_eq!(uids.len(), SLOTS);
        drop(taken);
        assert_eq!(take_all(&slots, "boss", "").len(), 3);
    }
}
