//! The certificates of the node's proxies. Their keys are generated here, and stored in the encrypted checkpoint for a start
//! without a server.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use futures::future::join_all;
use skep_agent_node::{Connection, link::Upstream};
use skep_api::mtls::SpiffeId;
use skep_grpc::mesh_client::MeshClient;
use skep_net_daemon::{Certificate, NetdCommand};
use skep_pki::KeyPairFile;
use skep_proto::MeshCertificateRequest;
use skep_sys::{Backoff, Locked};
use tokio::{
    sync::Notify,
    time::{Instant, sleep, timeout},
};
use tonic::Status;

use super::Handles;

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
    /// The slots of the identities that netd needs.
    used: Mutex<Vec<Arc<Slot>>>,
    wanted: Notify,
}

/// The certificate of one identity; renewed while a reference to it is held.
struct Slot {
    id: SpiffeId,
    current: Mutex<Option<Current>>,
}

struct Current {
    stored: Certificate,
    /// When it was issued, and the CAs that the session had announced; `None` for one from the checkpoint.
    issued: Option<(Instant, Arc<str>)>,
}

/// Runs for ever; without certificates, it sets no timer.
pub(crate) async fn renew_certificates(handles: Arc<Handles>) {
    let netd = &handles.network.netd;
    let certificates = &netd.certificates;
    let mut upstream = handles.link.upstream();
    certificates.restore(&handles.checkpoint.take_mesh());
    let publish = || netd.send(&NetdCommand::Certificates(certificates.stored()));
    publish();
    let mut retry = Backoff::new(RETRY_MIN, RETRY_MAX);
    let mut pruned = Instant::now();
    loop {
        let session = upstream.borrow_and_update().clone();
        let renewed = renew_due(certificates, &handles.config.node_name, session).await;
        let mut has_changed = renewed.contains(&true);
        // Without a server, a certificate that is needed again could not be replaced.
        if pruned.elapsed() >= CHECK_EVERY && handles.link.is_up() {
            has_changed |= certificates.prune();
            pruned = Instant::now();
        }
        if has_changed {
            publish();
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
async fn renew_due(certificates: &Certificates, node: &str, session: Upstream) -> Vec<bool> {
    let (Some(connection), cas) = (&session.connection, &session.ca_bundle) else {
        return Vec::new();
    };
    let renewals = certificates.due(cas).into_iter().map(|slot| async move {
        let renewed = slot.renew(connection.clone(), node, Arc::clone(cas)).await;
        if let Err(status) = &renewed {
            tracing::warn!(id = %slot.id, why = status.message(), "cannot get a certificate");
        }
        renewed.is_ok()
    });
    join_all(renewals).await
}

impl Certificates {
    /// Renews the certificates of these SPIFFE ids from now on, and no others.
    pub(super) fn want(&self, ids: &[String]) {
        let ids = ids.iter().filter_map(|id| SpiffeId::parse(id));
        let slots = ids.map(|id| self.slot(id)).collect();
        *self.used.locked() = slots;
        self.wanted.notify_one();
    }

    fn slot(&self, id: SpiffeId) -> Arc<Slot> {
        let mut slots = self.slots.locked();
        let slot = slots.entry(id.clone()).or_insert_with(|| {
            Arc::new(Slot {
                id,
                current: Mutex::default(),
            })
        });
        Arc::clone(slot)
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

    pub(super) fn stored(&self) -> Vec<Certificate> {
        let slots = self.slots.locked();
        slots
            .values()
            .filter_map(|slot| Some(slot.current.locked().as_ref()?.stored.clone()))
            .collect()
    }

    /// Unreadable certificates are requested again.
    fn restore(&self, document: &[u8]) {
        for stored in serde_json::from_slice::<Vec<Certificate>>(document).unwrap_or_default() {
            if let (Some(id), Ok(_)) = (SpiffeId::parse(&stored.id), stored.tls()) {
                *self.slot(id).current.locked() = Some(Current { stored, issued: None });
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
        let key = KeyPairFile::generate();
        let mut client = MeshClient::new(connection);
        let request = MeshCertificateRequest {
            node: node.to_owned(),
            spiffe_id: self.id.to_string(),
            csr_pem: key.csr(),
        };
        let answer = timeout(CALL_TIMEOUT, client.issue_certificate(request)).await;
        let answer = answer
            .map_err(|_| Status::deadline_exceeded("the server does not answer"))??
            .into_inner();
        let stored = Certificate {
            id: self.id.to_string(),
            key: key.pem().to_string(),
            chain: answer.chain_pem,
            bundle: answer.ca_bundle_pem,
        };
        stored
            .tls()
            .map_err(|error| Status::internal(error.to_string()))?;
        *self.current.locked() = Some(Current {
            stored,
            issued: Some((Instant::now(), cas)),
        });
        Ok(())
    }
}

fn is_used(slot: &Arc<Slot>) -> bool {
    Arc::strong_count(slot) > 1
}
