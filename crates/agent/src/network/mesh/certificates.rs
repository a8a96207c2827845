//! The certificates of the node's proxies. Their keys are generated here, and stored in the encrypted checkpoint for a start
//! without a server.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use futures::future::join_all;
use serde::{Deserialize, Serialize};
use skep_api::mtls::SpiffeId;
use skep_grpc::mesh_client::MeshClient;
use skep_proto::MeshCertificateRequest;
use skep_sys::{Backoff, Locked};
use skep_trust::{Bundle, KeyPairFile, TrustError, WorkloadTls};
use tokio::{
    sync::Notify,
    time::{Instant, sleep, timeout},
};
use tonic::Status;

use super::{Context, Handles};
use crate::node::{Connection, link::Upstream};

/// By the monotonic clock: the node's date may be wrong.
const RENEW_AFTER: Duration = Duration::from_secs(24 * 3600);

/// Unused certificates are dropped at this interval.
const CHECK_EVERY: Duration = Duration::from_secs(3600);

/// The pause after a failure doubles from the first to the second.
const RETRY_MIN: Duration = Duration::from_secs(1);
const RETRY_MAX: Duration = Duration::from_secs(300);

const CALL_TIMEOUT: Duration = Duration::from_secs(15);

#[derive(Default)]
pub(super) struct Certificates {
    slots: Mutex<BTreeMap<SpiffeId, Arc<Slot>>>,
    wanted: Notify,
}

/// The certificate of one identity; renewed while a reference to it is held.
pub(super) struct Slot {
    id: SpiffeId,
    current: Mutex<Option<Current>>,
}

struct Current {
    tls: WorkloadTls,
    stored: Stored,
    /// When it was issued, and the CAs that the session had announced; `None` for one from the checkpoint.
    issued: Option<(Instant, Arc<str>)>,
}

/// Key, chain and bundle are in PEM.
#[derive(Clone, Serialize, Deserialize)]
struct Stored {
    id: String,
    key: String,
    chain: String,
    bundle: String,
}

/// Runs for ever; without certificates, it sets no timer.
pub(super) async fn keep(handles: &Handles, context: &Context) {
    let (certificates, mut upstream) = (&context.certificates, handles.link.upstream());
    certificates.restore(&handles.checkpoint.take_mesh());
    context.changes.send_replace(());
    let (mut retry, mut pruned) = (Backoff::new(RETRY_MIN, RETRY_MAX), Instant::now());
    loop {
        let session = upstream.borrow_and_update().clone();
        let renewed = renew_due(context, &handles.config.node_name, session).await;
        let mut has_changed = renewed.contains(&true);
        // Without a server, a certificate that is needed again could not be replaced.
        if pruned.elapsed() >= CHECK_EVERY && handles.link.is_up() {
            has_changed |= certificates.prune();
            pruned = Instant::now();
        }
        if has_changed {
            handles.checkpoint.put_mesh(&certificates.stored());
        }
        let has_failed = renewed.contains(&false);
        let pause = if has_failed {
            retry.next_delay()
        } else {
            retry.reset();
            CHECK_EVERY
        };
        let has_any = !certificates.slots.locked().is_empty();
        tokio::select! {
            biased;
            () = certificates.wanted.notified() => retry.reset(),
            Ok(()) = upstream.changed(), if has_any => retry.reset(),
            () = sleep(pause), if has_any => {}
        }
    }
}

/// Returns whether each renewal has succeeded.
async fn renew_due(context: &Context, node: &str, session: Upstream) -> Vec<bool> {
    let (Some(connection), cas) = (&session.connection, &session.ca_bundle) else {
        return Vec::new();
    };
    let renewals = context.certificates.due(cas).into_iter().map(|slot| async move {
        let renewed = slot.renew(connection.clone(), node, Arc::clone(cas)).await;
        match &renewed {
            Ok(()) => context.changes.send_replace(()),
            Err(status) => tracing::warn!(id = %slot.id, why = status.message(), "cannot get a certificate"),
        }
        renewed.is_ok()
    });
    join_all(renewals).await
}

impl Certificates {
    pub(super) fn slot(&self, id: SpiffeId) -> Arc<Slot> {
        let mut slots = self.slots.locked();
        let slot = slots.entry(id.clone()).or_insert_with(|| {
            Arc::new(Slot {
                id,
                current: Mutex::default(),
            })
        });
        self.wanted.notify_one();
        Arc::clone(slot)
    }

    pub(super) fn tls(&self, id: &SpiffeId) -> Option<WorkloadTls> {
        Some(
            self.slots
                .locked()
                .get(id)?
                .current
                .locked()
                .as_ref()?
                .tls
                .clone(),
        )
    }

    fn due(&self, cas: &str) -> Vec<Arc<Slot>> {
        let slots = self.slots.locked();
        slots
            .values()
            .filter(|slot| is_used(slot) && slot.is_due(cas))
            .cloned()
            .collect()
    }

    /// True if any were unused.
    fn prune(&self) -> bool {
        self.slots
            .locked()
            .extract_if(.., |_, slot| !is_used(slot))
            .count()
            > 0
    }

    fn stored(&self) -> Vec<Stored> {
        let slots = self.slots.locked();
        slots
            .values()
            .filter_map(|slot| Some(slot.current.locked().as_ref()?.stored.clone()))
            .collect()
    }

    /// Unreadable certificates are requested again.
    fn restore(&self, document: &[u8]) {
        for stored in serde_json::from_slice::<Vec<Stored>>(document).unwrap_or_default() {
            if let (Some(id), Ok(tls)) = (SpiffeId::parse(&stored.id), stored.tls()) {
                *self.slot(id).current.locked() = Some(Current {
                    tls,
                    stored,
                    issued: None,
                });
            }
        }
    }
}

impl Slot {
    fn is_due(&self, cas: &str) -> bool {
        let current = self.current.locked();
        let issued = current.as_ref().and_then(|current| current.issued.as_ref());
        issued.is_none_or(|(at, announced)| at.elapsed() >= RENEW_AFTER || **announced != *cas)
    }

    async fn renew(&self, connection: Connection, node: &str, cas: Arc<str>) -> Result<(), Status> {
        let (key, mut client) = (KeyPairFile::generate(), MeshClient::new(connection));
        let request = MeshCertificateRequest {
            node: node.to_owned(),
            spiffe_id: self.id.to_string(),
            csr_pem: key.csr(),
        };
        let answer = timeout(CALL_TIMEOUT, client.issue_certificate(request)).await;
        let answer = answer
            .map_err(|_| Status::deadline_exceeded("the server does not answer"))??
            .into_inner();
        let stored = Stored {
            id: self.id.to_string(),
            key: key.pem().to_string(),
            chain: answer.chain_pem,
            bundle: answer.ca_bundle_pem,
        };
        let tls = stored
            .tls()
            .map_err(|error| Status::internal(error.to_string()))?;
        *self.current.locked() = Some(Current {
            tls,
            stored,
            issued: Some((Instant::now(), cas)),
        });
        Ok(())
    }
}

impl Stored {
    fn tls(&self) -> Result<WorkloadTls, TrustError> {
        WorkloadTls::new(
            &KeyPairFile::from_pem(&self.key)?,
            &self.chain,
            &Bundle::from_pem(&self.bundle)?,
        )
    }
}

fn is_used(slot: &Arc<Slot>) -> bool {
    Arc::strong_count(slot) > 1
}
