//! Which TLS handshakes succeed.

use skep_pki::{Bundle, Ca, Identity, Tls, Validity};

use crate::common::{DAY, credentials, credentials_of, expired, meet, node, now, server, tls};

#[tokio::test]
async fn a_server_knows_each_client_by_its_certificate() {
    let ca = Ca::create(now());
    let acceptor = tls(&ca, &server(1));
    for identity in [node("a"), server(2), Identity::admin("root")] {
        let client = tls(&ca, &identity);
        let (seen, answered) = meet(acceptor.server_config(), client.client_config()).await;
        answered.unwrap();
        assert_eq!(seen.unwrap(), Some(identity));
    }
}

#[tokio::test]
async fn a_client_with_a_certificate_of_another_cluster_is_turned_away() {
    let ours = Ca::create(now());
    let theirs = Ca::create(now());
    let acceptor = tls(&ours, &server(1));
    let foreign = credentials_of(&theirs, &node("a"), Validity::from(now(), DAY), ours.bundle());
    let foreign = Tls::new(foreign).unwrap();
    let (seen, answered) = meet(acceptor.server_config(), foreign.client_config()).await;
    assert!(seen.is_err() && answered.is_err());
}

#[tokio::test]
async fn a_client_speaks_with_servers_of_its_own_cluster_only() {
    let ours = Ca::create(now());
    let theirs = Ca::create(now());
    let client = tls(&ours, &node("a"));
    let (_, answered) = meet(tls(&theirs, &server(1)).server_config(), client.client_config()).await;
    assert!(answered.is_err(), "a server of another cluster");
    let (_, answered) = meet(tls(&ours, &node("b")).server_config(), client.client_config()).await;
    assert!(answered.is_err(), "a node that plays a server");
    let late = Tls::new(credentials_of(&ours, &server(1), expired(), ours.bundle())).unwrap();
    let (_, answered) = meet(late.server_config(), client.client_config()).await;
    assert!(answered.is_err(), "a server whose certificate has expired");
}

#[tokio::test]
async fn an_expired_certificate_is_not_presented_so_that_it_can_be_renewed() {
    let ca = Ca::create(now());
    let late = Tls::new(credentials_of(&ca, &node("a"), expired(), ca.bundle())).unwrap();
    let (seen, answered) = meet(tls(&ca, &server(1)).server_config(), late.client_config()).await;
    answered.unwrap();
    assert_eq!(seen.unwrap(), None);
}

#[tokio::test]
async fn a_renewed_certificate_counts_from_the_next_connection_on() {
    let ca = Ca::create(now());
    let acceptor = tls(&ca, &server(1));
    let client = tls(&ca, &node("before"));
    // Created once and reused, as servers and channels do.
    let accepts = acceptor.server_config();
    let dials = client.client_config();
    assert_eq!(
        meet(accepts.clone(), dials.clone()).await.0.unwrap(),
        Some(node("before"))
    );
    client.replace(credentials(&ca, &node("after"))).unwrap();
    assert_eq!(meet(accepts, dials).await.0.unwrap(), Some(node("after")));
}

/// A machine that joined while a server's clock was ahead stays a member once the clock is right.
#[tokio::test]
async fn a_certificate_of_a_clock_that_was_ahead_counts_at_once() {
    let ca = Ca::create(now());
    let ahead = Validity::from(now().plus(DAY), DAY);
    let of = |identity| Tls::new(credentials_of(&ca, &identity, ahead, ca.bundle())).unwrap();
    let (seen, answered) = meet(of(server(1)).server_config(), of(node("a")).client_config()).await;
    answered.unwrap();
    assert_eq!(seen.unwrap(), Some(node("a")));
}

#[tokio::test]
async fn without_credentials_no_handshake_succeeds() {
    let ca = Ca::create(now());
    let none = Tls::default();
    let (_, answered) = meet(none.server_config(), tls(&ca, &node("a")).client_config()).await;
    assert!(answered.is_err());
    let (seen, _) = meet(tls(&ca, &server(1)).server_config(), none.client_config()).await;
    assert!(seen.is_err());
}

/// All pairs of old and new machines during a CA rotation.
#[tokio::test]
async fn a_new_ca_takes_over_without_anybody_being_cut_off() {
    let old = Ca::create(now());
    let new = old.successor(now()).unwrap();
    let both = Bundle::from_pem(&(new.bundle().to_pem() + &old.bundle().to_pem())).unwrap();
    let renewed = |identity: &Identity| {
        Tls::new(credentials_of(
            &new,
            identity,
            Validity::from(now(), DAY),
            both.clone(),
        ))
        .unwrap()
    };
    let servers = [tls(&old, &server(1)), renewed(&server(2))];
    let nodes = [tls(&old, &node("a")), renewed(&node("b"))];
    for acceptor in &servers {
        for agent in &nodes {
            let (seen, answered) = meet(acceptor.server_config(), agent.client_config()).await;
            answered.unwrap();
            assert!(matches!(seen.unwrap(), Some(Identity::Node { .. })));
        }
    }
}

#[tokio::test]
async fn once_the_old_ca_has_retired_its_certificates_are_worth_nothing() {
    let old = Ca::create(now());
    let new = old.successor(now()).unwrap();
    let acceptor = tls(&new, &server(1));
    let late = tls(&old, &node("a"));
    let (seen, _) = meet(acceptor.server_config(), late.client_config()).await;
    assert!(seen.is_err());
    // In the other direction, the cross-certificate still leads from the new CA to the old one.
    let third = new.successor(now()).unwrap();
    let (seen, answered) = meet(
        tls(&third, &server(1)).server_config(),
        tls(&third, &node("b")).client_config(),
    )
    .await;
    answered.unwrap();
    assert_eq!(seen.unwrap(), Some(node("b")));
}
