//! Detects a server that was started from a copy of another, running server's disk.

use std::{path::Path, time::Duration};

use skep_grpc::peer_client::PeerClient;
use skep_proto::CertificateRequest;
use skep_trust::{Sealer, Tls, Wire};

use super::{credentials_in, record::Record, trust};
use crate::{ServerError, peers::Channels};

/// Timeout for the identity of the server at the known address.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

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
        // Without credentials nobody can be asked; their errors are reported where they are needed.
        return Ok(());
    };
    let tls = Tls::new(credentials).map_err(trust)?;
    let channels = Channels::new(tls, wire.clone());
    let Ok(channel) = channels.calls(&record.address) else {
        return Ok(());
    };
    let mut peer = PeerClient::new(channel);
    let asked = peer.certificate(CertificateRequest { id: record.id });
    match tokio::time::timeout(ANSWER_TIMEOUT, asked).await {
        Ok(Ok(_)) => Err(ServerError::Twin {
            id: record.id,
            name: record.name,
            address: record.address,
            home: home.to_owned(),
        }),
        _ => Ok(()),
    }
}
