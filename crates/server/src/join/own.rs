//! Renews this server's own certificate, which it issues itself with the CA in the cluster's state.

use std::{sync::Arc, time::Duration};

use skep_api::{ObjectKey, Service, Time};
use skep_pki::{Ca, CaHash, Certificate, Credentials, Identity, KeyPairFile, TrustError, Validity, renew_at};
use skep_state::State;
use skep_store::Member;

use super::authorities::Authorities;
use crate::{
    ServerError,
    blocking::long,
    clock::now,
    config::CLUSTER_DOMAIN,
    failure::Failure,
    identity::{MACHINE_LIFETIME, server_names},
    membership::Membership,
};

/// Shortest interval between checks of the state, which changes all the time under load.
const PAUSE: Duration = Duration::from_secs(1);

/// Interval between checks of the clock: it may be adjusted, and the machine may suspend.
const RECHECK_INTERVAL: Duration = Duration::from_secs(20);

/// Gives a single server a CA if it has none, and a certificate, which is kept in memory only.
pub(crate) async fn found_single(membership: &Membership) -> Result<(), Failure> {
    super::found(&membership.replica, &Ca::create(now())).await?;
    adopt_ca(membership);
    Ok(())
}

/// Issues this server's certificate under the CA of the state, unless it is of that one already.
pub(crate) fn adopt_ca(membership: &Membership) {
    // The server starts without TLS rather than not at all; `renew_credentials` retries and warns.
    drop(bring_up_to_date(membership, &membership.replica.state(), 0.0));
}

/// Applies changes of the CA, and renews this server's certificate in time, until the server ends.
pub(crate) async fn renew_credentials(membership: Arc<Membership>) {
    let mut revisions = membership.replica.revisions();
    let random = rand::random();
    let mut tentative = None;
    loop {
        revisions.borrow_and_update();
        let wait = match bring_up_to_date(&membership, &latest_state(&membership, &mut tentative), random) {
            Ok(next) => next.since(now()).clamp(PAUSE, RECHECK_INTERVAL),
            Err(why) => {
                tracing::warn!(why, "cannot renew the server certificate");
                RECHECK_INTERVAL
            }
        };
        let changed = async {
            if revisions.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
            tokio::time::sleep(PAUSE).await;
        };
        tokio::select! {
            () = changed => {}
            () = tokio::time::sleep(wait) => {}
            () = membership.replica.shutdown.cancelled() => return,
        }
    }
}

/// The applied state, unless the certificate has expired. Then no other server talks to this one, so its log is never applied, and
/// the CA may be only there: `tentative` holds the state at the log's end until the applied one has caught up.
fn latest_state(membership: &Membership, tentative: &mut Option<State>) -> State {
    let until = membership
        .tls
        .with_credentials(|own| own.certificate().validity.not_after);
    if tentative.is_none() && until.is_some_and(|until| until < now()) {
        let read = long(|| membership.replica.store.tentative_state());
        *tentative = read
            .inspect_err(|error| tracing::warn!(%error, "cannot read the CA from the log"))
            .ok();
    }
    let applied = membership.replica.state();
    tentative.take_if(|state| state.revision() <= applied.revision());
    tentative.clone().unwrap_or(applied)
}

/// Replaces the certificate if it is due for renewal, or the active or trusted CAs have changed. Returns when to check
/// again.
fn bring_up_to_date(membership: &Membership, state: &State, random: f64) -> Result<Time, String> {
    if state.revision() == 0 {
        // Nothing has been received from the leader yet.
        return Ok(now().plus(RECHECK_INTERVAL));
    }
    let authorities = match Authorities::load(state) {
        Ok(authorities) => authorities,
        // The CA of a new cluster is not stored yet.
        Err(Failure::BadRequest(_)) => return Ok(now().plus(RECHECK_INTERVAL)),
        Err(failure) => return Err(tonic::Status::from(failure).message().to_owned()),
    };
    let bundle = authorities.trusted(now()).map_err(|failure| {
        let status = tonic::Status::from(failure);
        status.message().to_owned()
    })?;
    check_clock(membership, &authorities.active)?;
    let names = own_names(membership);
    let due = membership.tls.with_credentials(|own| {
        let certificate = own.certificate();
        let current = own.bundle() == &bundle
            // The address of a server is one of the names.
            && certificate.covers(&names)
            && certificate.is_signed_by(authorities.active.certificate())
            // False if the certificate was issued while the clock was ahead.
            && certificate.validity.not_before <= now();
        current.then(|| renew_at(certificate.validity, random))
    });
    let retires = authorities.retiring.iter().map(|retiring| retiring.until);
    let retires = retires.filter(|until| *until > now()).min();
    let renew = match due.flatten() {
        Some(due) if due > now() => due,
        _ => {
            let validity =
                renew(membership, &authorities.active, bundle).map_err(|error| error.to_string())?;
            renew_at(validity, random)
        }
    };
    Ok(retires.map_or(renew, |retires| retires.min(renew)))
}

