//! Client of the service `skep.v1.Join`: joins a cluster and renews certificates.

use std::{collections::BTreeMap, io, pin::Pin, sync::Arc, time::Duration};

use rustls::ClientConfig;
use skep_api::Time;
use skep_grpc::join_client::JoinClient;
use skep_proto::{
    ClockRequest, JoinRequest, JoinResponse, JoinRole, RejoinRequest, RenewRequest, RenewResponse,
};
use tonic::{Code, Response, Status, transport::Channel};

use crate::{Bundle, Connector, Credentials, KeyPairFile, Tls, Token, TrustError, Wire, channel, pin, proof};

/// Timeout for a server's answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(15);

/// The result of joining a cluster.
#[derive(Debug)]
pub struct Joined {
    /// Key, certificate and CAs, to be saved.
    pub credentials: Credentials,
    /// A server's number; 0 for an agent.
    pub server_id: u64,
    /// `host:port` of each server.
    pub servers: Vec<String>,
    /// The cluster's id.
    pub cluster_id: String,
}

/// The result of a renewal.
#[derive(Debug)]
pub struct Renewed {
    /// A new key, a new certificate and the current CAs: to be saved, and passed to [`Tls::replace`].
    pub credentials: Credentials,
    /// `host:port` of each server.
    pub servers: Vec<String>,
}

/// Why a machine got no certificate.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum EnrollError {
    /// No server answered; a retry may succeed.
    #[error("no server of the cluster answers: {0}")]
    Unreachable(String),
    /// The server belongs to another cluster; a retry does not help.
    #[error(
        "{0} has no certificate of the CA that the token was made under: see whether the address is right, or make \
         another token on a server of that cluster"
    )]
    WrongCluster(String),
    /// A server refused the request; a retry does not help.
    #[error("{0}")]
    Refused(String),
    /// There are no credentials to renew.
    #[error("there is no certificate to renew: join the cluster first")]
    NotJoined,
    /// A server's answer is not usable.
    #[error(transparent)]
    Trust(#[from] TrustError),
}

/// The name, address and settings in a join request.
#[derive(Clone, Copy, Debug)]
pub struct Joiner<'a> {
    /// Of the node or server.
    pub name: &'a str,
    /// A server's address for the others (`host:port`); empty for an agent. The token's role has to match.
    pub address: &'a str,
    /// A server's settings that all servers need alike, by flag.
    pub settings: &'a BTreeMap<String, String>,
    /// The node that a server's machine will ask a certificate for; empty for none.
    pub node_name: &'a str,
}

/// [`join_as`] without settings.
///
/// # Errors
/// See [`EnrollError`].
pub async fn join(
    wire: &Wire,
    servers: &[String],
    token: &Token,
    key: &KeyPairFile,
    name: &str,
    address: &str,
) -> Result<Joined, EnrollError> {
    let settings = &BTreeMap::new();
    join_as(
        wire,
        servers,
        token,
        key,
        Joiner {
            name,
            address,
            settings,
            node_name: "",
        },
    )
    .await
}

/// Joins the cluster that the token belongs to. Asks the servers in turn until one answers.
///
/// If the answer is lost after the token was used, a retry has to use the same key; it is not counted again
/// ([`Credentials::key_to_join`]).
///
/// # Errors
/// See [`EnrollError`].
pub async fn join_as(
    wire: &Wire,
    servers: &[String],
    token: &Token,
    key: &KeyPairFile,
    Joiner {
        name,
        address,
        settings,
        node_name,
    }: Joiner<'_>,
) -> Result<Joined, EnrollError> {
    let role = if address.is_empty() {
        JoinRole::Agent
    } else {
        JoinRole::Server
    };
    let request = JoinRequest {
        token: token.to_string(),
        csr_pem: key.csr(),
        name: name.to_owned(),
        address: address.to_owned(),
        role: role.into(),
        node_name: node_name.to_owned(),
        settings: settings.clone().into_iter().collect(),
    };
    let config = pin::pinned_client_config(token.ca());
    let answer: JoinResponse = call_any(wire, servers, &config, |mut client| {
        let request = request.clone();
        Box::pin(async move { client.join(request).await })
    })
    .await?;
    let bundle = Bundle::from_pem(&answer.ca_bundle_pem)?;
    let key = KeyPairFile::from_pem(&key.pem())?;
    Ok(Joined {
        credentials: Credentials::new(key, &answer.certificate_pem, bundle)?,
        server_id: answer.server_id,
        servers: answer.servers,
        cluster_id: answer.cluster_id,
    })
}

