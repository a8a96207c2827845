//! Orders of certificates.

use std::{collections::BTreeSet, time::Duration};

use async_trait::async_trait;
use instant_acme::{
    Account, AuthorizationStatus, ChallengeType, Identifier, NewOrder, Order, OrderStatus, RetryPolicy,
};

use super::{AcmeError, Server, told};

/// How long the server may take to look at the hosts, and to sign.
const ORDER_TIMEOUT: Duration = Duration::from_secs(120);

/// What `http://HOST/.well-known/acme-challenge/TOKEN` has to answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answer {
    /// The last part of the address.
    pub token: String,
    /// The whole text of the answer.
    pub text: String,
}

/// Has the nodes answer an ACME server.
#[async_trait]
pub trait Answers: Send + Sync {
    /// Returns once all nodes answer.
    async fn publish(&self, answers: &[Answer]) -> Result<(), String>;
}

/// Orders a certificate for these hosts with a request in DER; returns it in PEM, followed by those of the CAs.
///
/// # Errors
/// If the server does not confirm a host, cannot be reached, or refuses.
pub async fn order(
    server: &Server,
    account: &Account,
    hosts: &BTreeSet<String>,
    csr: &[u8],
    answers: &dyn Answers,
) -> Result<String, AcmeError> {
    let failure = |error: instant_acme::Error| server.failure(&error);
    let identifiers: Vec<Identifier> = hosts.iter().map(|host| identifier(host)).collect();
    let mut order = account
        .new_order(&NewOrder::new(&identifiers))
        .await
        .map_err(failure)?;
    let open = open(server, &mut order).await?;
    if !open.is_empty() {
        answers.publish(&open).await.map_err(AcmeError::Unanswered)?;
        confirm(server, &mut order).await?;
    }
    order.finalize_csr(csr).await.map_err(failure)?;
    order.poll_certificate(&patience()).await.map_err(failure)
}

fn identifier(host: &str) -> Identifier {
    host.parse()
        .map_or_else(|_| Identifier::Dns(host.to_owned()), Identifier::Ip)
}

fn patience() -> RetryPolicy {
    RetryPolicy::new()
        .initial_delay(Duration::from_millis(500))
        .backoff(1.5)
        .timeout(ORDER_TIMEOUT)
}

/// The answers for the hosts that the server has not confirmed lately.
async fn open(server: &Server, order: &mut Order) -> Result<Vec<Answer>, AcmeError> {
    let mut answers = Vec::new();
    let mut authorizations = order.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization.map_err(|error| server.failure(&error))?;
        if authorization.status == AuthorizationStatus::Valid {
            continue;
        }
        let host = authorization.identifier().to_string();
        let challenge = authorization.challenge(ChallengeType::Http01);
        let challenge = challenge.ok_or(AcmeError::NoHttp(host))?;
        answers.push(Answer {
            token: challenge.token.clone(),
            text: challenge.key_authorization().as_str().to_owned(),
        });
    }
    Ok(answers)
}

/// Asks the server to look, and waits until it has.
async fn confirm(server: &Server, order: &mut Order) -> Result<(), AcmeError> {
    let mut authorizations = order.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization.map_err(|error| server.failure(&error))?;
        if authorization.status != AuthorizationStatus::Pending {
            continue;
        }
        if let Some(mut challenge) = authorization.challenge(ChallengeType::Http01) {
            challenge
                .set_ready()
                .await
                .map_err(|error| server.failure(&error))?;
        }
    }
    match order.poll_ready(&patience()).await {
        Ok(OrderStatus::Ready) => Ok(()),
        outcome => {
            let unconfirmed = unconfirmed(order).await;
            Err(unconfirmed.unwrap_or_else(|| match outcome {
                Err(error) => server.failure(&error),
                Ok(status) => AcmeError::Server {
                    server: server.directory.clone(),
                    why: format!("the order is {status:?}"),
                },
            }))
        }
    }
}

/// The first host that the server has not confirmed, and why.
async fn unconfirmed(order: &mut Order) -> Option<AcmeError> {
    let mut authorizations = order.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization.ok()?;
        let state = authorization.refresh().await.ok()?;
        let problem = state
            .challenges
            .iter()
            .find_map(|challenge| challenge.error.as_ref());
        if let Some(problem) = problem {
            return Some(AcmeError::Unconfirmed {
                host: state.identifier().to_string(),
                why: told(problem),
            });
        }
    }
    None
}
