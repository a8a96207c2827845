//! Issues and renews certificates while this server leads.
//!
//! `skep_controllers::certificates` decides, `skep_server_certificates` signs. Each Certificate and issuer is reconciled when something
//! that it depends on changes, and when its time has come; several at once, as an ACME server takes a while.

mod acme;
mod certificate;
mod http01;
mod issuer;
mod orders;
mod record;
mod renewals;
mod requests;
mod wakes;

use std::{sync::Arc, time::Duration};

use skep_api::{Kind, ObjectKey};
use skep_server_certificates::acme::dns01::{Dns01, Settings};

use self::{orders::Orders, wakes::Changed};
use crate::{
    failure::Failure,
    network::Network,
    shares::Quota,
    streams::Streams,
    tasks::{
        queue::{KeyedQueue, Requeue},
        runner::Task,
    },
};

pub(super) struct Certificates {
    network: Arc<Network>,
    orders: Orders,
    changed: Changed,
}

impl Certificates {
    /// Removes the answers to ACME challenges that an earlier leader has left.
    pub(super) async fn start(network: Arc<Network>, streams: Arc<Streams>, dns01: Settings) -> Self {
        http01::clear(&streams).await;
        Self {
            network,
            orders: Orders::new(streams, Dns01::new(dns01)),
            changed: Changed::default(),
        }
    }
}

impl Task for Certificates {
    const NAME: &'static str = "certificates";
    const QUOTA: Option<Quota> = Some(Quota {
        common: 8,
        of_each: 6,
        spare: 24,
    });
    const BUDGET: Option<Duration> = Some(Duration::from_secs(600));

    type Queue = KeyedQueue<Changed>;

    fn queue(&self) -> Self::Queue {
        KeyedQueue::new(self.changed.clone())
    }

    async fn reconcile(&self, name: (Kind, ObjectKey)) -> Result<Requeue, Failure> {
        let is_changed = self.changed.take(&name);
        let again_at = match name {
            (Kind::Certificate, key) => {
                certificate::reconcile(&self.network, &self.orders, &key, is_changed).await?
            }
            (kind, key) => issuer::reconcile(&self.orders.streams, kind, &key).await?,
        };
        Ok(again_at.map_or(Requeue::OnChange, Requeue::At))
    }
}
