//! Certificates of workloads: accepted by other workloads, and by nobody else.

use std::sync::Arc;

use rustls::{ClientConfig, ServerConfig};
use skep_api::{ObjectKey, mtls::SpiffeId};
use skep_pki::{Bundle, Ca, Certificate, KeyPairFile, Validity, WorkloadTls, spiffe_id_of};

use crate::common::{DAY, expired, meet, node, now, server, tls};

fn id() -> SpiffeId {
    SpiffeId::Account(ObjectKey::new("shop", "web"))
}

fn workload(ca: &Ca, validity: Validity, trusted: &Bundle) -> WorkloadTls {
    let key = KeyPairFile::generate();
    let chain = ca
        .issue_workload(&key.csr(), &id(), validity)
        .expect("a valid CSR");
    WorkloadTls::new(&key, &chain, trusted).expect("the key's certificate")
}

/// Without ALPN, so that only the certificates decide.
async fn connects(client: &ClientConfig, server: &Arc<ServerConfig>) -> bool {
    let mut client = client.clone();
    client.alpn_protocols.clear();
    meet(Arc::clone(server), client.into()).await.1.is_ok()
}

#[test]
fn a_certificate_names_the_service_account_and_no_user() {
    let chain =
        Ca::create(now()).issue_workload(&KeyPairFile::generate().csr(), &id(), Validity::from(now(), DAY));
    let certificate = Certificate::from_pem(&chain.unwrap()).unwrap();
    let id = spiffe_id_of(std::slice::from_ref(certificate.der())).unwrap();
    assert_eq!(id.to_string(), "spiffe://cluster.local/ns/shop/sa/web");
    assert_eq!(certificate.identity, None);
}

#[tokio::test]
async fn workloads_accept_unexpired_certificates_of_their_cluster() {
    let ca = Ca::create(now());
    let today = Validity::from(now(), DAY);
    let own = workload(&ca, today, &ca.bundle());
    for (case, issuer, validity, is_accepted) in [
        ("valid", &ca, today, true),
        ("a slow clock", &ca, Validity::from(now().plus(DAY), DAY), true),
        ("a rotated CA", &ca.successor(now()).unwrap(), today, true),
        ("expired", &ca, expired(), false),
        ("another cluster", &Ca::create(now()), today, false),
    ] {
        let other = workload(issuer, validity, &ca.bundle());
        assert_eq!(connects(&other.client, &own.server).await, is_accepted, "{case}");
        assert_eq!(connects(&own.client, &other.server).await, is_accepted, "{case}");
    }
}

#[tokio::test]
async fn workloads_and_machines_do_not_pass_for_each_other() {
    let ca = Ca::create(now());
    let workload = workload(&ca, Validity::from(now(), DAY), &ca.bundle());
    let agent = tls(&ca, &node("a")).client_config();
    let api = tls(&ca, &server(1)).server_config();
    let presenting = |verifying: &ClientConfig, owner: &ClientConfig| {
        let mut client = verifying.clone();
        client.client_auth_cert_resolver = Arc::clone(&owner.client_auth_cert_resolver);
        client
    };
    assert!(connects(&agent, &api).await);
    for client in [
        presenting(&agent, &workload.client),
        presenting(&workload.client, &agent),
    ] {
        assert!(!connects(&client, &api).await);
        assert!(!connects(&client, &workload.server).await);
    }
}
