//! The service `skep.v1.Trust`: administration of the CA, join tokens and certificates.

use std::{sync::Arc, time::Duration};

use skep_api::Time;
use skep_grpc::trust_server::Trust;
use skep_pki::{CaHash, Identity, Validity};
use skep_proto::{
    AuthorityInfo, CertStatusRequest, CertStatusResponse, CreateTokenRequest, CreateTokenResponse,
    IssueNodeRequest, IssueUserRequest, ListTokensRequest, ListTokensResponse, RenewResponse,
    RevokeCertificateRequest, RevokeCertificateResponse, RevokeTokenRequest, RevokeTokenResponse,
    RotateCaRequest, RotateCaResponse, revoke_certificate_request::Which,
};
use tonic::{Request, Response, Status};

use crate::{
    clock::now,
    failure::Failure,
    identity::MACHINE_LIFETIME,
    join::{
        authorities::{self, Authorities},
        certificate_records,
        machines::issue_node,
        revoked, servers_for_clients,
        tokens::{self, bad_request},
        users,
    },
    membership::Membership,
};

/// `skep.v1.Trust`.
#[derive(Clone)]
pub(crate) struct TrustService(pub Arc<Membership>);

#[tonic::async_trait]
impl Trust for TrustService {
    async fn create_token(
        &self,
        request: Request<CreateTokenRequest>,
    ) -> Result<Response<CreateTokenResponse>, Status> {
        if self.0.identity.is_none() {
            return Err(Status::unimplemented(
                "no machine can join the single server of `skep up` yet: open it with `skep invite`",
            ));
        }
        let authorities = self.authorities().await?;
        let (token, known) =
            tokens::create(&self.0.replica, authorities.active.hash(), &request.into_inner()).await?;
        Ok(Response::new(CreateTokenResponse {
            token: token.to_string(),
            info: Some(known.info()),
        }))
    }

    async fn list_tokens(
        &self,
        _: Request<ListTokensRequest>,
    ) -> Result<Response<ListTokensResponse>, Status> {
        let state = self.0.replica.read(false).await?;
        let tokens = tokens::usable(&state)
            .iter()
            .map(tokens::StoredToken::info)
            .collect();
        Ok(Response::new(ListTokensResponse { tokens }))
    }

    async fn revoke_token(
        &self,
        request: Request<RevokeTokenRequest>,
    ) -> Result<Response<RevokeTokenResponse>, Status> {
        tokens::revoke(&self.0.replica, &request.into_inner().id).await?;
        Ok(Response::new(RevokeTokenResponse {}))
    }

    async fn issue_user(
        &self,
        request: Request<IssueUserRequest>,
    ) -> Result<Response<RenewResponse>, Status> {
        let request = request.into_inner();
        let state = self.0.replica.read(false).await?;
        let authorities = Authorities::load(&state)?;
        let identity = Identity::User {
            name: request.name,
            groups: request.groups,
        };
        let certificate_pem = users::issue(
            &state,
            &authorities.active,
            &request.csr_pem,
            &identity,
            request.lifetime_seconds,
        )
        .map_err(bad_request)?;
        Ok(Response::new(RenewResponse {
            certificate_pem,
            ca_bundle_pem: authorities.trusted(now())?.to_pem(),
            servers: servers_for_clients(&self.0),
        }))
    }

    async fn issue_node(
        &self,
        request: Request<IssueNodeRequest>,
    ) -> Result<Response<RenewResponse>, Status> {
        issue_node(&self.0, request.into_inner()).await.map(Response::new)
    }

    async fn revoke_certificate(
        &self,
        request: Request<RevokeCertificateRequest>,
    ) -> Result<Response<RevokeCertificateResponse>, Status> {
        match request.into_inner().which {
            Some(Which::User(name)) => {
                crate::login::password::remove(&self.0.replica, &name).await?;
                let groups = Vec::new();
                revoked::revoke_identity(&self.0, &Identity::User { name, groups }).await?;
            }
            Some(Which::Serial(serial)) => revoked::revoke_certificate(&self.0.replica, &serial).await?,
            None => {
                let message = "say whose certificates are to be revoked, or the serial number of one";
                return Err(Failure::BadRequest(message.to_owned()).into());
            }
        }
        Ok(Response::new(RevokeCertificateResponse {}))
    }

    async fn rotate_ca(
        &self,
        request: Request<RotateCaRequest>,
    ) -> Result<Response<RotateCaResponse>, Status> {
        let retire_after = request.into_inner().retire_after_seconds;
        let retire_after = retire_after.map_or(MACHINE_LIFETIME, Duration::from_secs);
        let authorities = authorities::rotate(&self.0.replica, retire_after).await?;
        tracing::info!(ca = %authorities.active.hash(), "a new CA issues certificates from now on");
        Ok(Response::new(RotateCaResponse {
            authorities: listed(&authorities),
        }))
    }

    async fn cert_status(
        &self,
        _: Request<CertStatusRequest>,
    ) -> Result<Response<CertStatusResponse>, Status> {
        let authorities = self.authorities().await?;
        Ok(Response::new(CertStatusResponse {
            authorities: listed(&authorities),
            server: certificate_records::own(&self.0),
            machines: certificate_records::all(&self.0).await?,
        }))
    }
}

impl TrustService {
    async fn authorities(&self) -> Result<Authorities, Failure> {
        Authorities::load(&self.0.replica.read(false).await?)
    }
}

fn listed(authorities: &Authorities) -> Vec<AuthorityInfo> {
    let listed = authorities.listed(now()).into_iter();
    let info = |(hash, validity, retires): (CaHash, Validity, Option<Time>)| AuthorityInfo {
        hash: hash.to_string(),
        active: hash == authorities.active.hash(),
        not_before_millis: validity.not_before.as_millis(),
        not_after_millis: validity.not_after.as_millis(),
        retires_millis: retires.map_or(0, Time::as_millis),
    };
    listed.map(info).collect()
}
