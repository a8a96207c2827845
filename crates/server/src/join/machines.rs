//! Admits machines and renews their certificates.

use skep_api::names;
use skep_pki::{Certificate, Identity, JoinRole, Token, Validity, key_of_csr, verify_proof};
use skep_proto::{
    IssueNodeRequest, JoinRequest, JoinResponse, JoinRole as WireRole, RejoinRequest, RenewResponse,
};
use skep_state::State;
use skep_store::Member;
use tonic::Status;

use super::{
    authorities::{self, Authorities},
    certificate_records, denied, revoked, servers,
    tokens::{self, bad_request},
};
use crate::{
    clock::now,
    failure::Failure,
    identity::{MACHINE_LIFETIME, server_names},
    members::inactive_conflicts,
    membership::Membership,
    replica::Replica,
};

/// No server has this number.
const NOBODY: u64 = 0;

pub(crate) async fn join(membership: &Membership, request: JoinRequest) -> Result<JoinResponse, Status> {
    let token: Token = request.token.parse().map_err(bad_request)?;
    let bearer = tokens::bearer(&request.csr_pem, &request.name)?;
    let state = membership.replica.read(false).await?;
    let role = tokens::check(&state, &token, &bearer)?.role;
    check_role(role, request.role())?;
    let (identity, server_id) = match role {
        JoinRole::Agent => (newcomer_node(&state, &request)?, 0),
        JoinRole::Server => {
            check_address(&request.address)?;
            newcomer_server(&membership.replica, &request.name, &request.address).await?;
            check_own_node(&state, &request.node_name, &request.csr_pem)?;
            membership.settings.admit(&request.settings)?;
            let id = authorities::new_server_id(&membership.replica).await?;
            let name = request.name.clone();
            (Identity::Server { id, name }, id)
        }
    };
    let names = server_names(&request.name, &request.address);
    let issued = issue(membership, &identity, &request.csr_pem, &names).await?;
    tokens::spend(&membership.replica, &token, &bearer).await?;
    record_issued(&membership.replica, &identity, &issued).await?;
    tracing::info!(%identity, token = token.id(), "joins");
    Ok(JoinResponse {
        certificate_pem: issued.certificate_pem,
        ca_bundle_pem: issued.ca_bundle_pem,
        server_id,
        servers: issued.servers,
        cluster_id: membership.replica.store.cluster_id().to_owned(),
    })
}

/// Issues a node's certificate without a token.
pub(crate) async fn issue_node(
    membership: &Membership,
    request: IssueNodeRequest,
) -> Result<RenewResponse, Status> {
    let IssueNodeRequest { csr_pem, name } = request;
    check_name(&name)?;
    let state = membership.replica.read(false).await?;
    check_own_node(&state, &name, &csr_pem)?;
    let identity = Identity::Node { name };
    let issued = issue(membership, &identity, &csr_pem, &[]).await?;
    record_issued(&membership.replica, &identity, &issued).await?;
    Ok(issued)
}

/// Checks the name of the node on a server's machine. A node that has never had a certificate keeps its pods: it ran beside a single
/// server.
fn check_own_node(state: &State, name: &str, csr_pem: &str) -> Result<(), Failure> {
    if !certificate_records::is_recorded(state, name) {
        return Ok(());
    }
    certificate_records::check_newcomer(state, name, &key_of_csr(csr_pem).map_err(bad_request)?, now())
}

/// A server's token admits no agents, and vice versa.
fn check_role(role: JoinRole, wanted: WireRole) -> Result<(), Status> {
    let (is_for, make) = match (role, wanted) {
        (JoinRole::Agent, WireRole::Server) => ("agents and lets no server in", "server"),
        (JoinRole::Server, WireRole::Agent) => ("servers and lets no agent in", "node"),
        _ => return Ok(()),
    };
    Err(denied(format!(
        "the join token is for {is_for}: make another one with `skep invite --role {make}`"
    )))
}

/// Checks first whether a new server would be accepted, so that no token is used up in vain.
async fn newcomer_server(replica: &Replica, name: &str, address: &str) -> Result<(), Failure> {
    check_name(name)?;
    inactive_conflicts(replica, &Member::new(NOBODY, name, address))
        .await
        .map(drop)
}

