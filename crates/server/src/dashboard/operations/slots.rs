//! Limits the number of processes, and gives each a user id that no other running one has.

use std::sync::{Arc, Mutex, Weak};

use http::StatusCode;
use skep_access::User;
use skep_server_rest::ApiError;
use skep_sys::Locked;

const SLOTS: u32 = 4;

/// One user cannot take all.
const SLOTS_PER_USER: usize = 3;

/// In a range that neither `useradd` nor systemd assigns.
const FIRST_UID: u32 = 61_000;

/// A pool of slots, with the name of each holder.
pub(super) struct Slots {
    first_uid: u32,
    holders: Mutex<[Weak<String>; SLOTS as usize]>,
}

/// The permission to run one process; dropping it frees the slot.
pub(super) struct Slot {
    pub uid: u32,
    _holder: Arc<String>,
}

impl Slots {
    /// Pools with different numbers have different user ids.
    pub(super) fn new(number: u32) -> Self {
        Self {
            first_uid: FIRST_UID + number * SLOTS,
            holders: Mutex::default(),
        }
    }

    pub(super) fn take(&self, user: &User) -> Result<Slot, ApiError> {
        let mut holders = self.holders.locked();
        let own = holders
            .iter()
            .filter_map(Weak::upgrade)
            .filter(|name| **name == user.name)
            .count();
        let free = (self.first_uid..)
            .zip(holders.iter_mut())
            .find(|(_, holder)| holder.strong_count() == 0);
        let Some((uid, free)) = free.filter(|_| own < SLOTS_PER_USER) else {
            let message = format!(
                "a server runs {SLOTS} operations at a time, and {SLOTS_PER_USER} of one user: wait for one, or cancel it under Activity"
            );
            return Err(ApiError::new(StatusCode::TOO_MANY_REQUESTS, message));
        };
        let holder = Arc::new(user.name.clone());
        *free = Arc::downgrade(&holder);
        Ok(Slot { uid, _holder: holder })
    }
}
