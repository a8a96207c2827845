//! Orders of certificates.

use std::time::Duration;

use async_trait::async_trait;
use instant_acme::{
    AuthorizationStatus, ChallengeType, Identifier, NewOrder, Order, OrderStatus, RetryPolicy,
};

use super::{
    Account, AcmeError, CertificateId, Proofs, Server,
    dns01::Records,
    problem_text,
    proofs::{Proof, domain},
    signer::sha256,
};

/// Timeout for the server's validation of the hosts.
const ORDER_TIMEOUT: Duration = Duration::from_secs(120);

/// The response to serve at `http://HOST/.well-known/acme-challenge/TOKEN`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChallengeResponse {
    /// The last part of the address.
    pub token: String,
    /// The whole text of the answer.
    pub text: String,
}

/// Has the nodes answer an ACME server.
#[async_trait]
pub trait Http01Solver: Send + Sync {
    /// Returns once all nodes answer.
    async fn publish(&self, answers: &[ChallengeResponse]) -> Result<(), String>;
}

/// An order whose names are proven, and whose request the server has. Some servers take hours to sign.
pub struct Signing {
    server: Server,
    order: Order,
}

impl Signing {
    /// The certificate in PEM, followed by those of the CAs; `None` if it is not signed within `limit`, and can be asked for again.
    ///
    /// # Errors
    /// If the server cannot be reached, or refuses.
    pub async fn collect(&mut self, limit: Duration) -> Result<Option<String>, AcmeError> {
        match self.order.poll_certificate(&retry_policy(limit)).await {
            Ok(chain) => Ok(Some(chain)),
            Err(instant_acme::Error::Timeout(_)) => Ok(None),
            Err(error) => Err(self.server.failure(&error)),
        }
    }
}

/// An order, and how its names are proven.
struct Ordering<'a> {
    server: &'a Server,
    account: &'a Account,
    proofs: &'a Proofs,
    order: Order,
}

/// Orders a certificate for the names of `proofs` with a request in DER. Servers exempt an order that `replaces` a certificate in
/// its suggested window from their rate limits.
///
/// # Errors
/// If a record cannot be written, or the server does not confirm a name, cannot be reached, or refuses.
pub async fn order(
    server: &Server,
    account: &Account,
    proofs: &Proofs,
    csr: &[u8],
    replaces: Option<&CertificateId>,
    answers: &dyn Http01Solver,
) -> Result<Signing, AcmeError> {
    let failure = |error: instant_acme::Error| server.failure(&error);
    let locks = proofs.lock(account.id()).await;
    let identifiers: Vec<Identifier> = proofs.0.keys().map(|host| identifier(host)).collect();
    if !server.profile.is_empty() {
        check_profile(server, account)?;
    }
    let order = place(server, account, &identifiers, replaces).await;
    let mut ordering = Ordering {
        server,
        account,
        proofs,
        order: order.map_err(failure)?,
    };
    let mut records = Records::default();
    let authorized = ordering.authorize(answers, &mut records).await;
    records.remove().await;
    drop(locks);
    authorized?;
    let server = server.clone();
    let mut order = ordering.order;
    order.finalize_csr(csr).await.map_err(failure)?;
    Ok(Signing { server, order })
}

async fn place(
    server: &Server,
    account: &Account,
    identifiers: &[Identifier],
    replaces: Option<&CertificateId>,
) -> Result<Order, instant_acme::Error> {
    let request = || match server.profile.as_str() {
        "" => NewOrder::new(identifiers),
        profile => NewOrder::new(identifiers).profile(profile),
    };
    if let Some(id) = replaces {
        match account
            .client
            .new_order(&request().replaces(id.for_order()))
            .await
        {
            Ok(order) => return Ok(order),
            // An earlier order has claimed it, or it is of another account or for other names.
            Err(error) => tracing::debug!(%error, "the order cannot name its predecessor"),
        }
    }
    account.client.new_order(&request()).await
}

/// A server without profiles would ignore the field, and sign another kind of certificate.
fn check_profile(server: &Server, account: &Account) -> Result<(), AcmeError> {
    let mut offered: Vec<&str> = account.client.profiles().map(|profile| profile.name).collect();
    if offered.contains(&server.profile.as_str()) {
        return Ok(());
    }
    offered.sort_unstable();
    Err(AcmeError::Server {
        server: server.directory.clone(),
        why: format!(
            "it has no profile {:?}: remove spec.acme.profile, or choose from {offered:?}",
            server.profile
        ),
    })
}

fn identifier(host: &str) -> Identifier {
    host.parse()
        .map_or_else(|_| Identifier::Dns(host.to_owned()), Identifier::Ip)
}

