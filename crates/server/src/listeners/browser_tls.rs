//! TLS for `--dashboard-listen`: a certificate that browsers can trust, and no request for one of theirs.

use std::{fmt, sync::Arc};

use skep_api::{ObjectKey, Secret};
use skep_pki::Tls;
use tokio_rustls::{
    TlsAcceptor,
    rustls::{
        ServerConfig,
        pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
        server::{ClientHello, ResolvesServerCert},
        sign::CertifiedKey,
        version::TLS13,
    },
};

use crate::replica::Replica;

/// Prefers the certificate in the Secret `kube-system/dashboard-tls` to the server's own.
struct Resolver {
    replica: Arc<Replica>,
    own: Arc<ServerConfig>,
}

pub(super) fn acceptor(replica: Arc<Replica>, tls: &Tls) -> TlsAcceptor {
    let own = tls.server_config();
    let mut config = ServerConfig::builder_with_provider(own.crypto_provider().clone())
        .with_protocol_versions(&[&TLS13])
        .expect("the provider knows TLS 1.3")
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(Resolver {
            replica,
            own: own.clone(),
        }));
    config.alpn_protocols.clone_from(&own.alpn_protocols);
    Arc::new(config).into()
}

impl Resolver {
    fn stored(&self) -> Option<CertifiedKey> {
        let state = self.replica.view();
        let secret = state.get::<Secret>(&ObjectKey::new("kube-system", "dashboard-tls"))?;
        let pem = secret.bytes("tls.crt")?;
        let chain = CertificateDer::pem_slice_iter(&pem)
            .collect::<Result<Vec<_>, _>>()
            .ok()?;
        let key = PrivateKeyDer::from_pem_slice(&secret.bytes("tls.key")?).ok()?;
        CertifiedKey::from_der(chain, key, self.own.crypto_provider()).ok()
    }
}

impl ResolvesServerCert for Resolver {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.stored()
            .map(Arc::new)
            .or_else(|| self.own.cert_resolver.resolve(hello))
    }
}

impl fmt::Debug for Resolver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Resolver")
    }
}
