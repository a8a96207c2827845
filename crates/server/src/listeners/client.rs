//! Authenticates a request by its connection, or else by its bearer token.

use std::sync::Arc;

use http::request::Parts;
use skep_access::{Caller, Credential, Source, User};
use skep_pki::{Certificate, Identity};

use crate::{
    authorize::{
        self, Authorizer, Invalidation, Revalidator,
        rules::{self, Audience},
    },
    failure::Failure,
};

/// The identity of a client, as far as its connection proves it.
pub(super) enum Client {
    /// On the Unix socket, which only the server's own user can open.
    Local,
    /// On the loopback address without TLS.
    Plaintext,
    /// Over TLS without a certificate.
    Uncertified,
    /// With a certificate that TLS has verified.
    Certified {
        certificate: Arc<Certificate>,
        caller: Caller,
        revalidator: Revalidator,
    },
}

/// How a request was authenticated.
pub(super) enum Proof<'a> {
    None,
    /// By the Unix socket or the server's own token, as the agent of `skep up` is.
    Local,
    Token,
    Certificate(&'a Arc<Certificate>, &'a Revalidator),
}

impl Client {
    pub(super) fn of(certificate: Certificate, revalidator: Revalidator) -> Self {
        let Some(identity) = &certificate.identity else {
            return Self::Uncertified;
        };
        let credential = Arc::new(Credential {
            source: Source::Certificate {
                serial: certificate.serial.clone(),
                issued: certificate.issued,
            },
            expires: Some(certificate.validity.not_after),
        });
        let caller = Caller {
            credential,
            ..Caller::new(User::new(identity.common_name(), identity.groups()))
        };
        Self::Certified {
            certificate: Arc::new(certificate),
            caller,
            revalidator,
        }
    }

    pub(super) async fn authenticate(
        &self,
        authorizer: &Authorizer,
        request: &Parts,
    ) -> Result<(Caller, Proof<'_>), Failure> {
        let local = || (authorize::local_caller(), Proof::Local);
        let anonymous = || (Caller::new(User::anonymous()), Proof::None);
        match self {
            Self::Local => Ok(local()),
            Self::Certified {
                certificate,
                caller,
                revalidator,
            } => match revalidator.check(certificate) {
                Ok(()) => Ok((caller.clone(), Proof::Certificate(certificate, revalidator))),
                // A removed machine may ask to join again.
                Err(Invalidation::Revoked(_)) if rules::who(request.uri.path()) == Audience::Anybody => {
                    Ok(anonymous())
                }
                Err(lost) => Err(Failure::Unauthenticated(lost.to_string())),
            },
            Self::Plaintext | Self::Uncertified => match authorize::bearer_token(&request.headers) {
                None => Ok(anonymous()),
                Some(token) if authorizer.is_own_token(&token) => Ok(local()),
                Some(token) => Ok((
                    Box::pin(authorize::authenticate(authorizer, &token)).await?,
                    Proof::Token,
                )),
            },
        }
    }
}

impl Proof<'_> {
    pub(super) fn identity(&self) -> Option<&Identity> {
        match self {
            Self::Certificate(certificate, _) => certificate.identity.as_ref(),
            _ => None,
        }
    }
}
