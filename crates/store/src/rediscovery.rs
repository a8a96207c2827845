//! Finds servers at new addresses. The log has their old ones, and cannot be changed before a majority has met again.

use std::{collections::BTreeSet, time::Duration};

use futures::future::{BoxFuture, join_all};

use crate::{
    Member, Store,
    peers::{Reply, Request},
    store::Inner,
};

/// Timeout of a greeting; the other server first asks at this one's old address.
const GREETING_LIMIT: Duration = Duration::from_secs(3);

/// The most addresses that are tried at once.
const ADDRESSES_MAX: usize = 16;

impl Store {
    /// Searches for the other servers at these addresses, `host:port`, and at those that they know of. Each server that answers
    /// is reached at its present address from then on, and learns this one's. Wrong addresses do no harm.
    pub fn meet_at(&self, addresses: BTreeSet<String>) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let discovered = self.inner().greet_all(&addresses).await;
            self.inner().greet_all(&(&discovered - &addresses)).await;
        })
    }
}

impl Inner {
    /// Returns the addresses at which the answering servers reach the others.
    async fn greet_all(&self, addresses: &BTreeSet<String>) -> BTreeSet<String> {
        let me = &self.config.member;
        let members = self.members.borrow().clone();
        let others = || members.iter().filter(|member| member.id != me.id);
        let addresses = addresses.iter().filter(|address| **address != me.address);
        // An address does not reveal which server has it.
        let guesses = addresses
            .take(ADDRESSES_MAX)
            .flat_map(|address| others().map(move |member| Member::new(member.id, &member.name, address)));
        let greetings: Vec<_> = guesses.map(|guess| self.greet(guess)).collect();
        join_all(greetings).await.into_iter().flatten().collect()
    }

    async fn greet(&self, guess: Member) -> Vec<String> {
        let greeting = Request::Greet(self.config.member.clone());
        let requested = self.peers.call_at(&guess, &greeting, GREETING_LIMIT);
        let Ok(Reply::Greet(answering, addresses)) = requested.await else {
            return Vec::new();
        };
        if answering.id == guess.id {
            self.meet(answering).await;
        }
        addresses
    }

    /// Answers the greeting of another server.
    pub(crate) async fn answer_greeting(&self, from: Member) -> Reply {
        self.meet(from).await;
        Reply::Greet(self.config.member.clone(), self.peers.addresses())
    }

    /// Follows a server to the address that it states, unless it is a copy whose original still answers.
    async fn meet(&self, present: Member) {
        let Some(logged) = self.peers.member(present.id) else {
            return;
        };
        if self.peers.address_of(&logged) == present.address || self.is_elsewhere(&logged, &present).await {
            return;
        }
        tracing::info!(
            name = present.name,
            address = present.address,
            "found a server at a new address"
        );
        self.peers.redirect(&logged, present.address);
    }
}
