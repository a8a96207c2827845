//! Pinning by a joining machine, and proof of possession with an expired certificate.

use skep_pki::{
    Bundle, Ca, KeyPairFile, Tls, Token, TrustError, Validity, pinned_client_config, prove, verify_proof,
};

use crate::common::{DAY, credentials_of, expired, meet, node, now, server, tls};

#[tokio::test]
async fn a_joiner_trusts_only_the_cluster_of_its_token() {
    let ours = Ca::create(now());
    let theirs = Ca::create(now());
    let token = Token::generate(ours.hash());
    let (seen, answered) = meet(
        tls(&ours, &server(1)).server_config(),
        pinned_client_config(token.ca()),
    )
    .await;
    answered.unwrap();
    assert_eq!(seen.unwrap(), None, "it shows no certificate");
    let (_, answered) = meet(
        tls(&theirs, &server(1)).server_config(),
        pinned_client_config(token.ca()),
    )
    .await;
    assert!(answered.is_err());
}

/// An attacker who sends our CA's certificate, which is public, together with one of their own.
#[tokio::test]
async fn showing_the_pinned_ca_without_its_key_does_not_help() {
    let ours = Ca::create(now());
    let theirs = Ca::create(now());
    let both = Bundle::from_pem(&(theirs.bundle().to_pem() + &ours.bundle().to_pem())).unwrap();
    let impostor = credentials_of(&theirs, &server(1), Validity::from(now(), DAY), both);
    let impostor = Tls::new(impostor).unwrap();
    let (_, answered) = meet(impostor.server_config(), pinned_client_config(ours.hash())).await;
    assert!(answered.is_err());
}

#[tokio::test]
async fn a_token_made_before_a_rotation_still_pins_the_cluster_after_it() {
    let old = Ca::create(now());
    let token = Token::generate(old.hash());
    let new = old.successor(now()).unwrap();
    let both = Bundle::from_pem(&(new.bundle().to_pem() + &old.bundle().to_pem())).unwrap();
    let acceptor = Tls::new(credentials_of(&new, &server(1), Validity::from(now(), DAY), both)).unwrap();
    let (_, answered) = meet(acceptor.server_config(), pinned_client_config(token.ca())).await;
    answered.unwrap();
}

#[test]
fn the_holder_of_the_old_key_proves_it_for_one_request_only() {
    let ca = Ca::create(now());
    let old = credentials_of(&ca, &node("a"), expired(), ca.bundle());
    let mine = KeyPairFile::generate().csr();
    let other = KeyPairFile::generate().csr();
    let proof = prove(old.key(), &mine);
    verify_proof(old.certificate(), &ca.bundle(), &mine, &proof).unwrap();
    let refused = |csr: &str, proof: &[u8], bundle: &Bundle| {
        let error = verify_proof(old.certificate(), bundle, csr, proof).unwrap_err();
        assert!(matches!(error, TrustError::NotAccepted(_)), "{error}");
    };
    refused(&other, &proof, &ca.bundle());
    refused(&mine, &prove(&KeyPairFile::generate(), &mine), &ca.bundle());
    refused(&mine, &proof, &Ca::create(now()).bundle());
}
