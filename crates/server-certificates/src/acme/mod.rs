//! Certificates from an ACME server (RFC 8555), which checks that a name is ours: over HTTP at port 80, or by a record in the DNS.

mod account;
pub mod dns01;
mod http;
mod order;
mod proofs;
mod renewal;
mod signer;

pub use account::{Account, Login, login};
pub use order::{ChallengeResponse, Http01Solver, Signing, order};
pub use proofs::Proofs;
pub use renewal::{CertificateId, suggested_renewal};
pub use signer::Binding;

/// An ACME server, and how it is reached.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Server {
    /// The address of its directory.
    pub directory: String,
    /// The CAs that its own certificate may be from, in PEM; those that this machine trusts if `None`.
    pub roots: Option<String>,
    /// True if its own certificate is not checked.
    pub skip_tls_verify: bool,
    /// The profile of the orders; empty for the server's default.
    pub profile: String,
}

/// Why there is no certificate.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum AcmeError {
    /// The server cannot be reached, or has refused.
    #[error("the ACME server {server}: {why}")]
    Server {
        /// The address of its directory.
        server: String,
        /// The ACME server's description of the failure.
        why: String,
    },
    /// The server has not found the answer at one of the hosts.
    #[error(
        "{host} could not be confirmed: {why}; http://{host}/.well-known/acme-challenge/ has to lead from the internet to port 80 of a node"
    )]
    Unconfirmed {
        /// The host.
        host: String,
        /// The server's error for the challenge.
        why: String,
    },
    /// The server has not found the record that the name servers have shown to us.
    #[error(
        "{host} could not be confirmed: {why}; the ACME server has to see the zone that the solver writes to: check the domain's NS records and DNSSEC"
    )]
    UnconfirmedRecord {
        /// The name.
        host: String,
        /// The server's error for the challenge.
        why: String,
    },
    /// The server does not offer the challenge of the solver.
    #[error(
        "the ACME server offers no {challenge} challenge for {host}: give the issuer another solver for it"
    )]
    NotOffered {
        /// The name.
        host: String,
        /// `http-01` or `dns-01`.
        challenge: &'static str,
    },
    /// The issuer has no solver for a name.
    #[error("{0}")]
    NoSolver(String),
    /// A record could not be brought to the name servers.
    #[error(transparent)]
    Dns(#[from] dns01::DnsError),
    /// The external account binding cannot be read.
    #[error("{0}")]
    Binding(String),
    /// The challenge responses could not be published to the nodes.
    #[error("the answer for the ACME server could not be given to the nodes: {0}")]
    Unanswered(String),
    /// The key of the account is not one of ours.
    #[error(
        "the account's key is neither ECDSA of 256 bits nor RSA of 2048 to 4096: delete the secret, and a new account is made"
    )]
    AccountKey,
    /// The server's CA cannot be read.
    #[error("spec.acme.caBundle: {0}")]
    Roots(String),
}

impl Server {
    /// Puts an error of the protocol into words.
    fn failure(&self, error: &instant_acme::Error) -> AcmeError {
        AcmeError::Server {
            server: self.directory.clone(),
            why: error_text(error),
        }
    }
}

fn error_text(error: &instant_acme::Error) -> String {
    match error {
        instant_acme::Error::Api(problem) => problem_text(problem),
        instant_acme::Error::Json(_) => {
            "its answer is not one of an ACME server: check spec.acme.server".to_owned()
        }
        error => error.to_string(),
    }
}

/// The details of an ACME problem document, without its type.
fn problem_text(problem: &instant_acme::Problem) -> String {
    let details = problem.subproblems.iter().filter_map(|one| one.detail.clone());
    let problem_text: Vec<String> = problem.detail.clone().into_iter().chain(details).collect();
    if problem_text.is_empty() {
        return problem
            .r#type
            .clone()
            .unwrap_or_else(|| "no reason given".to_owned());
    }
    problem_text.join("; ")
}
