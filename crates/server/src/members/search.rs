//! Discovers the other servers while no leader responds, and answers the discovery requests of other machines.

use std::{net::SocketAddr, time::Duration};

use skep_pki::Wire;
use tokio::time::sleep;

use crate::membership::Membership;

/// Interval between checks that a leader answers.
const CHECK_EVERY: Duration = Duration::from_secs(5);

/// Interval between searches.
const SEARCH_EVERY: Duration = Duration::from_secs(2);

/// Runs for ever. `hints` are addresses at which other servers may be; `listening` is this one's.
pub(crate) async fn discover_peers(
    membership: &Membership,
    wire: &Wire,
    listening: SocketAddr,
    hints: &[String],
) {
    let store = &membership.replica.store;
    store.joined().await;
    let answering = async {
        let Err(error) = wire.answer_searches(store.cluster_id(), listening).await;
        let port = listening.port();
        tracing::warn!(%error, "cannot listen on UDP port {port}: if this server's address changes, others need --join to find it");
    };
    tokio::join!(answering, search(membership, wire, hints));
}

async fn search(membership: &Membership, wire: &Wire, hints: &[String]) {
    let store = &membership.replica.store;
    let own = membership.identity.as_ref().map(|home| home.member().address);
    let own = own.and_then(|own| Some(own.parse::<SocketAddr>().ok()?.ip()));
    let mut members = store.peers();
    while members.wait_for(|members| members.len() > 1).await.is_ok() {
        if store.roll_call().await.is_ok() {
            sleep(CHECK_EVERY).await;
            continue;
        }
        let known = Vec::from_iter(members.borrow().iter().map(|member| member.address.clone()));
        let mut addresses = wire.search(store.cluster_id(), &known, own).await;
        addresses.extend(hints.iter().cloned());
        store.meet_at(addresses).await;
        sleep(SEARCH_EVERY).await;
    }
    std::future::pending::<()>().await;
}
