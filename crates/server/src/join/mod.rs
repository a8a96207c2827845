//! Certificates and join tokens: admits machines and users to the cluster.
//!
//! The CA and the tokens are Secrets in `kube-system`, so every server can admit others and renew its own certificate
//! independently.

pub(crate) mod authorities;
pub(crate) mod certificate_records;
mod lifetimes;
pub(crate) mod machines;
mod own;
pub(crate) mod revoked;
pub(crate) mod tokens;
pub(crate) mod users;

pub(crate) use authorities::{Authorities, CA_SECRET, KEY as CA_KEY, found};
pub(crate) use certificate_records::{
    CERTIFICATE_ANNOTATION, check_own, expiries, own as own_certificate, shown_by_node,
};
pub(crate) use own::{adopt_ca, found_single, renew_credentials};
pub(crate) use revoked::{REVOKED_TYPE, Revoked, check as check_revoked, check_issued, revoke_identity};
use skep_api::Secret;
use skep_grpc::status;
use skep_proto::{CreateTokenRequest, ErrorDetail};
pub(crate) use tokens::arrived;
use tonic::{Code, Status};
pub(crate) use users::sign_request;

use crate::{clock::now, failure::Failure, membership::Membership, replica::Replica};

/// The most attempts of a write that conflicts with others.
const ATTEMPTS: u32 = 16;

/// True for Secrets managed by this module. They are protected: a forged token would admit machines, and
/// the CA's key allows impersonating anybody.
pub(crate) fn is_own(secret: &Secret) -> bool {
    [
        authorities::CA_TYPE,
        tokens::TOKEN_TYPE,
        REVOKED_TYPE,
        skep_api::SEALING_KEYS_TYPE,
    ]
    .contains(&secret.r#type.as_str())
}

/// The caller lacks permission, whatever identity it claims.
pub(crate) fn denied(message: impl Into<String>) -> Status {
    let detail = ErrorDetail {
        reason: "Forbidden".to_owned(),
        message: message.into(),
        ..ErrorDetail::default()
    };
    status::with_detail(Code::PermissionDenied, detail)
}

/// The known addresses of the servers, `host:port`.
pub(crate) fn servers(membership: &Membership) -> Vec<String> {
    if membership.identity.is_none() {
        let loopback = membership
            .addresses
            .iter()
            .filter_map(|address| address.strip_prefix("http://"));
        return loopback.map(str::to_owned).collect();
    }
    let members = membership.replica.store.peers();
    let members = members.borrow();
    let addresses = members.iter().map(|member| &member.address);
    addresses.filter(|address| !address.is_empty()).cloned().collect()
}

/// The addresses for a client's config, of which kubectl uses only the first: that of the API if there is one, else this
/// server's.
pub(crate) fn servers_for_clients(membership: &Membership) -> Vec<String> {
    let own = membership.identity.as_ref().map(|home| home.member().address);
    let mut servers = servers(membership);
    servers.sort_by_key(|server| Some(server) != own.as_ref());
    membership.api_address().into_iter().chain(servers).collect()
}

/// A join token for machines that the server orders itself.
pub(crate) async fn new_token(replica: &Replica, request: &CreateTokenRequest) -> Result<String, Failure> {
    let ca = authorities::Authorities::load(&replica.read(false).await?)?
        .active
        .hash();
    Ok(tokens::create(replica, ca, request).await?.0.to_string())
}

/// The CAs that verify the servers' certificates, in PEM; `None` until a new cluster has stored its CA.
pub(crate) fn ca_bundle(replica: &Replica) -> Option<String> {
    Some(
        Authorities::load(&replica.view())
            .ok()?
            .trusted(now())
            .ok()?
            .to_pem(),
    )
}