/// Gets a new key and certificate for the same identity. An expired certificate is renewed by proof of possession of its
/// key, if the cluster allows it.
///
/// `address` is a server's address for the others (`host:port`), empty for an agent.
///
/// # Errors
/// See [`EnrollError`].
pub async fn renew(
    wire: &Wire,
    servers: &[String],
    tls: &Tls,
    address: &str,
    now: Time,
) -> Result<Renewed, EnrollError> {
    let key = KeyPairFile::generate();
    let csr_pem = key.csr();
    let rejoin = tls
        .with_credentials(|old| {
            let expired = now > old.certificate().validity.not_after;
            expired.then(|| RejoinRequest {
                certificate_pem: old.certificate_pem(),
                signature: proof::prove(old.key(), &csr_pem),
                csr_pem: csr_pem.clone(),
            })
        })
        .ok_or(EnrollError::NotJoined)?;
    // A slow clock would send the expired certificate, which ends the handshake.
    let config = if rejoin.is_some() {
        anonymous(tls)
    } else {
        tls.client_config()
    };
    let request = RenewRequest {
        csr_pem,
        address: address.to_owned(),
    };
    let answer: RenewResponse = call_any(wire, servers, &config, |mut client| {
        let rejoin = rejoin.clone();
        let request = request.clone();
        Box::pin(async move {
            match rejoin {
                Some(rejoin) => client.rejoin(rejoin).await,
                None => client.renew(request).await,
            }
        })
    })
    .await?;
    let bundle = Bundle::from_pem(&answer.ca_bundle_pem)?;
    Ok(Renewed {
        credentials: Credentials::new(key, &answer.certificate_pem, bundle)?,
        servers: answer.servers,
    })
}

/// The time of the first server that answers.
///
/// # Errors
/// See [`EnrollError`]; servers before format 6 refuse.
pub async fn server_time(wire: &Wire, servers: &[String], tls: &Tls) -> Result<Time, EnrollError> {
    let answer = call_any(wire, servers, &anonymous(tls), |mut client| {
        Box::pin(async move { client.clock(ClockRequest {}).await })
    })
    .await?;
    Ok(Time::from_millis(answer.time_millis))
}

/// Accepts the cluster's servers, and sends no certificate.
fn anonymous(tls: &Tls) -> Arc<ClientConfig> {
    let mut config = ClientConfig::clone(&tls.client_config());
    config.client_auth_cert_resolver = Tls::default().client_config().client_auth_cert_resolver.clone();
    Arc::new(config)
}

/// Boxed, so that the calling future is `Send`.
type ResponseFuture<T> = Pin<Box<dyn Future<Output = Result<Response<T>, Status>> + Send>>;

