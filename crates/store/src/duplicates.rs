//! Detects whether a server still runs at its known address. Only an unreachable server can be replaced, and a copied
//! directory must not displace its original.

use std::time::Duration;

use futures::future::BoxFuture;

use crate::{
    Member, Store,
    peers::{Manage, Reply, Request},
    store::Inner,
};

/// Timeout for the server's answer.
const ANSWER_LIMIT: Duration = Duration::from_secs(1);

impl Store {
    /// True if this server answers, with its own number and address.
    pub fn answers<'a>(&'a self, member: &'a Member) -> BoxFuture<'a, bool> {
        Box::pin(async move { self.inner().answers(member).await })
    }

    /// Waits until the other servers refuse this one because it is a copy of a running server, and returns that server.
    /// Waits for ever if that does not happen.
    pub fn displaced(&self) -> BoxFuture<'_, Member> {
        Box::pin(async move { self.inner().identity.displaced().await })
    }
}

impl Inner {
    pub(crate) async fn answers(&self, member: &Member) -> bool {
        if member.id == self.config.member.id {
            return true;
        }
        // All versions know this request. A server that is not the leader refuses it, which is an answer, too.
        let request = Request::Manage(Manage::List);
        let answer = self.peers.call(member, &request, ANSWER_LIMIT).await;
        matches!(answer, Ok(Reply::Manage(_)))
    }

    /// True if a server that announces a new address still answers at the old one. Then there are two, and the one with the
    /// new address runs on a copy of the other's directory.
    pub(crate) async fn is_elsewhere(&self, known: &Member, moved: &Member) -> bool {
        let answer = self.peers.call(known, &Request::Who, ANSWER_LIMIT).await;
        // Both addresses may lead to the same server.
        matches!(answer, Ok(Reply::Who(answering)) if answering.address != moved.address)
    }
}
