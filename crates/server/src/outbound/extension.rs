//! Connections to extension servers, which take this server for their front proxy.

use std::{sync::Arc, time::Duration};

use skep_api::{APIService, ObjectKey};
use skep_http::{Connection, Trust};
use skep_pki::{KeyPairFile, Validity};
use tonic::Status;

use super::tunnel::{Addresses, to_service};
use crate::{clock::now, join::Authorities, streams::Streams};

const CONNECT_WITHIN: Duration = Duration::from_secs(10);

/// Each connection has a certificate of its own, which servers verify again for each of its requests.
const CERTIFICATE_LIFETIME: Duration = Duration::from_secs(3600);

/// The Service and port of an APIService; `None` for a local one.
pub(crate) fn address(service: &APIService) -> Option<(ObjectKey, u16)> {
    let to = service.spec.service.as_ref()?;
    Some((
        ObjectKey::new(&to.namespace, &to.name),
        u16::try_from(to.port).ok()?,
    ))
}

/// Connects to a ready pod of the APIService, with TLS and the certificate of the front proxy.
pub(crate) async fn connect(streams: &Arc<Streams>, service: &APIService) -> Result<Connection, String> {
    let (to, port) = address(service).ok_or("the APIService names no Service")?;
    let trust = match &service.spec {
        spec if spec.insecure_skip_tls_verify => Trust::Any,
        spec => super::trust(&streams.replica.view(), &service.metadata, spec.ca_pem()),
    };
    let ca = Authorities::load(&streams.replica.view())
        .map_err(|failure| Status::from(failure).message().to_owned())?;
    let key = KeyPairFile::generate();
    let chain = ca
        .active
        .issue_front_proxy(&key.csr(), Validity::from(now(), CERTIFICATE_LIFETIME));
    let chain = chain.map_err(|error| error.to_string())?;
    let connecting = async {
        let connection = to_service(streams, &to, port, Addresses::Any).await?;
        let host = format!("{}.{}.svc", to.name, to.namespace);
        let secured = trust.handshake_as(connection, &host, &chain, &key.pem()).await;
        secured.map_err(|error| format!("service {to}: TLS failed: {error}"))
    };
    let connected = tokio::time::timeout(CONNECT_WITHIN, Box::pin(connecting)).await;
    connected.map_err(|_| format!("service {to}: no answer within {CONNECT_WITHIN:?}"))?
}

/// An object's name as one segment of a path; `None` for a name that Kubernetes forbids, as it could lead out of that path.
pub(crate) fn path_segment(name: &str) -> Option<String> {
    let is_name = !matches!(name, "" | "." | "..") && !name.contains(['/', '%']);
    is_name.then(|| String::from_iter(form_urlencoded::byte_serialize(name.as_bytes())).replace('+', "%20"))
}
