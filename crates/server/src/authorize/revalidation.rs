//! Revalidates client certificates on open connections: expiry, revocation, removed servers, retired CAs.

use std::{future::pending, sync::Arc, time::Duration};

use futures::future::Either;
use skep_api::{Kind, Object};
use skep_pki::{Certificate, Identity, Tls, TlsChanges};
use skep_state::StateEvent;
use tokio::{
    sync::watch,
    time::{Instant, sleep, sleep_until},
};
use tonic::Status;

use crate::{
    clock::now,
    join::{self, REVOKED_TYPE, Revoked},
    peers::check_removed,
    replica::Replica,
};

/// Interval between checks of the clock: it may be adjusted, and machines may suspend.
const RECHECK_INTERVAL: Duration = Duration::from_secs(600);

/// Servers learn of a new CA over existing connections, which therefore outlive the old one by this much.
const SERVERS_LEARN_WITHIN: Duration = Duration::from_secs(30);

/// Checks whether certificates are still accepted, and what has changed since a connection began.
#[derive(Clone)]
pub(crate) struct Revalidator {
    replica: Arc<Replica>,
    tls: Tls,
    credentials: TlsChanges,
    /// Incremented with each revocation.
    revoked: watch::Receiver<u64>,
}

/// Why a certificate is no longer accepted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Invalidation {
    #[error("the certificate has expired: renew it and connect again")]
    Expired,
    #[error("the CA that signed the certificate is not trusted any more")]
    Untrusted,
    #[error("the server was removed from the cluster")]
    Removed,
    #[error(transparent)]
    Revoked(#[from] Revoked),
}

impl Revalidator {
    pub(crate) fn new(replica: Arc<Replica>, tls: Tls, revoked: watch::Receiver<u64>) -> Self {
        Self {
            replica,
            credentials: tls.changes(),
            tls,
            revoked,
        }
    }

    /// For a new connection, before its handshake.
    pub(crate) fn begin(&self) -> Self {
        let mut revalidator = self.clone();
        revalidator.credentials.mark_seen();
        revalidator.revoked.mark_unchanged();
        revalidator
    }

    /// Checks a certificate that TLS has verified. [`Self::lost`] checks whether its CA is still trusted.
    pub(crate) fn check(&self, certificate: &Certificate) -> Result<(), Invalidation> {
        if now() > certificate.validity.not_after {
            return Err(Invalidation::Expired);
        }
        join::check_revoked(&self.replica.view(), certificate).map_err(Invalidation::from)
    }

    /// Refuses a server that was removed from the cluster.
    pub(crate) fn check_member(&self, id: u64) -> Result<(), Status> {
        check_removed(&self.replica.store, id)
    }

    /// Waits until a certificate that was accepted at the start of the connection no longer is.
    pub(crate) async fn lost(mut self, certificate: &Certificate) -> Invalidation {
        let replica = self.replica.clone();
        let is_removed = || match &certificate.identity {
            Some(Identity::Server { id, .. }) => replica.store.was_removed(*id),
            _ => false,
        };
        let mut members = replica.store.peers();
        // A client may present a certificate of a new CA that this server does not know yet: the handshake verified the
        // cross-certificate.
        let mut trusted = true;
        let mut cut_off_at = None;
        loop {
            let left = certificate.validity.not_after.since(now()).min(RECHECK_INTERVAL);
            let cut_off =
                cut_off_at.map_or_else(|| Either::Left(pending()), |at| Either::Right(sleep_until(at)));
            tokio::select! {
                biased; // polled with each message: nothing is drawn at random for it
                () = cut_off => return if is_removed() { Invalidation::Removed } else { Invalidation::Untrusted },
                () = self.credentials.changed() => trusted = self.tls.trusts(certificate),
                // A removed server gets an error for its next request before it is disconnected.
                Ok(()) = members.changed() => {}
                // The connection ends with the server.
                Ok(()) = self.revoked.changed() => {}
                () = sleep(left) => {}
            }
            if let Err(lost) = self.check(certificate) {
                return lost;
            }
            let counts = trusted && !is_removed();
            cut_off_at = (!counts).then(|| cut_off_at.unwrap_or_else(|| Instant::now() + grace(certificate)));
        }
    }
}

/// How long a connection outlives the CA of its certificate.
fn grace(certificate: &Certificate) -> Duration {
    match certificate.identity {
        Some(Identity::Server { .. }) => SERVERS_LEARN_WITHIN,
        _ => Duration::ZERO,
    }
}

/// Counts revocations for [`Revalidator`], until the server ends.
pub(crate) async fn watch_revocations(replica: &Replica, revoked: watch::Sender<u64>) {
    let mut revisions = replica.revisions();
    let mut seen = replica.view().revision();
    loop {
        revisions.borrow_and_update();
        let state = replica.view();
        let changes = match state.changes_since(seen) {
            Ok(mut events) => events.any(|event| is_revocation(event)),
            // The history was cut off, by a snapshot from the leader or too many changes: assume a revocation.
            Err(_) => true,
        };
        if changes {
            revoked.send_modify(|count| *count += 1);
        }
        seen = state.revision();
        drop(state);
        tokio::select! {
            changed = revisions.changed() => if changed.is_err() { return },
            () = replica.shutdown.cancelled() => return,
        }
    }
}

fn is_revocation(event: &StateEvent) -> bool {
    let is = |object: &Object| matches!(object, Object::Secret(secret) if secret.r#type == REVOKED_TYPE);
    event.kind == Kind::Secret && event.after.as_deref().is_some_and(is)
}
