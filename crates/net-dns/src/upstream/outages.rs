//! [`Outages`]: the name servers that have answered before, and now fail the queries of pods.
//!
//! Servers that have never answered are no outage: on a site without internet, the machine's usually do not.

use std::{collections::BTreeMap, net::SocketAddr, time::Duration};

use tokio::time::Instant;

use super::Question;

/// Failures become an outage after this time without an answer.
const OUTAGE_AFTER: Duration = Duration::from_secs(15);

/// An outage is forgotten once no pod has suffered from it for this long.
const FORGOTTEN_AFTER: Duration = Duration::from_mins(10);

/// By the servers of one domain, which stand in for each other.
#[derive(Default)]
pub(super) struct Outages(BTreeMap<Vec<SocketAddr>, Group>);

struct Group {
    /// The latest question that one of them has answered.
    answered: Question,
    /// The first and the latest failure since.
    failures: Option<(Instant, Instant)>,
}

impl Outages {
    pub(super) fn answered(&mut self, servers: Vec<SocketAddr>, answered: Question) {
        self.0.insert(
            servers,
            Group {
                answered,
                failures: None,
            },
        );
    }

    pub(super) fn failed(&mut self, servers: &[SocketAddr], now: Instant) {
        if let Some(group) = self.0.get_mut(servers) {
            group.failures.get_or_insert((now, now)).1 = now;
        }
    }

    /// The questions to repeat. They tell a broken name from broken servers, and show their return.
    pub(super) fn suspects(&mut self, now: Instant) -> Vec<Question> {
        for group in self.0.values_mut() {
            group
                .failures
                .take_if(|(_, latest)| now - *latest > FORGOTTEN_AFTER);
        }
        let failing = self.0.values().filter(|group| group.failures.is_some());
        failing.map(|group| group.answered.clone()).collect()
    }

    /// The servers with an outage.
    pub(super) fn lasting(&self, now: Instant) -> Vec<SocketAddr> {
        let lasts = |group: &Group| {
            group
                .failures
                .is_some_and(|(first, _)| now - first >= OUTAGE_AFTER)
        };
        let groups = self.0.iter().filter(|(_, group)| lasts(group));
        groups.flat_map(|(servers, _)| servers.iter().copied()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_servers_that_have_answered_have_an_outage_and_only_while_pods_suffer() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let servers = vec![SocketAddr::from(([10, 0, 0, 1], 53))];
        let question = Question::about("shop.example", 1).unwrap();
        let mut outages = Outages::default();
        outages.failed(&servers, at(0));
        assert!(outages.suspects(at(20)).is_empty() && outages.lasting(at(20)).is_empty());

        outages.answered(servers.clone(), question.clone());
        outages.failed(&servers, at(30));
        outages.failed(&servers, at(40));
        assert_eq!(outages.suspects(at(44)), std::slice::from_ref(&question));
        assert_eq!([44, 45].map(|seconds| outages.lasting(at(seconds)).len()), [0, 1]);
        assert_eq!(
            [640, 641].map(|seconds| outages.suspects(at(seconds)).len()),
            [1, 0]
        );
        assert!(outages.lasting(at(641)).is_empty());

        outages.failed(&servers, at(700));
        outages.answered(servers, question);
        assert!(outages.lasting(at(800)).is_empty());
    }
}
