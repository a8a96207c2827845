//! The service `skep.v1.Dashboard`. Any user may create a link, which has the user's rights; the rest is for administrators.

use std::{sync::Arc, time::Duration};

use skep_access::User;
use skep_grpc::dashboard_server;
use skep_proto::{
    CreateLinkRequest, CreateLinkResponse, ListSessionsRequest, ListSessionsResponse, RevokeSessionsRequest,
    RevokeSessionsResponse, SetPasswordRequest, SetPasswordResponse, revoke_sessions_request::Which,
};
use tonic::{Request, Response, Status};

use super::{Dashboard, ROOT, links::LINK_LIFETIME};
use crate::{
    authorize::{caller, session_token},
    clock::now,
    failure::Failure,
    login::{Password, Session, password, session},
    shares::Tenant,
};

const SESSION_SECONDS: std::ops::RangeInclusive<u64> = 60..=12 * 3600;
const NAME_BYTES_MAX: usize = 253;

pub(crate) struct DashboardService(pub Arc<Dashboard>);

#[tonic::async_trait]
impl dashboard_server::Dashboard for DashboardService {
    async fn create_link(
        &self,
        request: Request<CreateLinkRequest>,
    ) -> Result<Response<CreateLinkResponse>, Status> {
        let dashboard = &self.0;
        let caller = caller(request.extensions());
        let seconds = request.get_ref().session_seconds;
        if !SESSION_SECONDS.contains(&seconds) {
            return Err(Failure::BadRequest(format!(
                "duration: a session lasts from 1m to 12h, not {seconds}s"
            ))
            .into());
        }
        let origin = dashboard
            .membership
            .addresses
            .iter()
            .find(|address| address.starts_with("http"))
            .ok_or_else(|| {
                Failure::BadRequest(
                    "this server has no port that a browser can reach: start it with --listen".to_owned(),
                )
            })?;
        let session = session_token(&dashboard.replica, &caller, Duration::from_secs(seconds))?;
        Ok(Response::new(CreateLinkResponse {
            origin: origin.clone(),
            path: format!(
                "{ROOT}#code={}",
                dashboard
                    .links
                    .create(Tenant::of(&caller.user), session.token, now())
            ),
            valid_seconds: LINK_LIFETIME.as_secs().min(seconds),
            user: caller.user.name.clone(),
        }))
    }

    async fn set_password(
        &self,
        request: Request<SetPasswordRequest>,
    ) -> Result<Response<SetPasswordResponse>, Status> {
        audit_subject(&request, &request.get_ref().user);
        let request = request.into_inner();
        check_names(&request)?;
        let replica = &self.0.replica;
        let present = Password::of(&replica.read(false).await?, &request.user);
        let had_password = present.is_some();
        let user = match present.filter(|_| request.keep_groups) {
            Some(present) => present.user,
            None => User::new(request.user, request.groups),
        };
        match request.password {
            Some(text) => Password::new(user, &text).await?.store(replica, None).await?,
            None if had_password => password::remove(replica, &user.name).await?,
            None => {}
        }
        Ok(Response::new(SetPasswordResponse { had_password }))
    }

    async fn list_sessions(
        &self,
        _: Request<ListSessionsRequest>,
    ) -> Result<Response<ListSessionsResponse>, Status> {
        let state = self.0.replica.read(false).await?;
        let sessions = Session::all(&state).iter().map(Session::info).collect();
        Ok(Response::new(ListSessionsResponse { sessions }))
    }

    async fn revoke_sessions(
        &self,
        request: Request<RevokeSessionsRequest>,
    ) -> Result<Response<RevokeSessionsResponse>, Status> {
        let which = request.get_ref().which.clone();
        let which = which.ok_or_else(|| Failure::BadRequest("name a session, a user, or all".to_owned()))?;
        if let Which::Id(subject) | Which::User(subject) = &which {
            audit_subject(&request, subject);
        }
        let revoked = session::revoke(&self.0.replica, |session| match &which {
            Which::Id(id) => session.id == *id,
            Which::User(user) => session.belongs_to(user),
            Which::All(all) => *all,
        })
        .await? as u64;
        Ok(Response::new(RevokeSessionsResponse { revoked }))
    }
}

fn check_names(request: &SetPasswordRequest) -> Result<(), Failure> {
    let is_invalid = |name: &&String| {
        !(1..=NAME_BYTES_MAX).contains(&name.len())
            || name.starts_with("system:")
            || name.starts_with("skep:")
    };
    match request.groups.iter().chain([&request.user]).find(is_invalid) {
        Some(name) => Err(Failure::BadRequest(format!(
            "{name:?}: a user or group with a password needs a name of 1 to {NAME_BYTES_MAX} bytes that begins with neither system: nor skep:"
        ))),
        None => Ok(()),
    }
}

/// Adds the user or session that a call is about to its audit event.
fn audit_subject<T>(request: &Request<T>, subject: &str) {
    if let Some(trail) = caller(request.extensions()).trail {
        trail.annotate("skep.io/subject", subject);
    }
}
