//! [`Meter`]: charges the body of a request to the share of its tenant. A decoded body takes up to a hundred times its size.

use std::sync::Arc;

use async_trait::async_trait;
use skep_access::{Reach, User, is_administrator};
use skep_server_rest::ApiError;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::{
    authorize::{Authorizer, authorizer::Allowance, no_credentials},
    failure::Failure,
    shares::{Tenant, acquire},
};

/// A body of this size is not charged, so that leases and reviews never wait behind large writes.
const FREE_BYTES: usize = 8 << 10;

/// The largest body of a caller who lacks the reach for it: enough for reviews, reads and joins.
const UNPRIVILEGED_BYTES_MAX: usize = 64 << 10;

/// The bodies of one tenant that are being received, wait, or are worked on.
const BUFFERED_BYTES_MAX: usize = 64 << 20;

/// The bodies of one tenant that are worked on. A larger one is worked on alone.
const DECODED_BYTES_MAX: usize = 1 << 20;

/// The charges of one body, which end when this is dropped.
pub(crate) struct Meter {
    authorizer: Arc<Authorizer>,
    user: Arc<User>,
    needed: Reach,
    account: Account,
    has_reach: bool,
    buffered_bytes: usize,
    permits: Vec<OwnedSemaphorePermit>,
}

enum Account {
    /// Nothing was charged so far.
    Unknown,
    Administrator,
    Tenant(Arc<Allowance>),
}

impl Authorizer {
    /// A meter for a body that may be large only if the user has this reach.
    pub(crate) fn meter(self: &Arc<Self>, user: &Arc<User>, needed: Reach) -> Meter {
        Meter {
            authorizer: self.clone(),
            user: user.clone(),
            needed,
            account: Account::Unknown,
            has_reach: false,
            buffered_bytes: 0,
            permits: Vec::new(),
        }
    }

    /// Refuses a user who lacks this reach in every namespace. The request is authorized in full once it has been read.
    pub(crate) fn require_reach(&self, user: &User, needed: Reach) -> Result<(), Failure> {
        if user.is_anonymous() {
            return Err(no_credentials());
        }
        if Reach::of(&self.replica.view(), user) >= needed {
            return Ok(());
        }
        let lacking = match needed {
            Reach::Writes => {
                format!("change any object, and so sends at most {UNPRIVILEGED_BYTES_MAX} bytes at once")
            }
            Reach::Reads | Reach::Nothing => "read any object".to_owned(),
        };
        Err(Failure::Denied(format!(
            "forbidden: User {:?} cannot {lacking}; an administrator grants a role with `skep user add` or a RoleBinding",
            user.name
        )))
    }
}

impl Meter {
    /// Refuses to hold this many bytes of the body, counted from its start, if the share does not allow it.
    pub(crate) fn buffer(&mut self, bytes: usize) -> Result<(), Failure> {
        if bytes <= FREE_BYTES.max(self.buffered_bytes) {
            return Ok(());
        }
        if bytes > UNPRIVILEGED_BYTES_MAX && !self.has_reach {
            self.authorizer.require_reach(&self.user, self.needed)?;
            self.has_reach = true;
        }
        let Some(allowance) = self.allowance() else {
            return Ok(());
        };
        let more = u32::try_from(bytes - self.buffered_bytes).unwrap_or(u32::MAX);
        let permit = allowance.buffered.clone().try_acquire_many_owned(more);
        let permit = permit.map_err(|_| {
            Failure::Unavailable(format!(
                "a server holds {} MiB of requests from one user, or from the ServiceAccounts of one namespace: send fewer at a time",
                BUFFERED_BYTES_MAX >> 20
            ))
        })?;
        match self.permits.first_mut() {
            Some(first) => first.merge(permit),
            None => self.permits.push(permit),
        }
        self.buffered_bytes = bytes;
        Ok(())
    }

    /// Waits until a body of this size may be decoded. It must have arrived: unread data would stall the whole connection.
    pub(crate) async fn decode(&mut self, bytes: usize) {
        if self.is_charged()
            && let Some(allowance) = self.allowance()
        {
            let permits = u32::try_from(bytes.min(DECODED_BYTES_MAX)).unwrap_or(u32::MAX);
            self.permits.push(acquire(&allowance.decoded, permits).await);
        }
    }

    /// False for a small body, and for one of an administrator.
    pub(crate) fn is_charged(&self) -> bool {
        self.buffered_bytes > 0
    }

    /// `None` for an administrator.
    fn allowance(&mut self) -> Option<Arc<Allowance>> {
        if matches!(self.account, Account::Unknown) {
            self.account = if is_administrator(&self.authorizer.replica.view(), &self.user) {
                Account::Administrator
            } else {
                let new = || Allowance {
                    buffered: Arc::new(Semaphore::new(BUFFERED_BYTES_MAX)),
                    decoded: Arc::new(Semaphore::new(DECODED_BYTES_MAX)),
                };
                Account::Tenant(self.authorizer.allowances.get(Tenant::of(&self.user), new))
            };
        }
        match &self.account {
            Account::Tenant(allowance) => Some(allowance.clone()),
            Account::Unknown | Account::Administrator => None,
        }
    }
}

#[async_trait]
impl skep_server_rest::Meter for Meter {
    fn buffer(&mut self, bytes: usize) -> Result<(), ApiError> {
        Ok(Self::buffer(self, bytes)?)
    }

    async fn decode(&mut self, bytes: usize) {
        Self::decode(self, bytes).await;
    }
}
