//! The TLS handshake. The name in the client's hello decides whether a client certificate is requested, and whether the proxy
//! answers at all or passes the connection through.

use std::{
    io,
    sync::{Arc, Mutex},
};

use rustls::{
    ServerConfig,
    crypto::ring,
    pki_types::CertificateDer,
    server::{Accepted, Acceptor, NoClientAuth, NoServerSessionStorage},
};
use skep_sys::Locked;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
};
use tokio_rustls::server::{StartHandshake, TlsStream};

use crate::{
    certificates::server_config,
    client_certificates::{Authorities, Verification},
    routes::{ClientCheck, Route, Router, bare},
};

/// The most bytes up to the end of a client's hello.
const HELLO_BYTES_MAX: usize = 64 << 10;

/// TLS with the certificates of the routes.
#[derive(Clone)]
pub(super) struct Tls {
    router: Arc<Router>,
    usual: Arc<ServerConfig>,
}

/// A connection after the client's hello.
pub(super) enum Opened {
    Terminated(Box<TlsStream<TcpStream>>, Session),
    /// With the bytes that were read from it.
    Passthrough(TcpStream, Vec<u8>, Arc<Route>),
}

/// The client's certificate chain from the TLS handshake, and its cached verification.
#[derive(Debug)]
pub(crate) struct Session {
    /// The host for which a client certificate was requested.
    certificate_requested_for: Option<Box<str>>,
    chain: Vec<CertificateDer<'static>>,
    /// The last check of the chain. It is repeated when the authorities or the depth change.
    checked: Mutex<Option<CachedVerification>>,
}

type CachedVerification = (Arc<Authorities>, usize, Arc<Verification>);

impl Tls {
    pub(super) fn new(router: Arc<Router>) -> Self {
        let mut usual = server_config(Arc::clone(&router) as _, Arc::new(NoClientAuth));
        // Sessions are resumed on any thread, and take no memory.
        usual.ticketer = ring::Ticketer::new().expect("the system gives random bytes");
        Self {
            router,
            usual: Arc::new(usual),
        }
    }

    /// # Errors
    /// If the client does not speak TLS, or the handshake fails.
    pub(super) async fn open(&self, mut stream: TcpStream) -> io::Result<Opened> {
        let (hello, bytes) = read_hello(&mut stream).await?;
        let host = self
            .router
            .serving(&bare(hello.client_hello().server_name().unwrap_or_default()));
        if let Some(route) = host.as_ref().and_then(|host| host.passthrough.clone()) {
            return Ok(Opened::Passthrough(stream, bytes, route));
        }
        drop(bytes);
        let check = host.and_then(|host| host.client_check.clone());
        let config = check.as_ref().map_or(Arc::clone(&self.usual), |check| {
            let mut with_client_auth =
                server_config(Arc::clone(&self.router) as _, Arc::clone(&check.authorities) as _);
            with_client_auth.session_storage = Arc::new(NoServerSessionStorage {});
            Arc::new(with_client_auth)
        });
        let stream = StartHandshake::from_parts(hello, stream)
            .into_stream(config)
            .await?;
        let session = Session {
            certificate_requested_for: check.map(|check| check.host.clone()),
            chain: stream
                .get_ref()
                .1
                .peer_certificates()
                .unwrap_or_default()
                .to_vec(),
            checked: Mutex::default(),
        };
        Ok(Opened::Terminated(Box::new(stream), session))
    }
}

/// The client's hello, and all bytes that were read for it.
pub(super) async fn read_hello(stream: &mut TcpStream) -> io::Result<(Accepted, Vec<u8>)> {
    let mut acceptor = Acceptor::default();
    let mut bytes = Vec::new();
    while bytes.len() < HELLO_BYTES_MAX {
        let start = bytes.len();
        bytes.reserve(2 << 10);
        if stream.read_buf(&mut bytes).await? == 0 {
            break;
        }
        let mut new = &bytes[start..];
        while !new.is_empty() && acceptor.read_tls(&mut new)? > 0 {}
        match acceptor.accept() {
            Ok(Some(hello)) => return Ok((hello, bytes)),
            Ok(None) => {}
            Err((error, mut alert)) => {
                let mut record = Vec::new();
                alert.write_all(&mut record)?;
                stream.write_all(&record).await?;
                return Err(io::Error::other(error));
            }
        }
    }
    Err(io::Error::other("the client has sent no hello"))
}

impl Session {
    /// True if the handshake has requested a certificate for the host of this check.
    pub(crate) fn requested_certificate_for(&self, check: &ClientCheck) -> bool {
        self.certificate_requested_for.as_ref() == Some(&check.host)
    }

    /// `None` if the client has sent no certificate.
    pub(crate) fn verification(&self, check: &ClientCheck) -> Option<Arc<Verification>> {
        let mut checked = self.checked.locked();
        let depth = check.options.depth;
        let is_current = |(authorities, old, _): &CachedVerification| {
            Arc::ptr_eq(authorities, &check.authorities) && *old == depth
        };
        if !checked.as_ref().is_some_and(is_current) {
            let verification = check.authorities.check(&self.chain, depth)?;
            *checked = Some((Arc::clone(&check.authorities), depth, Arc::new(verification)));
        }
        checked
            .as_ref()
            .map(|(.., verification)| Arc::clone(verification))
    }
}
