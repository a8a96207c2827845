//! Authentication and authorization around the pure rules of `skep_access`: files, keys and caches.

mod authorizer;
mod bearer;
mod describe;
mod headers;
mod meter;
mod oidc;
mod requests;
mod revalidation;
mod reviews;
pub(crate) mod rules;
mod secret_reads;
mod token_cache;
mod token_file;
mod tokens;

pub(crate) use authorizer::Authorizer;
pub(crate) use bearer::{authenticate, trusted_keys};
pub(crate) use describe::restricted_description;
pub(crate) use headers::{bearer_token, impersonated};
pub(crate) use meter::Meter;
pub(crate) use oidc::Provider;
pub(crate) use requests::{of_list, of_pod, of_stream, of_table};
pub(crate) use revalidation::{Invalidation, Revalidator, watch_revocations};
pub(crate) use reviews::review;
use skep_access::{Attributes, Caller, User};
use skep_pki::Identity;
pub(crate) use tokens::{
    issue as issue_token, issue_to as issue_token_to, session_token, sign as sign_token, token_request,
};
use tonic::Status;

pub(crate) use self::secret_reads::{audit_delivery, audit_reads};
use crate::failure::Failure;

impl Authorizer {
    /// Decides on a request by this server's own state, and records the decision in the audit log.
    pub(crate) fn authorize(&self, caller: &Caller, request: &Attributes) -> Result<(), Failure> {
        if !matches!(request.verb.as_str(), "get" | "list" | "watch") {
            self.replica.check_is_live()?;
        }
        let state = self.replica.view();
        let constraint = caller.constraint.as_ref();
        let decision = constraint
            .map_or(Ok(()), |constraint| constraint.check(&state, request))
            .and_then(|()| {
                skep_access::authorize(&state, &caller.user, request).map_err(|denied| denied.to_string())
            });
        if let Some(audit) = &self.audit {
            audit.record(caller, request, decision.clone().map(|grant| grant.to_string()));
        }
        match decision {
            Ok(_) => Ok(()),
            Err(_) if caller.authenticated().is_anonymous() => Err(no_credentials()),
            Err(why) => Err(Failure::Denied(why)),
        }
    }
}

/// The caller that the listener has put in a request's extensions; anonymous if there is none.
pub(crate) fn caller(extensions: &http::Extensions) -> Caller {
    extensions
        .get::<Caller>()
        .cloned()
        .unwrap_or_else(|| Caller::new(User::anonymous()))
}

/// The caller on the Unix socket, or with the server's own token.
pub(crate) fn local_caller() -> Caller {
    Caller::new(User::master("system:admin"))
}

pub(crate) fn no_credentials() -> Failure {
    let message = "a certificate of this cluster is needed for this, or a bearer token: send `authorization: Bearer TOKEN`";
    Failure::Unauthenticated(message.to_owned())
}

/// Refuses to act for another node than the certificate's. Agents without a certificate are on the server's own machine.
pub(crate) fn check_own_node(caller: Option<&Identity>, node: &str) -> Result<(), Status> {
    match caller {
        Some(Identity::Node { name }) if name != node => Err(Failure::Denied(format!(
            "the certificate is of node {name}, which cannot speak for node {node}"
        ))
        .into()),
        _ => Ok(()),
    }
}
