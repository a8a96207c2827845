//! Ownership of the Secrets that SealedSecrets and ExternalSecrets write.

use skep_api::SecretTemplate;
use skep_server_secrets::{TargetError, secret_change};

use super::*;

/// True if something was written.
fn sync(state: &mut State, owner: &Object, value: &str) -> Result<bool, TargetError> {
    let change = secret_change(state, owner, &SecretTemplate::default(), &password(value))?;
    Ok(change.map(|change| write(state, change, day(1))).is_some())
}

#[test]
fn only_new_values_are_written_and_no_empty_ones() {
    let mut state = state();
    let owner = create(&mut state, &external("{path: db}"));
    assert_eq!(
        ["a", "a", "b", "b"].map(|value| sync(&mut state, &owner, value).unwrap()),
        [true, false, true, false]
    );
    assert_fails(sync(&mut state, &owner, ""), "password has become empty");
}

#[test]
fn an_existing_secret_has_to_be_handed_over() {
    let mut state = state();
    let mut owner = create(&mut state, &external("{path: db}"));
    create(&mut state, &secret(""));
    assert_fails(sync(&mut state, &owner, "new"), "skep.io/adopt=true");
    edit_secret(&mut state, day(0), |secret| {
        secret
            .metadata
            .annotations
            .insert("skep.io/adopt".into(), "true".into());
    });
    assert!(sync(&mut state, &owner, "new").unwrap());
    owner.meta_mut().uid = "another".into();
    assert_fails(sync(&mut state, &owner, "new"), "belongs to ExternalSecret db");
}

#[test]
fn keys_of_the_cluster_tokens_and_invalid_secrets_are_not_generated() {
    let mut state = state();
    let manifest = external("{path: db}");
    let reserved = manifest.replace("db, namespace: shop", "skep-sealing-keys, namespace: kube-system");
    let owner = create(&mut state, &reserved);
    assert_fails(sync(&mut state, &owner, "a"), "is reserved");
    for r#type in ["skep.io/join-token", "kubernetes.io/service-account-token"] {
        let typed = manifest.replace("source:", &format!("template: {{type: {type}}}, source:"));
        assert_fails(decode(&typed), "spec.template.type");
    }
    let owner = create(&mut state, &manifest);
    let tls = SecretTemplate {
        r#type: "kubernetes.io/tls".into(),
        ..SecretTemplate::default()
    };
    assert_fails(secret_change(&state, &owner, &tls, &password("a")), "tls.crt");
}
