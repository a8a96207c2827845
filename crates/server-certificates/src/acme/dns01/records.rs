//! [`Records`]: the TXT records of one order, from their writing to their removal.

use std::time::Duration;

use skep_net_dns::client::TxtChange;
use tokio::{
    runtime::Handle,
    time::{Instant, sleep},
};

use super::{DnsError, Solver, propagation::Propagation, solver::Provider};

const TTL_SECS: u32 = 60;

/// The first and the longest pause between two checks of the name servers.
const PAUSES: (Duration, Duration) = (Duration::from_millis(250), Duration::from_secs(5));

/// The records that an order has written. If it is dropped, as at the end of a leadership, they are removed in the background.
#[derive(Debug, Default)]
pub(in crate::acme) struct Records(Vec<Record>);

#[derive(Debug)]
struct Record {
    solver: Solver,
    /// The name that the provider is given.
    name: String,
    /// The name at which the ACME server finds it, after CNAMEs.
    canonical: String,
    /// Its name, or its id at Cloudflare. Empty for a hook, which finds the zone itself.
    zone: String,
    text: String,
}

impl Records {
    /// Adds a record for a domain, beside those that it has: a name and its wildcard need two at once.
    pub(in crate::acme) async fn add(
        &mut self,
        solver: &Solver,
        domain: &str,
        text: String,
    ) -> Result<(), DnsError> {
        // Listed first: a write that fails or is abandoned may have taken effect.
        self.0.push(Record::locate(solver, domain, text).await?);
        let record = self.0.last().expect("one was just added");
        record.change(TxtChange::Add { ttl_secs: TTL_SECS }).await
    }

    /// Returns once the name servers have all records.
    pub(in crate::acme) async fn propagated(&self) -> Result<(), DnsError> {
        let start = Instant::now();
        for record in &self.0 {
            record.propagated(start).await?;
        }
        Ok(())
    }

    /// Removes them. A record that stays does no harm to the certificate, so a failure is only logged.
    pub(in crate::acme) async fn remove(&mut self) {
        while let Some(record) = self.0.last() {
            record.remove().await;
            self.0.pop();
        }
    }
}

impl Drop for Records {
    fn drop(&mut self) {
        let records = std::mem::take(&mut self.0);
        if !records.is_empty()
            && let Ok(runtime) = Handle::try_current()
        {
            runtime.spawn(async move {
                for record in &records {
                    record.remove().await;
                }
            });
        }
    }
}

impl Record {
    async fn locate(solver: &Solver, domain: &str, text: String) -> Result<Self, DnsError> {
        let lookup = solver.lookup();
        let own = format!("_acme-challenge.{domain}");
        let mut canonical = lookup.canonical(&own).await?;
        let name = if solver.follows_cnames {
            canonical.clone()
        } else {
            own
        };
        let zone = match &solver.provider {
            // A name server ignores such an update in silence. A hook may know the target itself.
            Provider::Rfc2136(_) if name != canonical => {
                return Err(DnsError::Alias {
                    name,
                    target: canonical,
                });
            }
            Provider::Rfc2136(_) => lookup.zone(&name).await?,
            Provider::Cloudflare(api) => {
                // A CNAME that is not followed comes from a wildcard, and yields to the record; Cloudflare refuses the record beside any other.
                canonical.clone_from(&name);
                api.zone_of(&name).await?
            }
            Provider::Hook(_) => String::new(),
        };
        Ok(Self {
            solver: solver.clone(),
            name,
            canonical,
            zone,
            text,
        })
    }

    async fn change(&self, change: TxtChange) -> Result<(), DnsError> {
        let name = &self.name;
        let text = &self.text;
        match (&self.solver.provider, change) {
            (Provider::Rfc2136(primary), _) => primary.update(&self.zone, name, text, change).await,
            (Provider::Cloudflare(api), TxtChange::Add { ttl_secs }) => {
                api.add(&self.zone, name, text, ttl_secs).await
            }
            (Provider::Cloudflare(api), TxtChange::Delete) => api.delete(&self.zone, name, text).await,
            (Provider::Hook(hook), TxtChange::Add { .. }) => hook.run("present", name, text).await,
            (Provider::Hook(hook), TxtChange::Delete) => hook.run("cleanup", name, text).await,
        }
    }

    async fn propagated(&self, start: Instant) -> Result<(), DnsError> {
        let limit = self.solver.settings().propagation_timeout;
        let mut propagation = Propagation::new(&self.solver, &self.canonical, &self.text).await?;
        let (mut pause, pause_max) = PAUSES;
        while !propagation.poll().await? {
            if start.elapsed() >= limit {
                return Err(DnsError::NotPropagated {
                    name: self.canonical.clone(),
                    servers: propagation.pending(),
                    waited: limit,
                });
            }
            sleep(pause).await;
            pause = (pause * 2).min(pause_max);
        }
        Ok(())
    }

    async fn remove(&self) {
        if let Err(error) = self.change(TxtChange::Delete).await {
            tracing::warn!(name = self.name, %error, "cannot remove the TXT record of an ACME challenge");
        }
    }
}
