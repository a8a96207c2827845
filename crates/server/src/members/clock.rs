//! Takes the time from the other servers while this machine's clock is unset.

use std::time::Duration;

use skep_pki::Wire;
use tokio::time::sleep;

use crate::{
    clock::{advance_to, machine_time},
    membership::Membership,
};

/// Adopts the latest time among the other servers; returns once the machine's clock is set.
pub(crate) async fn follow_clocks(membership: &Membership, wire: &Wire) {
    while machine_time().is_none() {
        let members = membership.replica.store.peers().borrow().clone();
        for member in members
            .iter()
            .filter(|member| member.id != membership.replica.store.server_id())
        {
            let address = std::slice::from_ref(&member.address);
            if let Ok(time) = skep_pki::server_time(wire, address, &membership.tls).await {
                advance_to(time);
            }
        }
        sleep(QUERY_INTERVAL).await;
    }
}

/// Interval between requests for the time of the other servers, while the clock is unset.
const QUERY_INTERVAL: Duration = Duration::from_secs(10);
