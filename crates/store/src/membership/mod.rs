//! Membership and leadership changes. Any server accepts them and forwards them to the leader.

mod changes;
mod progress;

use std::time::Duration;

use futures::future::BoxFuture;
use tokio::sync::watch;

use crate::{Member, MemberStatus, MembershipError, Store, peers::Manage};

/// Timeout of a membership change as a whole.
const LIMIT: Duration = Duration::from_secs(60);

/// Timeout for the leader's view of the members.
const LIST_LIMIT: Duration = Duration::from_secs(2);

impl Store {
    /// All servers and their status according to the leader; if no leader answers, according to this server.
    pub fn members(&self) -> BoxFuture<'_, Vec<MemberStatus>> {
        Box::pin(async move {
            match self.inner().manage(Manage::List, LIST_LIMIT).await {
                Ok(members) => members,
                Err(_) => self.inner().statuses(),
            }
        })
    }

    /// As [`Store::members`], but only from the leader.
    ///
    /// # Errors
    /// If no leader answers: this server alone cannot tell who is unreachable.
    pub fn roll_call(&self) -> BoxFuture<'_, Result<Vec<MemberStatus>, MembershipError>> {
        Box::pin(async move { self.inner().manage(Manage::List, LIST_LIMIT).await })
    }

    /// The members known to this server, itself included once it has joined.
    pub fn peers(&self) -> watch::Receiver<Vec<Member>> {
        self.inner().members.clone()
    }

    /// The leader known to this server.
    pub fn leader(&self) -> Option<Member> {
        let view = self.inner().view.borrow();
        view.leader.and_then(|id| view.member(id)).cloned()
    }

    /// Whether this server is the leader.
    pub fn leadership(&self) -> watch::Receiver<bool> {
        self.inner().leads.clone()
    }

    /// This server's current term, and whether it is the leader of it. A term has at most one leader.
    pub fn term(&self) -> (u64, bool) {
        let view = self.inner().view.borrow();
        (view.term, view.leads)
    }

    /// Waits until this server is a member of a cluster; for ever if the store is shut down.
    pub async fn joined(&self) {
        let mut members = self.inner().members.clone();
        let me = self.inner().config.member.id;
        let joined = members.wait_for(|members| members.iter().any(|member| member.id == me));
        if joined.await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    /// A server number that was never used, as far as this server knows. Ask the leader for it, or retry if
    /// [`MembershipError::Taken`] reports a race.
    pub fn unused_id(&self) -> u64 {
        self.inner().shared.numbers().greatest() + 1
    }

    /// True if this server number was removed from the cluster, as far as this server knows. Cheap.
    pub fn was_removed(&self, id: u64) -> bool {
        self.inner().shared.was_removed(id)
    }

    /// The lineage of the cluster. It changes when the cluster is recovered without some of its servers, which excludes
    /// them. Empty until this server has been contacted by its cluster.
    pub fn lineage(&self) -> &str {
        self.inner()
            .identity
            .origin()
            .map_or("", |origin| &origin.lineage)
    }

    /// Adds a server as a learner, which need not be running yet. Idempotent.
    ///
    /// # Errors
    /// See [`MembershipError`].
    pub fn add_learner(&self, member: Member) -> BoxFuture<'_, Result<(), MembershipError>> {
        Box::pin(async move { self.inner().manage(Manage::Add(member), LIMIT).await.map(drop) })
    }

    /// Updates the name and address of a server that cannot announce them itself, because it was never reachable.
    ///
    /// # Errors
    /// See [`MembershipError`].
    pub fn relocate(&self, member: Member) -> BoxFuture<'_, Result<(), MembershipError>> {
        Box::pin(async move { self.inner().manage(Manage::Update(member), LIMIT).await.map(drop) })
    }

    /// Promotes a learner to voter, once it has caught up. An unreachable voter of the same name is removed in the same
    /// step: it is a machine that was emptied and came back under a new number.
    ///
    /// # Errors
    /// See [`MembershipError`].
    pub fn promote(&self, id: u64) -> BoxFuture<'_, Result<(), MembershipError>> {
        Box::pin(async move { self.inner().manage(Manage::Promote(id), LIMIT).await.map(drop) })
    }

    /// Removes a server, voter or learner. If it is the leader, the leadership is transferred first.
    ///
    /// # Errors
    /// See [`MembershipError`].
    pub fn remove(&self, id: u64) -> BoxFuture<'_, Result<(), MembershipError>> {
        Box::pin(async move { self.inner().manage(Manage::Remove(id), LIMIT).await.map(drop) })
    }

    /// Transfers the leadership to a voter, or to the most up-to-date one if `None`. Returns once the new leader is
    /// elected.
    ///
    /// # Errors
    /// See [`MembershipError`].
    pub fn transfer_leader(&self, to: Option<u64>) -> BoxFuture<'_, Result<(), MembershipError>> {
        Box::pin(async move { self.inner().manage(Manage::Transfer(to), LIMIT).await.map(drop) })
    }
}
