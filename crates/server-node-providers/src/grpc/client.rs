//! A connection to an `externalgrpc` service.

use std::{error::Error, path::Path, sync::Arc, time::Duration};

use hyper_util::rt::TokioIo;
use prost::Message;
use skep_api::duration;
use tokio::{net::TcpStream, time::timeout};
use tokio_rustls::{
    TlsConnector,
    rustls::{
        ClientConfig, RootCertStore,
        pki_types::{CertificateDer, PrivateKeyDer, ServerName, pem::PemObject},
    },
};
use tonic::{
    Code, Request, Status,
    client::Grpc,
    transport::{Channel, Endpoint},
};
use tonic_prost::ProstCodec;

use crate::{
    ProviderError,
    config::{ExternalGrpc, MutualTls},
    error::excerpt,
};

const SERVICE: &str = "/clusterautoscaler.cloudprovider.v1.externalgrpc.CloudProvider";

type AnyError = Box<dyn Error + Send + Sync>;

pub(super) struct Client {
    channel: Channel,
    timeout: Duration,
}

impl Client {
    /// Connects with the first call.
    pub(super) fn new(service: &ExternalGrpc) -> Result<Self, ProviderError> {
        let channel = channel(service).map_err(|error| {
            ProviderError::Failed(format!("cannot connect to {}: {error}", service.address))
        })?;
        Ok(Self {
            channel,
            timeout: service.timeout.0,
        })
    }

    pub(super) async fn call<A: Message + Default + 'static>(
        &self,
        method: &str,
        request: impl Message + 'static,
    ) -> Result<A, ProviderError> {
        let path = format!("{SERVICE}/{method}")
            .parse()
            .expect("a method's name is part of a path");
        let mut grpc = Grpc::new(self.channel.clone());
        let call = async {
            grpc.ready()
                .await
                .map_err(|error| Status::from_error(error.into()))?;
            grpc.unary(Request::new(request), path, ProstCodec::default())
                .await
        };
        let late =
            || Status::deadline_exceeded(format!("no answer within {}", duration::human(self.timeout)));
        let answer = timeout(self.timeout, call).await.unwrap_or_else(|_| Err(late()));
        answer.map(tonic::Response::into_inner).map_err(|status| {
            // Only errors of the transport have a source.
            let cause = std::iter::successors(status.source(), |error| (*error).source()).last();
            let message = format!(
                "{method}: {}",
                excerpt(&cause.map_or_else(|| status.message().to_owned(), ToString::to_string))
            );
            if cause.is_some() || status.code() == Code::DeadlineExceeded {
                ProviderError::Unanswered(message)
            } else {
                ProviderError::Failed(message)
            }
        })
    }
}

fn channel(service: &ExternalGrpc) -> Result<Channel, AnyError> {
    let address = service.address.clone();
    let endpoint = Endpoint::from_shared(format!("http://{address}"))?;
    let Some(files) = &service.tls else {
        return Ok(endpoint.connect_lazy());
    };
    let host = endpoint.uri().host().unwrap_or_default().trim_matches(['[', ']']);
    let name = ServerName::try_from(host.to_owned())?;
    let tls = connector(files)?;
    let endpoint = endpoint.origin(format!("https://{address}").parse()?);
    Ok(endpoint.connect_with_connector_lazy(tower::service_fn(move |_| {
        let address = address.clone();
        let name = name.clone();
        let tls = tls.clone();
        async move {
            tls.connect(name, TcpStream::connect(address).await?)
                .await
                .map(TokioIo::new)
        }
    })))
}

fn connector(files: &MutualTls) -> Result<TlsConnector, AnyError> {
    let mut roots = RootCertStore::empty();
    for ca in pem::<CertificateDer<'static>>(&files.ca_file)? {
        roots.add(ca)?;
    }
    let key = pem::<PrivateKeyDer<'static>>(&files.key_file)?.remove(0);
    let mut config = ClientConfig::builder_with_provider(skep_http::crypto_provider())
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_client_auth_cert(pem(&files.cert_file)?, key)?;
    config.alpn_protocols = vec![b"h2".to_vec()];
    Ok(Arc::new(config).into())
}

/// At least one item.
fn pem<T: PemObject>(path: &Path) -> Result<Vec<T>, String> {
    match T::pem_file_iter(path).and_then(Iterator::collect::<Result<Vec<T>, _>>) {
        Ok(items) if items.is_empty() => Err(format!("{} holds no PEM of the right type", path.display())),
        read => read.map_err(|error| format!("{}: {error}", path.display())),
    }
}
