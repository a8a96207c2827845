//! Signed and static tokens.

use std::{sync::Arc, time::Duration};

use ring::{
    rand::SystemRandom,
    signature::{ECDSA_P256_SHA256_FIXED_SIGNING as ES256, EcdsaKeyPair, KeyPair},
};
use serde_json::{Value, json};
use skep_access::{
    Caller, Credential, Source, TokenFile, fingerprint,
    jwt::{self, Claims, Jwt, PublicKey, TokenError},
    oidc::OidcConfig,
    token::{self, API_AUDIENCES, Binding},
};
use skep_api::Kind;
use skep_state::{Change, DeleteOptions};
use skep_test_kit::{at, start};

use crate::{apply, object, state, user};

/// The claims after signing and verification.
fn verified(claims: &Value) -> Claims {
    let random = SystemRandom::new();
    let pkcs8 = EcdsaKeyPair::generate_pkcs8(&ES256, &random).unwrap();
    let key = EcdsaKeyPair::from_pkcs8(&ES256, pkcs8.as_ref(), &random).unwrap();
    let token = jwt::encode(claims, key.public_key().as_ref(), |input| {
        key.sign(&random, input).unwrap().as_ref().to_vec()
    });
    Jwt::parse(&token)
        .unwrap()
        .verify(&[PublicKey::from_jwk(&jwt::to_jwk(key.public_key().as_ref())).unwrap()])
        .unwrap()
}

#[test]
fn a_token_signed_by_openssl_is_accepted_only_unchanged() {
    let sample: Value = serde_json::from_str(include_str!("rs256.json")).unwrap();
    let keys = [PublicKey::from_jwk(&sample["key"]).unwrap()];
    let verify = |parts: &[&str]| Jwt::parse(&parts.join(".")).unwrap().verify(&keys);
    let parts = Vec::from_iter(sample["token"].as_str().unwrap().split('.'));
    assert_eq!(verify(&parts).unwrap().audiences(), ["skep"]);
    let no_claims = "e30";
    let no_algorithm = "eyJhbGciOiJub25lIn0";
    verify(&[parts[0], no_claims, parts[2]]).unwrap_err();
    verify(&[no_algorithm, parts[1], ""]).unwrap_err();
}

#[test]
fn a_token_of_an_account_is_bound_to_audience_time_and_uid() {
    let robot = object(Kind::ServiceAccount, "robot", json!({}));
    let mut state = state([robot.clone()]);
    let stored = state.object(robot.kind(), &robot.key()).unwrap().clone();
    let binding = Binding::new(stored.meta(), None);
    let claims = verified(&binding.claims(&["vault".to_owned()], start(), Some(at(600))));
    assert_eq!(
        token::caller(&claims, &["vault"], at(599)).unwrap().user.name,
        "system:serviceaccount:shop:robot"
    );
    assert_eq!(
        token::caller(&claims, &["vault"], at(600)).unwrap_err(),
        TokenError::Expired(at(600))
    );
    token::caller(&claims, &API_AUDIENCES, start()).unwrap_err();
    binding.check(&state, start()).unwrap();
    apply(&mut state, Change::delete(&stored, DeleteOptions::default()));
    apply(&mut state, Change::create(robot));
    binding.check(&state, start()).unwrap_err();
}

#[test]
fn a_session_inherits_expiry_and_source() {
    let credential = Arc::new(Credential {
        source: Source::TokenFile("line".to_owned()),
        expires: Some(at(60)),
    });
    let caller = Caller {
        credential,
        ..Caller::new(user())
    };
    let (claims, _) = token::session_claims(&caller, start(), Duration::from_secs(3600));
    let session = token::caller(&verified(&claims), &API_AUDIENCES, start()).unwrap();
    assert_eq!(
        (session.user, session.credential),
        (caller.user, caller.credential)
    );
}

#[test]
fn a_provider_assigns_no_reserved_names_and_every_claim_counts() {
    let config = OidcConfig {
        client_id: "skep".to_owned(),
        username_claim: "email".to_owned(),
        groups_claim: Some("groups".to_owned()),
        required_claims: vec![("tenant".to_owned(), "shop".to_owned())],
        ..OidcConfig::default()
    };
    let with = |claim: &str, value| {
        let mut claims =
            json!({ "aud": "skep", "exp": u32::MAX, "email": "reader@example.com", "tenant": "shop" });
        claims[claim] = value;
        config.caller(&verified(&claims), start())
    };
    assert_eq!(
        with("groups", json!(["ops", "system:masters"]))
            .unwrap()
            .user
            .groups,
        ["ops", "system:authenticated"]
    );
    for (claim, value) in [
        ("_claim_names", json!({ "groups": "src1" })),
        ("hasgroups", json!(true)),
        ("other", json!(1)),
    ] {
        let user = with(claim, value).unwrap().user;
        let request =
            skep_access::Attributes::object("get", skep_api::Kind::Node, &skep_api::ObjectKey::cluster("a"));
        let denied = skep_access::authorize(&skep_state::State::default(), &user, &request).unwrap_err();
        assert_eq!(
            denied.to_string().contains("groups out of the token"),
            claim != "other",
            "{denied}"
        );
    }
    let refused = json!({ "aud": "other", "exp": null, "nbf": u32::MAX, "email": "system:admin", "email_verified": false, "tenant": "bank" });
    for (claim, value) in refused.as_object().unwrap() {
        assert!(with(claim, value.clone()).is_err(), "{claim}");
    }
}

#[test]
fn a_token_file_is_read_as_editors_save_it() {
    let file: TokenFile = "\u{feff}0123456789abcdef,reader,7,\"a, b\"\r\n# comment\r\n"
        .parse()
        .unwrap();
    assert_eq!(
        file.user(&fingerprint("0123456789abcdef")).unwrap().groups,
        ["a", "b", "system:authenticated"]
    );
}

#[test]
fn errors_in_a_token_file_quote_no_token() {
    for line in [
        "0123,reader",
        "0123456789abcdef",
        "0123456789abcdef,reader,7,a,b",
        "0123456789abcdef,reader,7,\"a",
    ] {
        let error = format!("\n{line}").parse::<TokenFile>().unwrap_err().to_string();
        assert!(
            error.starts_with("line 2: ") && !error.contains("0123"),
            "{error}"
        );
    }
}