fn check_name(name: &str) -> Result<(), Failure> {
    match names::dns_subdomain(name) {
        Some(problem) => Err(Failure::BadRequest(format!("name: `{name}` {problem}"))),
        None => Ok(()),
    }
}

/// A new node's name must not belong to another machine.
fn newcomer_node(state: &State, request: &JoinRequest) -> Result<Identity, Failure> {
    let name = &request.name;
    check_name(name)?;
    let key = key_of_csr(&request.csr_pem).map_err(bad_request)?;
    certificate_records::check_newcomer(state, name, &key, now())?;
    Ok(Identity::Node { name: name.clone() })
}

fn check_address(address: &str) -> Result<(), Failure> {
    let fits = address
        .rsplit_once(':')
        .is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok_and(|port| port > 0));
    if fits {
        return Ok(());
    }
    Err(Failure::BadRequest(format!(
        "address: `{address}` is not where others can reach a server: write HOST:PORT"
    )))
}

/// Renews a certificate, expired or not.
pub(crate) async fn renew(
    membership: &Membership,
    identity: &Identity,
    shown: Option<&Certificate>,
    csr_pem: &str,
    address: &str,
) -> Result<RenewResponse, Status> {
    let names = match identity {
        // A node whose object was deleted registers again. One that was removed has a revoked certificate.
        Identity::Node { name } => {
            if let Some(shown) = shown {
                certificate_records::check_own(&membership.replica.read(false).await?, name, shown)?;
            }
            Vec::new()
        }
        Identity::Server { id, name } => {
            let members = membership.replica.store.members().await;
            let known = members.into_iter().find(|status| status.member.id == *id);
            let known = known.ok_or_else(|| denied(format!("{identity} was removed from the cluster")))?;
            let address = Some(address).filter(|address| !address.is_empty());
            server_names(name, address.unwrap_or(&known.member.address))
        }
        Identity::User { .. } => {
            return Err(denied(
                "certificates of people are not renewed: ask for a new one",
            ));
        }
    };
    let issued = issue(membership, identity, csr_pem, &names).await?;
    record_issued(&membership.replica, identity, &issued).await?;
    Ok(issued)
}

/// Records on the node's object, if it exists, which certificate its machine was issued; others are refused then. If that
/// fails, the machine retries with its old certificate.
async fn record_issued(
    replica: &Replica,
    identity: &Identity,
    issued: &RenewResponse,
) -> Result<(), Failure> {
    let Identity::Node { name } = identity else {
        return Ok(());
    };
    let authorities = Authorities::load(&replica.read(false).await?)?;
    certificate_records::record_issued(replica, name, &issued.certificate_pem, &authorities).await
}

/// The identity in an expired certificate, if the caller proves possession of its key in time.
pub(crate) async fn proven(
    replica: &Replica,
    request: &RejoinRequest,
) -> Result<(Identity, Certificate), Status> {
    let state = replica.read(false).await?;
    let authorities = Authorities::load(&state)?;
    let expired = Certificate::from_pem(&request.certificate_pem).map_err(bad_request)?;
    let trusted = authorities.trusted(now())?;
    verify_proof(&expired, &trusted, &request.csr_pem, &request.signature)
        .map_err(|error| denied(error.to_string()))?;
    revoked::check(&state, &expired).map_err(|revoked| denied(revoked.to_string()))?;
    let until = expired.validity.not_after.plus(authorities.rejoin_within());
    if now() > until {
        return Err(denied(format!(
            "the certificate has expired, and could be renewed until {until}: join again with a token"
        )));
    }
    let identity = expired.identity.clone();
    let identity = identity.ok_or_else(|| denied("the certificate is nobody's of this cluster"))?;
    Ok((identity, expired))
}

async fn issue(
    membership: &Membership,
    identity: &Identity,
    csr_pem: &str,
    names: &[String],
) -> Result<RenewResponse, Status> {
    let state = membership.replica.read(false).await?;
    let authorities = Authorities::load(&state)?;
    let validity = Validity::from(revoked::issued_at(&state, identity, now()), MACHINE_LIFETIME);
    let certificate_pem = authorities
        .active
        .issue(csr_pem, identity, names, validity)
        .map_err(bad_request)?;
    Ok(RenewResponse {
        certificate_pem,
        ca_bundle_pem: authorities.trusted(now())?.to_pem(),
        servers: servers(membership),
    })
}