fn retry_policy(limit: Duration) -> RetryPolicy {
    RetryPolicy::new()
        .initial_delay(Duration::from_millis(500))
        .backoff(1.5)
        .timeout(limit)
}

impl<'a> Ordering<'a> {
    /// Proves the names that the server has not confirmed lately.
    async fn authorize(
        &mut self,
        answers: &dyn Http01Solver,
        records: &mut Records,
    ) -> Result<(), AcmeError> {
        let open = self.open().await?;
        if open.is_empty() {
            return Ok(());
        }
        let mut over_http = Vec::new();
        for (host, proof, token) in open {
            let text = self.account.key_authorization(&token);
            match proof {
                Proof::Http01 => over_http.push(ChallengeResponse { token, text }),
                Proof::Dns01(solver) => records.add(solver, domain(&host), sha256(&text)).await?,
            }
        }
        if !over_http.is_empty() {
            answers.publish(&over_http).await.map_err(AcmeError::Unanswered)?;
        }
        records.propagated().await?;
        self.confirm().await
    }

    /// The names that need a proof, with their challenges' tokens, in alphabetical order.
    async fn open(&mut self) -> Result<Vec<(String, &'a Proof, String)>, AcmeError> {
        let mut open = Vec::new();
        let mut authorizations = self.order.authorizations();
        while let Some(authorization) = authorizations.next().await {
            let authorization = authorization.map_err(|error| self.server.failure(&error))?;
            if authorization.status == AuthorizationStatus::Valid {
                continue;
            }
            let host = authorization.identifier().to_string();
            let proof = proof_of(self.server, self.proofs, &host)?;
            let (r#type, challenge) = challenge_type(proof);
            let Some(offered) = authorization.challenges.iter().find(|one| one.r#type == r#type) else {
                return Err(AcmeError::NotOffered { host, challenge });
            };
            open.push((host, proof, offered.token.clone()));
        }
        open.sort_by(|one, other| one.0.cmp(&other.0));
        Ok(open)
    }

    /// Has the server validate the challenges. A failed one comes as an error of the order or, from a server that validates
    /// before it answers, of the request: only the authorizations say which name it is.
    async fn confirm(&mut self) -> Result<(), AcmeError> {
        match self.validate().await {
            Ok(()) => Ok(()),
            Err(error) => Err(self.unconfirmed().await.unwrap_or(error)),
        }
    }

    /// Requests validation of the challenges, and waits for the result.
    async fn validate(&mut self) -> Result<(), AcmeError> {
        let server = self.server;
        let failure = |error| server.failure(&error);
        let mut authorizations = self.order.authorizations();
        while let Some(authorization) = authorizations.next().await {
            let mut authorization = authorization.map_err(failure)?;
            if authorization.status != AuthorizationStatus::Pending {
                continue;
            }
            let proof = proof_of(server, self.proofs, &authorization.identifier().to_string())?;
            if let Some(mut challenge) = authorization.challenge(challenge_type(proof).0) {
                challenge.set_ready().await.map_err(failure)?;
            }
        }
        let status = self.order.poll_ready(&retry_policy(ORDER_TIMEOUT)).await;
        match status.map_err(failure)? {
            OrderStatus::Ready => Ok(()),
            status => Err(AcmeError::Server {
                server: server.directory.clone(),
                why: format!("the order is {status:?}"),
            }),
        }
    }

    /// The first name that the server has not confirmed, and why.
    async fn unconfirmed(&mut self) -> Option<AcmeError> {
        let mut authorizations = self.order.authorizations();
        while let Some(authorization) = authorizations.next().await {
            let mut authorization = authorization.ok()?;
            let state = authorization.refresh().await.ok()?;
            for challenge in &state.challenges {
                let Some(problem) = &challenge.error else { continue };
                let host = state.identifier().to_string();
                let why = problem_text(problem);
                return Some(match challenge.r#type {
                    ChallengeType::Dns01 => AcmeError::UnconfirmedRecord { host, why },
                    _ => AcmeError::Unconfirmed { host, why },
                });
            }
        }
        None
    }
}

/// No record is written for a name that only the server has named.
fn proof_of<'a>(server: &Server, proofs: &'a Proofs, host: &str) -> Result<&'a Proof, AcmeError> {
    // Some servers ask for a wildcard's domain, without marking it as one.
    let proof = proofs.0.get(host).or_else(|| proofs.0.get(&format!("*.{host}")));
    proof.ok_or_else(|| AcmeError::Server {
        server: server.directory.clone(),
        why: format!("it asks for a proof of {host}, which was not ordered"),
    })
}

fn challenge_type(proof: &Proof) -> (ChallengeType, &'static str) {
    match proof {
        Proof::Http01 => (ChallengeType::Http01, "http-01"),
        Proof::Dns01(_) => (ChallengeType::Dns01, "dns-01"),
    }
}