/// Calls the servers in turn, skipping those that cannot answer at the moment.
async fn call_any<T>(
    wire: &Wire,
    servers: &[String],
    config: &Arc<ClientConfig>,
    call: impl Fn(JoinClient<Channel>) -> ResponseFuture<T>,
) -> Result<T, EnrollError> {
    let mut tried = Vec::new();
    let mut foreign_servers = Vec::new();
    for server in servers {
        let attempt = tokio::time::timeout(ANSWER_TIMEOUT, async {
            let channel = match connect(wire, server, config).await {
                Ok(channel) => channel,
                Err(Unconnected::WrongCluster) => return Ok(None),
                Err(Unconnected::Away(why)) => return Err(Status::unavailable(why)),
            };
            call(JoinClient::new(channel)).await.map(Some)
        });
        match attempt.await {
            Ok(Ok(Some(answer))) => return Ok(answer.into_inner()),
            Ok(Ok(None)) => foreign_servers.push(server.as_str()),
            Ok(Err(status)) if is_refusal(status.code()) => {
                return Err(EnrollError::Refused(status.message().to_owned()));
            }
            Ok(Err(status)) => tried.push(format!("{server}: {}", words(&status))),
            Err(_) => tried.push(format!("{server}: no answer in time")),
        }
    }
    if tried.is_empty() && !foreign_servers.is_empty() {
        return Err(EnrollError::WrongCluster(foreign_servers.join(", ")));
    }
    tried.extend(
        foreign_servers
            .iter()
            .map(|server| format!("{server}: a server of another cluster")),
    );
    if tried.is_empty() {
        tried.push("there is none to ask".to_owned());
    }
    Err(EnrollError::Unreachable(tried.join("; ")))
}

/// True if the server has refused the request. All other codes may stem from a server that shut down during the call or
/// from a broken connection, and count as no answer.
fn is_refusal(code: Code) -> bool {
    matches!(
        code,
        Code::InvalidArgument
            | Code::NotFound
            | Code::AlreadyExists
            | Code::PermissionDenied
            | Code::Unauthenticated
            | Code::FailedPrecondition
            | Code::OutOfRange
            | Code::Unimplemented
    )
}

/// The server's message, or the cause of the connection's failure.
fn words(status: &Status) -> String {
    match std::error::Error::source(status) {
        Some(source) => innermost(source).to_string(),
        None => status.message().to_owned(),
    }
}

/// Why a server could not be connected.
enum Unconnected {
    /// Its certificate is not signed by a trusted CA.
    WrongCluster,
    /// The server is unreachable; a retry may succeed.
    Away(String),
}

async fn connect(wire: &Wire, server: &str, config: &Arc<ClientConfig>) -> Result<Channel, Unconnected> {
    let connector = Connector::new(config.clone()).over(wire);
    let endpoint = channel::endpoint(server)
        .map_err(|_| Unconnected::Away("this is no address: write HOST:PORT".to_owned()))?;
    let connected = endpoint.connect_with_connector(connector).await;
    connected.map_err(|error| {
        // tonic's own message does not name the cause.
        let cause = innermost(&error);
        if is_unknown_issuer(cause) {
            Unconnected::WrongCluster
        } else {
            Unconnected::Away(cause.to_string())
        }
    })
}

fn innermost<'a>(mut error: &'a (dyn std::error::Error + 'static)) -> &'a (dyn std::error::Error + 'static) {
    while let Some(source) = error.source() {
        error = source;
    }
    error
}

fn is_unknown_issuer(error: &(dyn std::error::Error + 'static)) -> bool {
    let wrapped = error.downcast_ref::<io::Error>().and_then(io::Error::get_ref);
    let tls = match wrapped {
        Some(inner) => inner.downcast_ref::<rustls::Error>(),
        None => error.downcast_ref::<rustls::Error>(),
    };
    matches!(
        tls,
        Some(rustls::Error::InvalidCertificate(
            rustls::CertificateError::UnknownIssuer
        ))
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_a_server_decides_is_a_refusal() {
        let refusals: Vec<Code> = (0..=16)
            .map(Code::from_i32)
            .filter(|code| is_refusal(*code))
            .collect();
        assert_eq!(
            refusals,
            [
                Code::InvalidArgument,
                Code::NotFound,
                Code::AlreadyExists,
                Code::PermissionDenied,
                Code::FailedPrecondition,
                Code::OutOfRange,
                Code::Unimplemented,
                Code::Unauthenticated,
            ]
        );
    }
}
