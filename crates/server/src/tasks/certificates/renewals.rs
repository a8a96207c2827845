//! [`Renewals`]: what ACME servers have said about the renewal of their certificates. It is the leader's alone: the next one asks again.

use std::{collections::HashMap, sync::Mutex, time::Duration};

use skep_api::{ObjectKey, Time};
use skep_server_certificates::acme::{self, CertificateId, Server};
use skep_sys::Locked;

use crate::clock::now;

const ASK_EVERY: Duration = Duration::from_hours(12);
const RETRY_AFTER: Duration = Duration::from_hours(1);

/// By the key of the Certificate.
#[derive(Default)]
pub(super) struct Renewals(Mutex<HashMap<ObjectKey, Advice>>);

/// The last answer about one certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Advice {
    pub(super) id: CertificateId,
    pub(super) schedule: Schedule,
}

/// When a certificate is renewed, and when its server is asked again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Schedule {
    /// `None` if the server has suggested nothing.
    pub(super) renew_at: Option<Time>,
    asked: Time,
    pause: Duration,
}

impl Renewals {
    /// The advice for a certificate; asks the server if that is due, or `is_forced`.
    pub(super) async fn advice(
        &self,
        key: &ObjectKey,
        id: CertificateId,
        server: &Server,
        is_forced: bool,
    ) -> Schedule {
        let known = self.get(key).filter(|known| known.id == id);
        let known = known.map(|known| known.schedule);
        if let Some(schedule) = known.filter(|known| !is_forced && !known.is_due(now())) {
            return schedule;
        }
        let schedule = match acme::suggested_renewal(server, &id).await {
            Ok(renew_at) => Schedule::answered(renew_at, now()),
            Err(error) => {
                tracing::warn!(certificate = %key, %error, "cannot get renewal information");
                Schedule::failed(known, now())
            }
        };
        self.0.locked().insert(key.clone(), Advice { id, schedule });
        schedule
    }

    /// Puts off the first request about a new certificate: a server that wants each one renewed at once would get order after order.
    pub(super) fn issued(&self, key: ObjectKey, id: CertificateId) {
        let schedule = Schedule::answered(None, now());
        self.0.locked().insert(key, Advice { id, schedule });
    }

    pub(super) fn get(&self, key: &ObjectKey) -> Option<Advice> {
        self.0.locked().get(key).cloned()
    }

    pub(super) fn forget(&self, key: &ObjectKey) {
        self.0.locked().remove(key);
    }
}

impl Schedule {
    fn answered(renew_at: Option<Time>, now: Time) -> Self {
        Self {
            renew_at,
            asked: now,
            pause: ASK_EVERY,
        }
    }

    /// An earlier suggestion stays in force.
    fn failed(before: Option<Self>, now: Time) -> Self {
        Self {
            renew_at: before.and_then(|before| before.renew_at),
            asked: now,
            pause: RETRY_AFTER,
        }
    }

    pub(super) fn ask_at(self) -> Time {
        self.asked.plus(self.pause)
    }

    /// Also if the clock was set back.
    fn is_due(self, now: Time) -> bool {
        !(self.asked..self.ask_at()).contains(&now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hour(number: i64) -> Time {
        Time::from_secs(number * 3600)
    }

    #[test]
    fn a_server_is_asked_twice_a_day_and_sooner_after_a_failure() {
        let answered = Schedule::answered(Some(hour(500)), hour(100));
        let failed = Schedule::failed(Some(answered), hour(100));
        let due = |schedule: Schedule| [99, 100, 101, 111, 112].map(|now| schedule.is_due(hour(now)));
        assert_eq!(due(answered), [true, false, false, false, true]);
        assert_eq!(due(failed), [true, false, true, true, true]);
        assert_eq!(failed.renew_at, Some(hour(500)));
    }
}
