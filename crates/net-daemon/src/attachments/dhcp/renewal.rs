//! When a lease is renewed, and whom the client asks (RFC 2131, 4.4.5): from T1 on the leasing server, from T2 on all servers.

use std::{net::Ipv4Addr, time::Duration};

use skep_sys::Backoff;
use tokio::time::Instant;

use super::{Lease, Server};

const RETRY: Backoff = Backoff::new(Duration::from_secs(5), Duration::from_secs(60));

/// The next renewal of a lease.
pub(crate) struct Renewal {
    pub(crate) address: Ipv4Addr,
    at: Instant,
    /// The leasing server, and T2.
    server: Option<(Server, Instant)>,
    backoff: Backoff,
}

impl Renewal {
    pub(crate) fn of(lease: &Lease, server: Server, now: Instant) -> Self {
        Self {
            address: lease.address,
            at: now + lease.renew_after,
            server: Some((server, now + lease.rebind_after)),
            backoff: RETRY,
        }
    }

    /// For the lease of a predecessor. Its server and its end are unknown, so all servers are asked at once.
    pub(crate) fn adopted(address: Ipv4Addr, now: Instant) -> Self {
        Self {
            address,
            at: now,
            server: None,
            backoff: RETRY,
        }
    }

    pub(crate) fn is_due(&self, now: Instant) -> bool {
        self.at <= now
    }

    /// The server to ask; `None` for all.
    pub(crate) fn server(&self, now: Instant) -> Option<Server> {
        self.server
            .filter(|(_, until)| now < *until)
            .map(|(server, _)| server)
    }

    /// No server has answered the request that began at `asked`. The next one does not skip T2.
    pub(crate) fn failed(&mut self, asked: Instant, now: Instant) {
        self.at = now + self.backoff.next_delay();
        if let Some((_, until)) = self
            .server
            .filter(|(_, until)| asked < *until && *until <= self.at)
        {
            self.at = until;
            self.backoff = RETRY;
        }
    }
}

#[cfg(test)]
mod tests {
    use skep_net_plan::attachment::Addressing;

    use super::*;

    #[test]
    fn a_silent_server_is_asked_alone_until_t2() {
        let server = (Ipv4Addr::new(192, 0, 2, 1), [2; 6]);
        let lease = Lease {
            address: Ipv4Addr::new(192, 0, 2, 100),
            server: server.0,
            addressing: Addressing::default(),
            seconds: 120,
            renew_after: Duration::from_secs(60),
            rebind_after: Duration::from_secs(105),
        };
        let begin = Instant::now();
        let mut renewal = Renewal::of(&lease, server, begin);
        let mut requests = Vec::new();
        for second in 0..120 {
            let now = begin + Duration::from_secs(second);
            if renewal.is_due(now) {
                requests.push((second, renewal.server(now).is_some()));
                renewal.failed(now, now);
            }
        }
        assert_eq!(
            requests,
            [
                (60, true),
                (65, true),
                (75, true),
                (95, true),
                (105, false),
                (110, false)
            ]
        );
    }
}
