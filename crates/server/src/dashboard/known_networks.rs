//! [`KnownNetworks`]: the addresses from which users have signed in with their passwords.

use std::{collections::HashMap, net::IpAddr, sync::Mutex, time::Duration};

use skep_api::Time;
use skep_sys::Locked;

use crate::{
    login::{Method, Session},
    shares::network,
};

/// The latest addresses of a user that are kept, and for how long.
const OF_USER_MAX: usize = 8;
const LIFETIME: Duration = Duration::from_hours(30 * 24);

/// The least time between two reads of all sessions.
const REFRESH_INTERVAL: Duration = Duration::from_secs(10);

/// Kept in memory. The stored sessions add the sign-ins at other servers, and those before a restart.
#[derive(Default)]
pub(crate) struct KnownNetworks(Mutex<Table>);

#[derive(Default)]
struct Table {
    refreshed: Option<Time>,
    /// By user, with the time of the latest sign-in.
    networks: HashMap<String, HashMap<IpAddr, Time>>,
}

impl KnownNetworks {
    pub(super) fn add(&self, session: &Session) {
        self.0.locked().add(session);
    }

    pub(super) fn contains(
        &self,
        user: &str,
        address: IpAddr,
        now: Time,
        sessions: impl FnOnce() -> Vec<Session>,
    ) -> bool {
        let mut table = self.0.locked();
        if table
            .refreshed
            .is_none_or(|time| now < time || now.since(time) >= REFRESH_INTERVAL)
        {
            table.refreshed = Some(now);
            for session in sessions() {
                table.add(&session);
            }
            table.networks.retain(|_, networks| {
                networks.retain(|_, time| now.since(*time) < LIFETIME);
                !networks.is_empty()
            });
        }
        let networks = table.networks.get(user);
        networks.is_some_and(|networks| networks.contains_key(&network(address)))
    }
}

impl Table {
    fn add(&mut self, session: &Session) {
        let (Method::Password { .. }, Ok(address)) = (&session.method, session.address.parse()) else {
            return;
        };
        let networks = self.networks.entry(session.user.name.clone()).or_default();
        let time = networks.entry(network(address)).or_insert(session.created);
        *time = session.created.max(*time);
        if networks.len() > OF_USER_MAX
            && let Some((&oldest, _)) = networks.iter().min_by_key(|(_, time)| **time)
        {
            networks.remove(&oldest);
        }
    }
}

#[cfg(test)]
mod tests {
    use skep_access::User;

    use super::*;

    fn session(number: u8) -> Session {
        Session {
            id: String::new(),
            user: User::new("ann", []),
            method: Method::Password { salt: String::new() },
            created: Time::from_secs(number.into()),
            expires: Time::from_secs(1000),
            address: format!("192.0.2.{number}"),
            user_agent: String::new(),
        }
    }

    #[test]
    fn the_latest_addresses_of_a_user_are_known_for_a_month() {
        let known = KnownNetworks::default();
        (1..=8).for_each(|number| known.add(&session(number)));
        let knows = |user, number, seconds| {
            let address = [192, 0, 2, number].into();
            known.contains(user, address, Time::from_secs(seconds), || vec![session(9)])
        };
        assert_eq!(
            [1, 2, 9, 10].map(|number| knows("ann", number, 20)),
            [false, true, true, false]
        );
        assert!(!knows("bob", 2, 20));
        assert!(!knows("ann", 2, 31 * 86_400));
    }
}
