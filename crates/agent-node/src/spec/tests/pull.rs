//! Credentials.

use std::sync::Arc;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::{Value, json};
use skep_agent_runtime::Credentials;
use skep_api::Secret;

use crate::spec::pull_credentials;

fn secret(auths: Value) -> Arc<Secret> {
    let text = STANDARD.encode(json!({ "auths": auths }).to_string());
    let document = json!({ "type": "kubernetes.io/dockerconfigjson", "data": { ".dockerconfigjson": text } });
    Arc::new(serde_json::from_value(document).expect("a secret"))
}

fn user(name: &str) -> Value {
    json!({ "username": name, "password": "p" })
}

/// `user@server` of the first to try, or nothing.
fn first_login(secrets: &[Arc<Secret>], image: &str) -> String {
    let found = pull_credentials(secrets, image);
    found
        .first()
        .map_or_default(|found| format!("{}@{}", found.username, found.server))
}

#[test]
fn the_registrys_own_user_pulls() {
    let secrets = [secret(
        json!({ "registry.internal": user("a"), "registry.internal:5000": user("b") }),
    )];
    assert_eq!(
        first_login(&secrets, "registry.internal/web:v1"),
        "a@registry.internal"
    );
    assert_eq!(
        first_login(&secrets, "registry.internal:5000/team/web@sha256:00"),
        "b@registry.internal:5000"
    );
    assert_eq!(first_login(&secrets, "other.internal/web:v1"), "");
    assert_eq!(first_login(&secrets, "web:v1"), "");
}

#[test]
fn images_without_a_host_come_from_the_default_registry() {
    let hub = "hub@https://index.docker.io/v1/";
    for key in [
        "https://index.docker.io/v1/",
        "docker.io",
        "index.docker.io",
        "registry-1.docker.io",
    ] {
        let secrets = [secret(json!({ key: user("hub") }))];
        for image in ["web", "web:v1", "team/web:v1", "docker.io/team/web"] {
            assert_eq!(first_login(&secrets, image), hub, "{image} by {key}");
        }
        assert_eq!(first_login(&secrets, "localhost/web"), "");
    }
}

#[test]
fn the_longer_path_wins_and_then_the_earlier_secret() {
    let secrets = [
        secret(json!({ "r.io": user("any"), "https://r.io/team": user("team") })),
        secret(json!({ "r.io/team": user("late") })),
    ];
    assert_eq!(first_login(&secrets, "r.io/team/web"), "team@r.io");
    assert_eq!(first_login(&secrets, "r.io/teammates/web"), "any@r.io");
}

#[test]
fn a_star_stands_for_one_part_of_the_host() {
    let secrets = [secret(json!({ "*.internal": user("a") }))];
    assert_eq!(
        first_login(&secrets, "registry.internal/web"),
        "a@registry.internal"
    );
    assert_eq!(first_login(&secrets, "deep.registry.internal/web"), "");
    let secrets = [secret(json!({ "app*.example.c?m": user("a") }))];
    assert_eq!(
        first_login(&secrets, "app-3.example.com/web"),
        "a@app-3.example.com"
    );
    assert_eq!(first_login(&secrets, "web.example.com/web"), "");
}

#[test]
fn user_and_password_may_be_in_one_word() {
    let auth = STANDARD.encode("robot:pass:word");
    let found = pull_credentials(&[secret(json!({ "r.io": { "auth": auth } }))], "r.io/web");
    let expected = Credentials {
        server: "r.io".to_owned(),
        username: "robot".to_owned(),
        password: "pass:word".to_owned(),
    };
    assert_eq!(found, [expected]);
}

#[test]
fn all_users_of_a_registry_are_tried_each_once() {
    let secrets = [
        secret(json!({ "r.io": user("old") })),
        secret(json!({ "r.io": user("new"), "r.io/team": user("team") })),
        secret(json!({ "r.io": user("old") })),
    ];
    let found = pull_credentials(&secrets, "r.io/team/web");
    let names: Vec<&str> = found.iter().map(|user| user.username.as_str()).collect();
    assert_eq!(names, ["team", "old", "new"]);
}

#[test]
fn secrets_of_other_types_and_broken_ones_are_passed_over() {
    let mut other = (*secret(json!({ "r.io": user("a") }))).clone();
    other.r#type = "Opaque".to_owned();
    let mut broken = other.clone();
    broken.r#type = "kubernetes.io/dockerconfigjson".to_owned();
    broken
        .data
        .insert(".dockerconfigjson".to_owned(), "bm90IGpzb24=".to_owned());
    let secrets = [
        Arc::new(other),
        Arc::new(broken),
        secret(json!({ "r.io": user("b") })),
    ];
    assert_eq!(first_login(&secrets, "r.io/web"), "b@r.io");
}
