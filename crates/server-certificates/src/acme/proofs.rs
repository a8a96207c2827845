//! [`Proofs`]: how control of each name of a certificate is proven.

use std::{collections::BTreeMap, sync::Arc};

use skep_api::{AcmeIssuer, Certificate, Secret};
use skep_controllers::certificates::{Challenge, acme_names, challenge};
use tokio::sync::OwnedMutexGuard;

use super::{
    AcmeError,
    dns01::{Dns01, Solver},
};

/// The names of an order, each with its challenge.
#[derive(Debug)]
pub struct Proofs(pub(super) BTreeMap<String, Proof>);

#[derive(Debug)]
pub(super) enum Proof {
    Http01,
    Dns01(Solver),
}

impl Proofs {
    /// Chooses among the issuer's solvers. `secret` returns the issuer's secret of a name.
    ///
    /// # Errors
    /// If a name has no solver, a key cannot be read, or a hook is not allowed.
    pub fn new<'a>(
        dns01: &Arc<Dns01>,
        issuer: &AcmeIssuer,
        certificate: &Certificate,
        secret: impl Fn(&str) -> Option<&'a Secret>,
    ) -> Result<Self, AcmeError> {
        let mut proofs = BTreeMap::new();
        for name in acme_names(&certificate.spec) {
            let proof = match challenge(issuer, certificate, &name).map_err(AcmeError::NoSolver)? {
                Challenge::Http01 => Proof::Http01,
                Challenge::Dns01(spec) => Proof::Dns01(Solver::new(dns01, spec, &secret)?),
            };
            proofs.insert(name, proof);
        }
        Ok(Self(proofs))
    }

    /// Locks the domains that need a record, in their alphabetical order, so that two orders cannot deadlock.
    pub(super) async fn lock(&self, account: &str) -> Vec<OwnedMutexGuard<()>> {
        let mut domains = BTreeMap::new();
        for (name, proof) in &self.0 {
            if let Proof::Dns01(solver) = proof {
                domains.insert(domain(name), solver);
            }
        }
        let mut guards = Vec::new();
        for (domain, solver) in domains {
            guards.push(solver.lock(account, domain).await);
        }
        guards
    }
}

/// The name without a wildcard's `*.`.
pub(super) fn domain(name: &str) -> &str {
    name.strip_prefix("*.").unwrap_or(name)
}
