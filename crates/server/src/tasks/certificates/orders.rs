//! [`Orders`]: the ACME orders that wait for their signature. They are the leader's alone: the next one orders again.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use skep_api::{Certificate, CertificateSpec, ObjectKey};
use skep_server_certificates::{
    PrivateKey,
    acme::{Signing, dns01::Dns01},
};
use skep_sys::Locked;
use tokio::time::Instant;

use super::renewals::Renewals;
use crate::streams::Streams;

/// How long one run waits for a signature, and keeps other Certificates waiting.
const WAIT: Duration = Duration::from_secs(10);

/// The pause between two such runs.
pub(super) const PAUSE: Duration = Duration::from_secs(30);

const AGE_MAX: Duration = Duration::from_secs(24 * 3600);

/// The state that a leader's ACME orders share.
pub(super) struct Orders {
    pub(super) streams: Arc<Streams>,
    pub(super) dns01: Arc<Dns01>,
    pub(super) renewals: Renewals,
    waiting: Mutex<HashMap<ObjectKey, Order>>,
}

/// An order with the key of its request.
pub(super) struct Order {
    key: PrivateKey,
    signing: Signing,
    spec: CertificateSpec,
    placed: Instant,
}

impl Order {
    pub(super) fn new(certificate: &Certificate, key: PrivateKey, signing: Signing) -> Self {
        let spec = certificate.spec.clone();
        let placed = Instant::now();
        Self {
            key,
            signing,
            spec,
            placed,
        }
    }

    /// True if it is for what the Certificate asks for now.
    pub(super) fn is_for(&self, certificate: &Certificate) -> bool {
        self.spec == certificate.spec
    }
}

impl Orders {
    pub(super) fn new(streams: Arc<Streams>, dns01: Arc<Dns01>) -> Self {
        Self {
            streams,
            dns01,
            renewals: Renewals::default(),
            waiting: Mutex::default(),
        }
    }

    /// Removes the order of a Certificate.
    pub(super) fn take(&self, certificate: &ObjectKey) -> Option<Order> {
        self.waiting.locked().remove(certificate)
    }

    /// The key and the chain; or `None`, and the order is kept.
    ///
    /// # Errors
    /// The server has refused, or has not signed within a day.
    pub(super) async fn collect(
        &self,
        certificate: ObjectKey,
        mut order: Order,
    ) -> Result<Option<(PrivateKey, String)>, String> {
        match order
            .signing
            .collect(WAIT)
            .await
            .map_err(|error| error.to_string())?
        {
            Some(chain) => Ok(Some((order.key, chain))),
            None if order.placed.elapsed() > AGE_MAX => {
                Err("the ACME server has not signed the order within a day".to_owned())
            }
            None => {
                self.waiting.locked().insert(certificate, order);
                Ok(None)
            }
        }
    }
}
