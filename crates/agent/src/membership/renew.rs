//! Certificate renewal: after 50 % to 80 % of its lifetime, and when the CAs change.

use std::time::Duration;

use skep_pki::{Bundle, Credentials, EnrollError, KeyPairFile, TrustError};
use skep_sys::Backoff;

use super::Membership;
use crate::error::AgentError;

const BACKOFF_MIN: Duration = Duration::from_secs(2);
const BACKOFF_MAX: Duration = Duration::from_secs(300);

/// Spreads requests for certificates of a new CA over this time.
const NEW_CA_JITTER: Duration = Duration::from_secs(10);

impl Membership {
    /// Renews the certificate in time; runs for ever.
    pub(crate) async fn keep(&self) {
        loop {
            self.due().await;
            let mut backoff = Backoff::new(BACKOFF_MIN, BACKOFF_MAX);
            while let Err(error) = self.renew().await {
                tracing::warn!(
                    error = &error as &dyn std::error::Error,
                    "cannot renew the certificate"
                );
                tokio::time::sleep(backoff.next_jittered()).await;
            }
        }
    }

    /// Replaces the trusted CAs. If they have changed, requests a new certificate.
    ///
    /// # Errors
    /// If they cannot be parsed or saved.
    pub(crate) fn trust(&self, bundle_pem: &str) -> Result<(), TrustError> {
        let bundle = Bundle::from_pem(bundle_pem)?;
        let changed = self.tls.with_credentials(|present| {
            (*present.bundle() != bundle).then(|| {
                let key = KeyPairFile::from_pem(&present.key().pem())?;
                Credentials::new(key, &present.certificate_pem(), bundle)
            })
        });
        if let Some(credentials) = changed.flatten() {
            self.take(credentials?)?;
            tracing::info!("the cluster's CAs have changed");
            self.renew.notify_one();
        }
        Ok(())
    }

    /// Waits until renewal is due.
    async fn due(&self) {
        let validity = self
            .tls
            .with_credentials(|present| present.certificate().validity);
        let Some(validity) = validity else {
            // The agent does not get here without a certificate.
            return std::future::pending().await;
        };
        let at = skep_pki::renew_at(validity, rand::random());
        tokio::select! {
            () = self.clock.sleep_until(at) => {}
            () = self.renew.notified() => {
                let part: f64 = rand::random();
                tokio::time::sleep(NEW_CA_JITTER.mul_f64(part)).await;
            }
        }
    }

    async fn renew(&self) -> Result<(), AgentError> {
        let servers = self.servers.all();
        match skep_pki::renew(&self.wire, &servers, &self.tls, "", self.clock.now()).await {
            Ok(renewed) => {
                self.check(&renewed.credentials)?;
                // By the time of another server that is ahead, the new certificate would be due again.
                self.clock.set(renewed.credentials.certificate().issued);
                self.take(renewed.credentials)?;
                self.servers.learn(&renewed.servers);
                tracing::info!("the certificate is renewed");
                Ok(())
            }
            // If a token is still configured, the node can join again.
            Err(EnrollError::Refused(why)) if self.is_expired() => match self.join_again().await {
                Ok(true) => Ok(()),
                _ => Err(AgentError::Join(EnrollError::Refused(why))),
            },
            Err(error) => Err(error.into()),
        }
    }

    fn is_expired(&self) -> bool {
        let now = self.clock.now();
        self.tls
            .with_credentials(|present| now > present.certificate().validity.not_after)
            .unwrap_or(false)
    }
}
