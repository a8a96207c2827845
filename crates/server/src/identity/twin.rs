//! Detects a server that was started from a copy of another, running server's disk.

use std::{path::Path, time::Duration};

use skep_grpc::peer_client::PeerClient;
use skep_pki::{Sealer, Tls, Wire};
use skep_proto::CertificateRequest;
use skep_store::Member;
use tokio::time::{Instant, sleep, timeout};
use tonic::{Code, Request, metadata::MetadataValue};

use super::{ServerIdentity, credentials_in, record::Record, trust};
use crate::{ServerError, peers::Channels};

/// Timeout for the identity of the server at the known address.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

/// For how long after the start a silent address is probed again, and the pause between two rounds.
const SEARCH_TIME: Duration = Duration::from_secs(120);
const SEARCH_PAUSE: Duration = Duration::from_secs(2);

/// The header with the asking server's [`ServerIdentity::instance`].
const INSTANCE_HEADER: &str = "skep-instance";

/// The result of probing an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ProbeResult {
    /// Another process with this server's identity.
    Twin,
    /// This process, or a server with another number.
    NoTwin,
    /// Nobody, which proves nothing.
    Silence,
}

/// Checks that no other machine runs as this server. To be called before this one listens, so that any answer comes from
/// another machine.
///
/// # Errors
/// If one answers at the address known to the cluster; the message names the remedy.
pub(crate) async fn check_twin(home: &Path, sealer: &Sealer, wire: &Wire) -> Result<(), ServerError> {
    let Some(record) = Record::load(home)? else {
        return Ok(());
    };
    let Ok(Some(credentials)) = credentials_in(home, sealer.clone()).load() else {
        // Without credentials no server can be probed; their errors are reported where they are needed.
        return Ok(());
    };
    let tls = Tls::new(credentials).map_err(trust)?;
    let channels = Channels::new(tls, wire.clone());
    if probe(&channels, &record.address, record.id, 0).await != ProbeResult::Twin {
        return Ok(());
    }
    Err(ServerError::Twin {
        id: record.id,
        name: record.name,
        address: record.address,
        home: home.to_owned(),
    })
}

impl ServerIdentity {
    /// Continues [`check_twin`] while this server runs, at its former and its present address. Returns the original if that
    /// answers late, and otherwise never.
    pub(crate) async fn late_twin(&self, wire: &Wire) -> Member {
        let Record {
            id, name, address, ..
        } = &self.record;
        let mut silent: Vec<&String> = self.former_address.iter().chain([address]).collect();
        silent.dedup();
        let channels = Channels::new(self.tls.clone(), wire.clone());
        let end = Instant::now() + SEARCH_TIME;
        while !silent.is_empty() && Instant::now() < end {
            for address in std::mem::take(&mut silent) {
                match probe(&channels, address, *id, self.instance).await {
                    ProbeResult::Twin => return Member::new(*id, name, address),
                    ProbeResult::NoTwin => {}
                    ProbeResult::Silence => silent.push(address),
                }
            }
            sleep(SEARCH_PAUSE).await;
        }
        drop(channels);
        std::future::pending().await
    }

    /// True for a request of this process's own [`Self::late_twin`].
    pub(crate) fn has_sent<T>(&self, request: &Request<T>) -> bool {
        request.metadata().get(INSTANCE_HEADER) == Some(&MetadataValue::from(self.instance))
    }

    /// Records the original's address in place of this copy's, so that the next start asks there again.
    ///
    /// # Errors
    /// If the file cannot be read or written.
    pub(crate) fn remember_twin(&self, address: &str) -> Result<(), ServerError> {
        let Some(mut record) = Record::load(&self.directory)? else {
            return Ok(());
        };
        address.clone_into(&mut record.address);
        record.save(&self.directory)
    }
}

/// `instance` is 0 before this server listens.
async fn probe(channels: &Channels, address: &str, id: u64, instance: u64) -> ProbeResult {
    let Ok(channel) = channels.calls(address) else {
        return ProbeResult::NoTwin;
    };
    let mut request = Request::new(CertificateRequest { id });
    request.metadata_mut().insert(INSTANCE_HEADER, instance.into());
    match timeout(ANSWER_TIMEOUT, PeerClient::new(channel).certificate(request)).await {
        Ok(Ok(_)) => ProbeResult::Twin,
        Ok(Err(status)) if status.code() == Code::NotFound => ProbeResult::NoTwin,
        _ => ProbeResult::Silence,
    }
}