/// Refuses to renew while the clock is obviously wrong: the others would reject the certificate.
fn check_clock(membership: &Membership, ca: &Ca) -> Result<(), String> {
    let clock = now();
    let own = membership.tls.with_credentials(|own| own.certificate().validity);
    if own.is_some_and(|own| !own.holds_at(clock)) {
        tracing::warn!(%clock, "by this machine's clock its certificate is not valid: see whether the clock is right");
    }
    let valid = Certificate::from_der(ca.certificate().clone())
        .map_err(|error| error.to_string())?
        .validity;
    if valid.holds_at(clock) {
        return Ok(());
    }
    Err(format!(
        "by this machine's clock it is {clock}, and the CA is valid from {} to {}: set the clock right, \
         or have a new CA made with `skep ca rotate`",
        valid.not_before, valid.not_after
    ))
}

fn renew(membership: &Membership, ca: &Ca, bundle: skep_pki::Bundle) -> Result<Validity, ServerError> {
    let member = own_member(membership);
    let identity = Identity::Server {
        id: member.id,
        name: member.name,
    };
    let key = KeyPairFile::generate();
    let names = own_names(membership);
    let validity = Validity::from(now(), MACHINE_LIFETIME);
    let broken = |error: TrustError| ServerError::Trust(error.to_string());
    let certificate = ca
        .issue(&key.csr(), &identity, &names, validity)
        .map_err(broken)?;
    let credentials = Credentials::new(key, &certificate, bundle).map_err(broken)?;
    let validity = credentials.certificate().validity;
    let Some(home) = &membership.identity else {
        return membership
            .tls
            .replace(credentials)
            .map(|()| validity)
            .map_err(broken);
    };
    home.replace_credentials(credentials)?;
    tracing::info!(until = %validity.not_after, ca = %CaHash::of(ca.certificate()), "renewed the server certificate");
    Ok(validity)
}

fn own_member(membership: &Membership) -> Member {
    match &membership.identity {
        Some(home) => home.member(),
        None => Member::new(
            membership.replica.store.server_id(),
            "localhost",
            super::servers(membership).concat(),
        ),
    }
}

/// Includes the names and the address under which pods reach the API.
fn own_names(membership: &Membership) -> Vec<String> {
    let member = own_member(membership);
    let mut names = server_names(&member.name, &member.address);
    names.extend(["kubernetes", "kubernetes.default", "kubernetes.default.svc"].map(str::to_owned));
    names.push(format!("kubernetes.default.svc.{CLUSTER_DOMAIN}"));
    let first = membership
        .replica
        .settings
        .services
        .cluster_ips
        .nth(1)
        .map(|address| address.to_string());
    // In a cluster that is older than the Service, another one may hold the first address.
    let state = membership.replica.view();
    let service = state.get::<Service>(&ObjectKey::new("default", "kubernetes"));
    let actual = service.map(|service| service.spec.cluster_ip.clone());
    names.extend(
        actual
            .filter(|address| address.parse::<std::net::IpAddr>().is_ok())
            .or(first),
    );
    names.extend(membership.api_socket().map(|address| address.ip().to_string()));
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_covers_what_it_was_issued_for_and_nothing_else() {
        let names = |address: &str| server_names("alpha", address);
        let identity = Identity::Server {
            id: 1,
            name: "alpha".to_owned(),
        };
        let csr = KeyPairFile::generate().csr();
        let validity = Validity::from(now(), MACHINE_LIFETIME);
        for address in ["10.0.0.1:7443", "Alpha.example:7443", "[fd00::1]:7443"] {
            let issued = Ca::create(now()).issue(&csr, &identity, &names(address), validity);
            let certificate = Certificate::from_pem(&issued.unwrap()).unwrap();
            assert!(certificate.covers(&names(address)), "{address}");
            assert!(!certificate.covers(&names("10.0.0.2:7443")), "{address}");
            assert!(!certificate.covers(&names("beta.example:7443")), "{address}");
        }
    }

    #[test]
    fn the_names_of_a_server_are_its_own_that_of_its_address_and_the_local_ones() {
        assert_eq!(
            server_names("alpha", "10.0.0.1:7443"),
            ["10.0.0.1", "alpha", "localhost", "127.0.0.1", "::1"]
        );
        assert_eq!(
            server_names("not a name", "[::1]:7443"),
            ["::1", "localhost", "127.0.0.1"]
        );
    }
}
