//! Leader election by a Lease: a lease that has not changed for its duration may be taken over.

use std::time::{Duration, Instant};

use k8s_openapi::{
    api::coordination::v1::Lease, apimachinery::pkg::apis::meta::v1::MicroTime, jiff::Timestamp,
};
use kube::{Api, api::PostParams};
use tokio::time::{sleep, timeout};

use crate::NAME;

const LEASE_SECONDS: u8 = 6;
const ATTEMPT_WITHIN: Duration = Duration::from_secs(4);
const RETRY_AFTER: Duration = Duration::from_millis(500);

pub(crate) struct Election {
    leases: Api<Lease>,
    instance: String,
    /// The lease's last known resource version, and when it was first seen.
    observed: (Option<String>, Instant),
}

impl Election {
    pub(crate) fn new(leases: Api<Lease>, instance: &str) -> Self {
        Self {
            leases,
            instance: instance.to_owned(),
            observed: (None, Instant::now()),
        }
    }

    /// Returns once this instance holds the lease.
    pub(crate) async fn win(&mut self) {
        while !self.attempt().await {
            sleep(RETRY_AFTER).await;
        }
    }

    /// Renews the lease; returns when a renewal fails.
    pub(crate) async fn hold(&mut self) {
        while self.attempt().await {
            sleep(RETRY_AFTER).await;
        }
    }

    async fn attempt(&mut self) -> bool {
        let claimed = timeout(ATTEMPT_WITHIN, self.claim()).await;
        claimed.is_ok_and(|claimed| {
            claimed
                .inspect_err(|error| eprintln!("lease: {error}"))
                .unwrap_or(false)
        })
    }

    async fn claim(&mut self) -> kube::Result<bool> {
        let mut lease = self.leases.get_opt(NAME).await?.unwrap_or_default();
        if lease.metadata.resource_version != self.observed.0 {
            self.observed = (lease.metadata.resource_version.clone(), Instant::now());
        }
        let spec = lease.spec.get_or_insert_default();
        let is_taken = spec
            .holder_identity
            .as_ref()
            .is_some_and(|holder| *holder != self.instance);
        if is_taken && self.observed.1.elapsed().as_secs() < LEASE_SECONDS.into() {
            return Ok(false);
        }
        spec.holder_identity = Some(self.instance.clone());
        spec.lease_duration_seconds = Some(LEASE_SECONDS.into());
        spec.renew_time = Some(MicroTime(Timestamp::now()));
        lease.metadata.name = Some(NAME.to_owned());
        match lease.metadata.resource_version {
            Some(_) => self.leases.replace(NAME, &PostParams::default(), &lease).await?,
            None => self.leases.create(&PostParams::default(), &lease).await?,
        };
        Ok(true)
    }
}
